// Lists and cancels the messages that wait in an x-delayed-message exchange.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/codec/amqp091/content_header.h"
#include "broker/http/queue_access.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/message/container.h"
#include "broker/runtime/feature_level.h"
#include "broker/runtime/limits.h"
#include "broker/topology/services.h"

namespace ringtail::broker::http {

namespace {

constexpr std::uint64_t kDelayedCountMax = 1000;
constexpr std::uint32_t kDelayedScanPage = 4096;
// After this long a request returns what it has found, and where to continue.
constexpr std::chrono::seconds kDelayedScanTime{2};

// Both an id ("queue-position") and a cursor ("position.last") are two numbers.
using NumberPair = std::pair<std::uint64_t, std::uint64_t>;

std::optional<std::uint64_t> delayed_number(std::string_view text) {
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

std::optional<NumberPair> delayed_numbers(std::string_view text, char separator) {
  const std::size_t at = text.find(separator);
  if (at == std::string_view::npos) return std::nullopt;
  const auto first = delayed_number(text.substr(0, at));
  const auto second = delayed_number(text.substr(at + 1));
  if (!first || !second) return std::nullopt;
  return NumberPair(*first, *second);
}

// Positions start again when an exchange is deleted and declared again, so an id names the queue.
std::string delayed_id(NumberPair id) { return fmt::format("{}-{}", id.first, id.second); }

Json delayed_ids(const std::set<NumberPair>& ids) {
  Json list = Json::array();
  for (const NumberPair& id : ids) list.push_back(delayed_id(id));
  return list;
}

std::optional<Response> open_delay_queue(Call& call, amqp::Permission permission,
                                         Call::QueuePtr& queue) {
  const std::string& vhost = call.part(0);
  const std::string& name = call.part(1);
  std::shared_ptr<const cluster::metadata::ExchangeRecord> exchange;
  bool enabled = false;
  const Refusal refusal = call.check(vhost, [&](const Declarer& who) {
    enabled = who.services.view.feature_level() >= runtime::kQueueFeaturesLevel;
    exchange = who.services.view.exchange(vhost, name);
    if (exchange != nullptr) queue = who.services.view.queue(vhost, exchange->delay_queue());
    return refuse_permission(who, permission, "exchange", name);
  });
  if (refusal) return access_failure(*refusal);
  if (exchange == nullptr) return amqp_failure(amqp::not_found_exchange(vhost, name));
  if (!exchange->delays()) {
    return bad_request(fmt::format("exchange '{}' is of type '{}', not {}", name, exchange->type,
                                   cluster::metadata::kDelayingType));
  }
  if (!enabled) {
    return bad_request(
        "this needs the feature flag 'queue_features': upgrade all nodes, then run "
        "'ringtailctl enable_feature_flag queue_features'");
  }
  if (queue == nullptr) return failure(503, "service_unavailable", "the delay queue is down");
  return std::nullopt;
}

// Unlike Call::ask_queue(), it leaves the wording of every failure to the route.
QueueAnswer ask_delay_queue(Call& call, const Call::QueuePtr& queue,
                            const QueueQuestion& question) {
  return std::move(call.ask_queues({queue}, question).front());
}

Response delay_queue_failure(const QueueAnswer& answer, std::string_view consequence) {
  if (!answer.node_down && answer.answer == queue::Answer::kNotFound) return not_found();
  const char* why = "the delay queue is down, does not answer, or has changed its master";
  if (answer.answer == queue::Answer::kInUse) why = "the delay queue is busy";
  if (answer.answer == queue::Answer::kDamaged) why = "the delay queue's disk or files have failed";
  if (answer.answer == queue::Answer::kUnavailable) {
    why = "the delay queue has too few in-sync replicas, or its node reaches no majority";
  }
  return failure(503, "service_unavailable", fmt::format("{}; {}", why, consequence));
}

// One request's pass over a delay queue, in the order of publishing.
struct DelayedScan {
  std::optional<std::string> message_id;  // none: all messages
  NumberPair cursor;                      // the last position seen, and the last one to look at
  std::uint64_t wanted = 20;
  bool more = false;
  std::uint64_t waiting = 0;  // in the whole queue

  std::optional<Response> set_cursor(std::string_view text) {
    const auto numbers = delayed_numbers(text, '.');
    if (!numbers || std::max(numbers->first, numbers->second) > INT64_MAX) {
      return bad_request(fmt::format("after must be the `next` of an earlier response, not '{}'",
                                     text.substr(0, runtime::kShortStringMax)));
    }
    cursor = *numbers;
    return std::nullopt;
  }
  std::optional<Response> set_message_id(std::string_view text) {
    message_id = std::string(text);
    if (!text.empty() && text.size() <= runtime::kShortStringMax) return std::nullopt;
    return bad_request(fmt::format("message_id must have 1 to {} bytes, not {}",
                                   runtime::kShortStringMax, text.size()));
  }
  Json next() const {
    return more ? Json(fmt::format("{}.{}", cursor.first, cursor.second)) : Json();
  }
};

std::optional<std::string> message_id_of_delayed(const queue::Message& message) {
  const BasicView view(message);
  const auto id = amqp::PropertiesView(view.properties()).message_id();
  return id ? std::optional(std::string(*id)) : std::nullopt;
}

// Passes the matching messages to `take` until it has accepted `scan.wanted` of them.
std::optional<Response> scan_delayed(
    Call& call, Call::QueuePtr& queue, DelayedScan& scan,
    const std::function<bool(const queue::BrowsedMessage&)>& take) {
  const auto deadline = std::chrono::steady_clock::now() + kDelayedScanTime;
  do {
    // A request with the epoch of a former master would get no reply.
    Call::QueuePtr current;
    call.read([&](const auto& view) { current = view.queue(queue->vhost, queue->name); });
    if (current == nullptr || current->qid != queue->qid) return not_found();
    queue = std::move(current);
    QueueQuestion question{.what = QueueQuestion::What::kBrowse};
    question.range = {
        .after = scan.cursor.first,
        .count = scan.message_id ? kDelayedScanPage : static_cast<std::uint32_t>(kDelayedCountMax),
        .everything = true,
        .up_to = scan.cursor.second};
    const QueueAnswer answer = ask_delay_queue(call, queue, question);
    if (answer.answer != queue::Answer::kOk) return delay_queue_failure(answer, "try again");
    scan.waiting = answer.page.messages_ready;
    scan.cursor.second = answer.page.up_to;
    scan.more = true;
    for (const queue::BrowsedMessage& one : answer.page.messages) {
      if (scan.wanted == 0) return std::nullopt;
      scan.cursor.first = one.position;
      if (scan.message_id && message_id_of_delayed(*one.message) != scan.message_id) continue;
      if (take(one)) --scan.wanted;
    }
    scan.cursor.first = answer.page.last;
    scan.more = answer.page.more;
  } while (scan.more && scan.wanted > 0 && std::chrono::steady_clock::now() < deadline);
  return std::nullopt;
}

std::optional<Response> read_delayed_query(const Request& request, DelayedScan& scan) {
  for (const auto& [name, value] : request.query) {
    std::optional<Response> fault;
    if (name == "after") {
      fault = scan.set_cursor(value);
    } else if (name == "message_id") {
      fault = scan.set_message_id(value);
    } else if (name == "count") {
      scan.wanted = delayed_number(value).value_or(0);
      if (scan.wanted == 0 || scan.wanted > kDelayedCountMax) {
        return bad_request(
            fmt::format("count must be from 1 to {}, not '{}'", kDelayedCountMax, value));
      }
    }
    if (fault) return fault;
  }
  return std::nullopt;
}

Response list_delayed_messages(Call& call) {
  Call::QueuePtr queue;
  if (auto refusal = open_delay_queue(call, amqp::Permission::kRead, queue)) return *refusal;
  DelayedScan scan;
  if (auto fault = read_delayed_query(call.request(), scan)) return *fault;
  Json messages = Json::array();
  const auto take = [&](const queue::BrowsedMessage& one) {
    const std::uint64_t due_in_ms = one.expires_in_ms.value_or(0);
    if (due_in_ms == 0) return false;
    const auto now = std::chrono::duration_cast<std::chrono::milliseconds>(
        std::chrono::system_clock::now().time_since_epoch());
    const auto message_id = message_id_of_delayed(*one.message);
    messages.push_back({{"id", delayed_id({queue->qid.value, one.position})},
                        {"message_id", message_id ? Json(*message_id) : Json()},
                        {"routing_key", one.message->routing_key()},
                        {"due_at", static_cast<std::uint64_t>(now.count()) + due_in_ms},
                        {"due_in_ms", due_in_ms},
                        {"payload_bytes", one.body_size}});
    return true;
  };
  if (auto fault = scan_delayed(call, queue, scan, take)) return *fault;
  return json_response({{"messages", std::move(messages)},
                        {"next", scan.next()},
                        {"messages_delayed", scan.waiting}});
}

std::optional<Response> read_delayed_ids(const Json& list, std::set<NumberPair>& ids) {
  if (!list.is_array() || list.empty() || list.size() > queue::kWithdrawPositionsMax) {
    return bad_request(
        fmt::format("ids must be a list of 1 to {} ids", queue::kWithdrawPositionsMax));
  }
  for (const Json& item : list) {
    const auto id = item.is_string() ? delayed_numbers(item.get<std::string>(), '-') : std::nullopt;
    if (!id) {
      return bad_request(fmt::format("{} is not the id of a listed message, such as \"12-345\"",
                                     json_text(item).substr(0, runtime::kShortStringMax)));
    }
    ids.insert(*id);
  }
  return std::nullopt;
}

// The messages that the request's body names, by their ids or by a search.
std::optional<Response> find_delayed_to_cancel(Call& call, Call::QueuePtr& queue, DelayedScan& scan,
                                               std::set<NumberPair>& ids) {
  Body body(call.request());
  allow_only(body, {"ids", "message_id", "after"});
  const std::string message_id = body.text("message_id", "");
  const std::string after = body.text("after", "0.0");
  if (!body.ok()) return body.fault();
  if (body.has("ids") == body.has("message_id") || (body.has("ids") && body.has("after"))) {
    return bad_request("give either ids, or message_id with an optional after");
  }
  if (const Json* const list = body.find("ids")) return read_delayed_ids(*list, ids);
  if (auto fault = scan.set_message_id(message_id)) return fault;
  if (auto fault = scan.set_cursor(after)) return fault;
  call.add_audit_detail("message_id " + json_text(Json(message_id)));
  scan.wanted = queue::kWithdrawPositionsMax;
  return scan_delayed(call, queue, scan, [&](const queue::BrowsedMessage& one) {
    return ids.emplace(queue->qid.value, one.position).second;
  });
}

Response cancel_delayed_messages(Call& call) {
  Call::QueuePtr queue;
  if (auto refusal = open_delay_queue(call, amqp::Permission::kConfigure, queue)) return *refusal;
  DelayedScan scan;
  std::set<NumberPair> not_waiting;
  if (auto fault = find_delayed_to_cancel(call, queue, scan, not_waiting)) return *fault;
  QueueQuestion question{.what = QueueQuestion::What::kWithdraw};
  for (const auto& [qid, position] : not_waiting) {
    if (qid == queue->qid.value) question.positions.push_back(position);
  }
  std::set<NumberPair> cancelled;
  if (!question.positions.empty()) {
    const QueueAnswer answer = ask_delay_queue(call, queue, question);
    if (answer.answer != queue::Answer::kOk) {
      return delay_queue_failure(answer, "the messages may or may not be cancelled, so try again");
    }
    for (const std::uint64_t position : answer.positions) {
      cancelled.insert(not_waiting.extract({queue->qid.value, position}));
    }
  }
  call.add_audit_detail(fmt::format("{} cancelled", cancelled.size()));
  return json_response({{"cancelled", delayed_ids(cancelled)},
                        {"not_waiting", delayed_ids(not_waiting)},
                        {"next", scan.next()}});
}

}  // namespace

void add_delayed_message_routes(Router& router) {
  router.add_scan(
      {"GET", "/api/exchanges/{vhost}/{exchange}/delayed", Access::kVhost, list_delayed_messages,
       own_route("Lists [delayed messages](#delayed-messages)",
                 "Needs the read permission. Parameters: `count` (default 20, at most "
                 "1,000), `message_id` and `after`. Returns `messages`, `next`, and the "
                 "exchange's total as `messages_delayed`.")});
  router.add_scan(
      {"POST", "/api/exchanges/{vhost}/{exchange}/delayed/cancel", Access::kVhost,
       cancel_delayed_messages,
       own_route(
           "Cancels delayed messages",
           "Needs the configure permission. Body: up to 1,000 listed `ids`, or a `message_id` with "
           "an optional `after`. Returns the ids as `cancelled` and `not_waiting`, and `next`.")});
}

}  // namespace ringtail::broker::http
