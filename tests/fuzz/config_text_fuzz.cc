// Configuration files in any encoding: accepted, or refused with a reason.
#include <cstdint>
#include <string>

#include "broker/runtime/check.h"
#include "broker/runtime/config/config.h"
#include "broker/runtime/os/text_file.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto text = ringtail::runtime::decode_text({reinterpret_cast<const char*>(data), size});
  // An include would read the files of this machine.
  if (!text.ok() || text.value().find("include") != std::string::npos) return 0;
  ringtail::runtime::Config config;
  const auto status = ringtail::runtime::apply_config_text(config, text.value(), "fuzz");
  RT_CHECK(status.ok() || !status.text().empty(), "a refusal without a reason");
  RT_CHECK(status.ok() || config.warnings.empty(), "a refused file has changed something");
  return 0;
}
