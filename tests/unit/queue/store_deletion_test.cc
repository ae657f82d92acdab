// The file that describes a deleted queue.
#include <doctest/doctest.h>

#include <vector>

#include "queue/store/deleted/deletion_format.h"

namespace store_deletion_test {

using namespace ringtail;
using namespace ringtail::queue::store;

TEST_CASE("a deletion file is read back, and refused when cut or changed") {
  cluster::metadata::QueueRecord queue;
  queue.qid = {42};
  queue.vhost = "/";
  queue.name = "orders";
  queue.auto_delete = true;
  queue.arguments = "table";
  DeletionRecord record = describe_deletion(queue, cluster::metadata::DeletionCause::kExpired, 9);
  record.messages = 300;
  record.restored = 7;
  ByteBuffer out;
  put_deletion(out, record);
  CHECK(read_deletion(out.span(), "file").value() == record);
  for (std::size_t at = 0; at < out.size(); ++at) {
    CHECK_FALSE(read_deletion(out.span().first(at), "file").ok());
    std::vector<std::uint8_t> changed(out.span().begin(), out.span().end());
    changed[at] ^= 1;
    CHECK_FALSE(read_deletion(changed, "file").ok());
  }
  queue.arguments.resize(kDeletionArgumentsMax + 1);
  CHECK_FALSE(describe_deletion(queue, {}, 9).declarable);
}

}  // namespace store_deletion_test
