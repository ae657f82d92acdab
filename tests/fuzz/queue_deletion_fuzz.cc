// The records of deleted queues: what is read can be written and is read the same.
#include <cstdint>
#include <span>
#include <string>

#include "broker/runtime/check.h"
#include "queue/store/deleted/deletion_format.h"
#include "tests/fuzz/queue_sums.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace store = ringtail::queue::store;
  namespace fuzz = ringtail::fuzz;
  constexpr std::size_t kChecksumSize = 4;
  if (size <= kChecksumSize) return 0;
  // The first byte says whether the checksum is corrected.
  fuzz::File file(data + 1, data + size);
  fuzz::fix_header(file, file.size(), data[0]);
  const auto record = store::read_deletion(file, "fuzz");
  if (!record.ok()) {
    RT_CHECK(record.status().text().find("fuzz") != std::string::npos, "a file without its name");
    return 0;
  }
  RT_CHECK(!store::cause_name(record.value().cause).empty(), "a cause without a name");
  store::ByteBuffer out;
  store::put_deletion(out, record.value());
  const auto again = store::read_deletion(out.span(), "fuzz");
  RT_CHECK(again.ok() && again.value() == record.value(), "another record comes back");
  return 0;
}
