// The last lines of the log, and opening its file anew: ours, for ringtailctl. They need no shard,
// and so answer while the app is stopped.
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/runtime/log/log_output.h"
#include "broker/runtime/text/parse_number.h"

namespace ringtail::broker::http {

namespace {

Response get_log(Call& call) {
  std::uint64_t from = 0;
  std::size_t count = runtime::kLogLinesKept;
  const auto take = [&call](const char* name, auto& number) {
    const std::string_view text = call.request().parameter(name);
    return text.empty() || runtime::parse_number(text, number);
  };
  if (!take("from", from) || !take("count", count)) {
    return bad_request("from and count have to be whole numbers");
  }
  const runtime::LogTail tail = runtime::log_tail(from, count);
  return json_response({{"lines", tail.lines}, {"next", tail.next}});
}

Response post_reopen_log(Call&) {
  const runtime::Status status = runtime::reopen_log();
  return status.ok() ? no_content() : failure(500, "log", status.text());
}

}  // namespace

void add_log_routes(Router& router) {
  router.add(
      {"GET", "/api/app/log", Access::kAdministrator, get_log,
       own_route(
           "Returns the last `lines` of the log",
           "Parameters: `count`, and `from`, which takes the `next` of an earlier response.")});
  router.add({"POST", "/api/app/log/reopen", Access::kAdministrator, post_reopen_log,
              own_route("Reopens the log file")});
}

}  // namespace ringtail::broker::http
