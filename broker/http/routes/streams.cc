// The offsets and publishing ids that a stream stores by name.
#include <fmt/format.h>

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "broker/http/body.h"
#include "broker/http/queue_access.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/stream_rows.h"
#include "queue/common/stream_batch.h"

namespace ringtail::broker::http {

namespace {

Response not_a_stream(const cluster::metadata::QueueRecord& queue) {
  return bad_request(amqp::queue_text(queue.vhost, queue.name) + " is not a stream");
}

Response stream_unavailable() {
  return failure(503, "service_unavailable", "the stream is not available");
}

Response stream_failure(const QueueAnswer& answer) {
  const bool gone = answer.answer == queue::Answer::kNotFound && !answer.node_down;
  return gone ? not_found() : stream_unavailable();
}

Json numbers_by_name(const std::vector<queue::NamedNumber>& numbers) {
  Json object = Json::object();
  for (const queue::NamedNumber& one : numbers) object[one.name] = one.value;
  return object;
}

Response get_tracking(Call& call) {
  const std::string_view type = call.request().parameter("type");
  if (!type.empty() && type != "all" && type != "offset" && type != "writer") {
    return bad_request(fmt::format("type must be all, offset or writer, not '{}'", type));
  }
  Call::QueuePtr stream;
  call.read([&](const auto& view) { stream = view.queue(call.part(0), call.part(1)); });
  if (stream == nullptr) return not_found();
  if (!stream->type().is_log) return not_a_stream(*stream);
  const QueueAnswer answer = ask_stream(call, *stream, {queue::StreamQuestion::What::kDetails});
  if (answer.answer != queue::Answer::kOk) return stream_failure(answer);
  Json tracking = Json::object();
  if (type != "writer") {
    for (Json& offset : tracking["offsets"] = numbers_by_name(answer.stream.offsets)) {
      if (offset.get<std::uint64_t>() == queue::kOffsetBeforeZero) offset = -1;
    }
  }
  if (type != "offset") tracking["writers"] = numbers_by_name(answer.stream.publishers);
  return json_response(tracking);
}

// Asks about the offset that the path names, which must exist. Whoever may consume from a stream
// can store offsets in it, so the permission is `read`.
std::optional<Response> ask_about_offset(Call& call, queue::StreamQuestion::What what,
                                         Call::QueuePtr& stream) {
  const std::string& name = call.part(2);
  if (auto refusal = open_queue(call, amqp::Permission::kRead, stream)) return refusal;
  if (!stream->type().is_log) return not_a_stream(*stream);
  if (name.size() > queue::kStreamNameMax) {
    return bad_request(
        fmt::format("the name has {} bytes; the limit is {}", name.size(), queue::kStreamNameMax));
  }
  const QueueAnswer answer = ask_stream(call, *stream, {what, name});
  if (answer.answer != queue::Answer::kOk) return stream_failure(answer);
  if (!answer.stream.value) {
    return failure(404, "not_found", fmt::format("no offset is stored under the name '{}'", name));
  }
  call.add_audit_detail(
      fmt::format("the stored offset was {}", static_cast<std::int64_t>(*answer.stream.value)));
  return std::nullopt;
}

Response put_stored_offset(Call& call) {
  Body body(call.request());
  allow_only(body, {"offset"});
  body.require({"offset"});
  const std::int64_t offset = body.integer("offset", 0);
  if (offset < -1) body.fail(fmt::format("offset must be -1 or more, not {}", offset));
  if (!body.ok()) return body.fault();
  Call::QueuePtr stream;
  if (auto refusal = ask_about_offset(call, queue::StreamQuestion::What::kOffset, stream)) {
    return *refusal;
  }
  const QueueAnswer state = ask_stream(call, *stream, {queue::StreamQuestion::What::kStatus});
  if (state.answer != queue::Answer::kOk) return stream_failure(state);
  if (const auto end = static_cast<std::int64_t>(state.stream.status.next_offset); offset >= end) {
    return bad_request(fmt::format("offset {} is beyond the stream's last, {}", offset, end - 1));
  }
  const std::array stored{queue::NamedNumber{call.part(2), static_cast<std::uint64_t>(offset)}};
  return store_offsets(call, *stream, stored) ? no_content() : stream_unavailable();
}

Response delete_stored_offset(Call& call) {
  Call::QueuePtr stream;
  return ask_about_offset(call, queue::StreamQuestion::What::kForgetOffset, stream)
      .value_or(no_content());
}

}  // namespace

void add_stream_routes(Router& router) {
  router.add(
      {"GET", "/api/stream/{vhost}/{stream}/tracking", Access::kVhostVisible, get_tracking,
       rabbit_route("Lists the stored `offsets` and the last publishing ids of `writers`, by name",
                    "The parameter `type`, `offset` or `writer`, selects one kind.")});
  router.add({"PUT", "/api/stream/{vhost}/{stream}/tracking/offsets/{name}", Access::kVhost,
              put_stored_offset,
              own_route("Changes a stored offset",
                        "Needs the read permission. Body: `offset`, from -1 (before the first "
                        "message) to the stream's last offset. 404 if the name has no offset.")});
  router.add({"DELETE", "/api/stream/{vhost}/{stream}/tracking/offsets/{name}", Access::kVhost,
              delete_stored_offset,
              own_route("Deletes a stored offset",
                        "Needs the read permission. 404 if the name has no offset.")});
  add_super_stream_routes(router);
}

}  // namespace ringtail::broker::http
