#include "queue/common/feed.h"

#include <utility>

#include "cluster/metadata/vhosts/site_role.h"
#include "cluster/metadata/views/queue_view.h"
#include "queue/store/message_codec.h"

namespace ringtail::queue {

MessageRef make_feed_payload(std::string_view bytes) {
  return MessageRef(
      Message::create_sharing({}, runtime::Bytes::copy(runtime::as_bytes(bytes)), {}));
}

bool read_feed_call(const FeedRequest& request, wire::FeedCall& call) {
  return request.payload && call.ParseFromString(request.payload->copy_body()) &&
         wire::FeedCall::What_IsValid(call.what());
}

runtime::LetterPtr make_feed_reply(Qid qid, RequestId request, const wire::FeedResult& result) {
  auto reply = std::make_unique<FeedReply>(qid);
  reply->request = request;
  reply->payload = make_feed_payload(result.SerializeAsString());
  return reply;
}

wire::FeedResult feed_failure(std::string reason, wire::FeedResult::Outcome outcome) {
  wire::FeedResult result;
  result.set_outcome(outcome);
  result.set_reason(std::move(reason));
  return result;
}

const char* refuse_feed_call(const cluster::metadata::View& view,
                             const cluster::metadata::QueueRecord& queue,
                             const wire::FeedCall& call) {
  const auto vhost = view.vhost(queue.vhost);
  const cluster::metadata::SiteRole* const role = vhost == nullptr ? nullptr : vhost->role.get();
  if (role == nullptr || role->generation != call.generation()) return "the roles have changed";
  if (call.what() == wire::FeedCall::READ) return role->feeds() ? nullptr : "it is not the primary";
  return role->state == cluster::metadata::SiteState::kStandby ? nullptr : "it is not a standby";
}

cluster::metadata::VhostMode vhost_mode_of(const cluster::metadata::View& view,
                                           const cluster::metadata::QueueRecord& queue) {
  const auto vhost = view.vhost(queue.vhost);
  return vhost == nullptr ? cluster::metadata::VhostMode::kServing : vhost->mode();
}

std::uint64_t loss_epoch_of(const cluster::metadata::QueueRecord& queue) {
  return queue.view == nullptr ? 0 : queue.view->loss.epoch();
}

void put_feed_ranges(const store::RangeSet& numbers, wire::FeedRemovals& to) {
  std::uint64_t before = 0;
  for (const auto& [first, last] : numbers) {
    to.add_ranges(first - before);
    to.add_ranges(last - first + 1);
    before = last;
  }
}

bool take_feed_ranges(const wire::FeedRemovals& from, store::RangeSet& numbers) {
  if (from.ranges_size() % 2 != 0) return false;
  std::uint64_t before = 0;
  for (int at = 0; at < from.ranges_size(); at += 2) {
    const std::uint64_t gap = from.ranges(at);
    const std::uint64_t length = from.ranges(at + 1);
    if (gap == 0 || length == 0 || gap > store::kNumberMask || length > store::kNumberMask) {
      return false;
    }
    const std::uint64_t first = before + gap;
    before = first + length - 1;
    if (before > store::kNumberMask) return false;
    numbers.add(first, before);
  }
  return true;
}

}  // namespace ringtail::queue
