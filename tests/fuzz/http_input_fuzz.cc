// What an HTTP client sends. Requests do not depend on how their bytes are split, a form's part
// lies within the body, and the limits on JSON hold for whatever is accepted.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/http/transport/multipart.h"
#include "broker/http/transport/request_reader.h"
#include "broker/message/json_table.h"
#include "broker/runtime/check.h"

namespace {

using ringtail::broker::Json;
using ringtail::broker::http::RequestReader;

std::vector<std::string> complete_requests(std::string_view input, std::size_t step) {
  std::vector<std::string> seen;
  RequestReader reader;
  bool in_body = false;
  for (std::size_t at = 0; at < input.size(); at += step) {
    reader.append(input.substr(at, step));
    while (true) {
      const auto progress = in_body ? reader.read_body(1000) : reader.read_head();
      if (progress == RequestReader::Progress::kFailed) return seen;
      if (progress == RequestReader::Progress::kNeedMore) break;
      in_body = !in_body;
      if (in_body) continue;
      seen.push_back(reader.current().target + " " + reader.current().request.body);
      reader.next();
    }
  }
  return seen;
}

int json_depth(const Json& json) {
  if (!json.is_structured()) return 0;
  int deepest = 0;
  for (const Json& inner : json) deepest = std::max(deepest, json_depth(inner));
  return deepest + 1;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  RT_CHECK(complete_requests(input, size) == complete_requests(input, 1 + size % 7),
           "requests depend on how the bytes are split");

  const std::string_view type = input.substr(0, input.find('\n'));
  const std::string_view body = input.substr(type.size());
  if (const auto part = ringtail::broker::http::form_part(type, body, "file")) {
    RT_CHECK(part->begin() >= body.begin() && part->end() <= body.end(), "a part outside the body");
  }

  if (const auto json = ringtail::broker::parse_client_json(input); json.ok()) {
    RT_CHECK(json_depth(json.value()) <= 72, "JSON beyond the depth limit");
  }
  return 0;
}
