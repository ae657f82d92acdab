// The one table of the requests that queues receive, each with its reply.
#pragma once

#include <memory>

#include "queue/common/letters.h"

namespace ringtail::queue {

// `ReplyLetter` is void if the request has no reply that repeats its request id.
template <typename RequestLetter, typename ReplyLetter = void>
struct RequestKind {
  using Request = RequestLetter;
  using Reply = ReplyLetter;
};

// Calls `visit` with the RequestKind of that kind. False: queues receive no such letter.
template <typename Visit>
bool with_request_kind(runtime::LetterKind kind, const Visit& visit) {
  const auto is = [&](QueueLetterKind wanted, auto row) {
    if (kind == wanted) visit(row);
    return kind == wanted;
  };
  return is(kPublish, RequestKind<Publish>()) || is(kAck, RequestKind<Ack>()) ||
         is(kCredit, RequestKind<Credit>()) || is(kRequeue, RequestKind<Requeue>()) ||
         is(kAnnotate, RequestKind<Annotate>()) || is(kGet, RequestKind<Get, GetResult>()) ||
         is(kTake, RequestKind<Take, Taken>()) || is(kBrowse, RequestKind<Browse, Browsed>()) ||
         is(kConsume, RequestKind<Consume, ConsumeOk>()) ||
         is(kCancel, RequestKind<Cancel, CancelOk>()) || is(kPurge, RequestKind<Purge, Purged>()) ||
         is(kInspect, RequestKind<Inspect, Inspected>()) ||
         is(kDelete, RequestKind<Delete, DeleteResult>()) ||
         is(kChannelGone, RequestKind<ChannelGone>()) ||
         is(kStreamCall, RequestKind<StreamCall, StreamReply>()) ||
         is(kStreamSeek, RequestKind<StreamSeek>()) ||
         is(kWithdraw, RequestKind<Withdraw, Withdrawn>()) ||
         is(kReclaim, RequestKind<Reclaim>()) ||
         is(kCommitSettlements, RequestKind<CommitSettlements, SettlementsCommitted>()) ||
         is(kDeliveredBefore, RequestKind<DeliveredBefore>()) ||
         is(kFeedRequest, RequestKind<FeedRequest, FeedReply>());
}

inline bool is_for_queue(runtime::LetterKind kind) {
  return with_request_kind(kind, [](auto) {});
}

// A reply with the request's id and, if both have one, its consumer.
template <typename Reply, typename Request>
std::unique_ptr<Reply> reply_to(const Request& request) {
  auto reply = std::make_unique<Reply>(request.qid);
  reply->request = request.request;
  if constexpr (requires { reply->consumer = request.consumer; }) {
    reply->consumer = request.consumer;
  }
  return reply;
}

}  // namespace ringtail::queue
