// Lists the ready messages of a queue page by page, without changing them.
#include <fmt/format.h>

#include <charconv>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/http/queue_access.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/message_properties.h"
#include "broker/message/container.h"

namespace ringtail::broker::http {

namespace {

constexpr std::uint64_t kBrowseCountMax = 1000;
// After this long a page is returned as far as it has got.
constexpr std::chrono::seconds kBrowseTime{2};

struct BrowseQuery {
  std::uint64_t after = 0;
  std::uint64_t skip = 0;
  std::uint64_t count = 20;
  std::uint64_t truncate = 50'000;
  bool base64 = false;
};

std::optional<Response> read_browse_number(const Request& request, std::string_view name,
                                           std::uint64_t& value) {
  if (!request.query.contains(name)) return std::nullopt;
  const std::string_view text = request.parameter(name);
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error == std::errc() && end == text.data() + text.size()) return std::nullopt;
  return bad_request(fmt::format("{} must be a non-negative integer, not '{}'", name, text));
}

std::optional<Response> read_browse_query(const Request& request, BrowseQuery& query) {
  if (auto fault = read_browse_number(request, "after", query.after)) return fault;
  if (auto fault = read_browse_number(request, "skip", query.skip)) return fault;
  if (auto fault = read_browse_number(request, "count", query.count)) return fault;
  if (auto fault = read_browse_number(request, "truncate", query.truncate)) return fault;
  if (query.count == 0 || query.count > kBrowseCountMax) {
    return bad_request(
        fmt::format("count must be from 1 to {}, not {}", kBrowseCountMax, query.count));
  }
  if (query.after > INT64_MAX) {
    return bad_request(fmt::format("after must be a message's position, not {}", query.after));
  }
  const std::string_view encoding = request.parameter("encoding");
  query.base64 = encoding == "base64";
  if (query.base64 || encoding.empty() || encoding == "auto") return std::nullopt;
  return bad_request(fmt::format("encoding must be auto or base64, not '{}'", encoding));
}

Json browsed_json(const queue::BrowsedMessage& one, bool base64) {
  const queue::MessageRef converted = as_basic(one.message);
  const queue::Message& message = *converted;
  const bool truncated = one.message->body_size() < one.body_size;
  // Positions exceed the integers that JavaScript can hold.
  Json json = {{"position", std::to_string(one.position)},
               {"payload_bytes", truncated ? one.body_size : message.body_size()},
               {"format", format_name(one.message->format())},
               {"truncated", truncated},
               {"redelivered", one.redelivered},
               {"delivery_count", one.delivery_count},
               {"expires_in_ms", one.expires_in_ms ? Json(*one.expires_in_ms) : Json()},
               {"exchange", message.exchange()},
               {"routing_key", message.routing_key()},
               {"properties", json_of_properties(message.properties())}};
  const std::string body = message.copy_body();
  put_payload(json, truncated && !base64 ? without_cut_character(body) : std::string_view(body),
              base64);
  return json;
}

Response browse_failure(const QueueAnswer& answer) {
  const auto unavailable = [](const char* why) { return failure(503, "service_unavailable", why); };
  if (answer.node_down) return unavailable("the queue is down");
  if (answer.answer == queue::Answer::kNotFound) return not_found();
  if (answer.answer == queue::Answer::kInUse) return unavailable("the queue is busy; try again");
  return unavailable("the queue's files cannot be read; see the log of its node");
}

Response browse_queue(Call& call) {
  BrowseQuery query;
  if (auto fault = read_browse_query(call.request(), query)) return *fault;
  Call::QueuePtr record;
  if (auto refusal = open_queue(call, amqp::Permission::kRead, record)) return *refusal;
  QueueQuestion question{.what = QueueQuestion::What::kBrowse};
  question.range = {query.after, query.skip, static_cast<std::uint32_t>(query.count),
                    query.truncate};
  const auto deadline = std::chrono::steady_clock::now() + kBrowseTime;
  for (;;) {
    const QueueAnswer answer = call.ask_queue(*record, question);
    if (answer.answer != queue::Answer::kOk) return browse_failure(answer);
    const queue::BrowsePage& page = answer.page;
    question.range.after = page.last;
    question.range.skip -= page.skipped;
    if (page.more && page.messages.empty() && std::chrono::steady_clock::now() < deadline) {
      // A request with the epoch of a former master would get no reply.
      if (auto refusal = open_queue(call, amqp::Permission::kRead, record)) return *refusal;
      continue;
    }
    Json messages = Json::array();
    for (const auto& one : page.messages) {
      messages.push_back(browsed_json(one, query.base64));
      if (record->type().is_log) messages.back()["offset"] = one.position - 1;
    }
    return json_response({{"messages", std::move(messages)},
                          {"skipped", query.skip - question.range.skip},
                          {"next", page.more ? Json(std::to_string(page.last)) : Json()},
                          {"messages_ready", page.messages_ready}});
  }
}

}  // namespace

void add_browse_routes(Router& router) {
  router.add_scan({"GET", "/api/queues/{vhost}/{queue}/messages", Access::kVhost, browse_queue,
                   own_route("Returns a page of ready messages and leaves them unchanged",
                             "Needs the read permission. Parameters: `count` (default 20, at most "
                             "1,000), `after`, `skip`, `truncate` (default 50,000) and `encoding` "
                             "(`auto` or `base64`). Returns `messages`, `next`, `skipped` and "
                             "`messages_ready`; see [Browsing and moves](#browsing-and-moves).")});
}

}  // namespace ringtail::broker::http
