// Helpers for the payloads of FeedRequest and FeedReply (feed.proto).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cluster/metadata/view.h"
#include "queue/common/feed.pb.h"
#include "queue/common/letters.h"
#include "queue/store/range_set.h"

namespace ringtail::queue {

// A payload travels as the body of a message, which links between nodes send in pieces.
MessageRef make_feed_payload(std::string_view bytes);
// False: it is not a call.
bool read_feed_call(const FeedRequest& request, wire::FeedCall& call);
runtime::LetterPtr make_feed_reply(Qid qid, RequestId request, const wire::FeedResult& result);
wire::FeedResult feed_failure(std::string reason,
                              wire::FeedResult::Outcome outcome = wire::FeedResult::RETRY);

// Why the role of the queue's virtual host does not allow the call. Null: it does.
const char* refuse_feed_call(const cluster::metadata::View& view,
                             const cluster::metadata::QueueRecord& queue,
                             const wire::FeedCall& call);
cluster::metadata::VhostMode vhost_mode_of(const cluster::metadata::View& view,
                                           const cluster::metadata::QueueRecord& queue);

// Whether the queue has reported a loss other than `known`, which is a LossRecord::epoch().
std::uint64_t loss_epoch_of(const cluster::metadata::QueueRecord& queue);
inline bool has_new_loss(const cluster::metadata::QueueRecord& queue, std::uint64_t known) {
  return loss_epoch_of(queue) != 0 && loss_epoch_of(queue) != known;
}

// `to` must have no ranges yet.
void put_feed_ranges(const store::RangeSet& numbers, wire::FeedRemovals& to);
// Adds to `numbers`. False: the ranges are malformed.
bool take_feed_ranges(const wire::FeedRemovals& from, store::RangeSet& numbers);

}  // namespace ringtail::queue
