// The letters between channels and queues: the whole contract of a queue with its users. The same
// letters serve a queue on this shard, on another shard and (enveloped) on another node. Plain
// structs; each carries the queue's qid, which is also its actor id.
//
// Order: letters from one channel to one queue are handled in the order posted, and answers come
// back in that order. A letter to a queue that is gone is answered by the shard's QueueRegistry in
// the queue's stead (Settled for Publish, kNotFound answers for requests, nothing for the rest).
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "broker/runtime/ids.h"
#include "broker/runtime/letter.h"
#include "broker/runtime/limits.h"
#include "queue/common/claims.h"
#include "queue/common/features.h"
#include "queue/common/message.h"
#include "queue/common/message_counts.h"
#include "queue/common/stream_types.h"

namespace ringtail::queue {

using runtime::Qid;

enum QueueLetterKind : runtime::LetterKind {
  // channel -> queue
  kPublish = runtime::kQueueLetters,
  kConsume,
  kCancel,
  kGet,
  kAck,
  kRequeue,
  kCredit,
  kPurge,
  kInspect,
  kDelete,
  kChannelGone,
  // queue -> channel
  kSettled,
  kConsumeOk,
  kCancelOk,
  kDeliver,
  kGetResult,
  kPurged,
  kInspected,
  kDeleteResult,
  kCancelled,
  kResumed,
  kChannelForgotten,
  // Requests and their replies, from runtime::kRelocationLevel on.
  kBrowse,
  kTake,
  kBrowsed,
  kTaken,
  kAnnotate,  // from runtime::kAnnotationLevel on
  // From runtime::kStreamLevel on.
  kStreamCall,
  kStreamReply,
  kStreamSeek,
  kStreamNotice,
  // From runtime::kQueueFeaturesLevel on.
  kWithdraw,
  kWithdrawn,
  // From runtime::kDeliverySafetyLevel on.
  kReclaim,
  kReclaimed,
  kCommitSettlements,
  kSettlementsCommitted,
  kDeliveredBefore,
  kFeedRequest,
  kFeedReply,
};

// A consumer, for its queue: unique on its channel for the channel's life (the channel's counter,
// so that a tag that is used again is another consumer).
using ConsumerId = std::uint32_t;
// A delivery, for its queue: names one attempt to deliver one message; an unknown or old one is
// harmless. Opaque to the channel.
using DeliveryToken = std::uint64_t;
// For Consume and Credit: the channel has no global prefetch.
inline constexpr std::uint64_t kNoDeliveryLimit = std::numeric_limits<std::uint64_t>::max();
// Echoed in answers so that a channel finds what it asked.
using RequestId = std::uint64_t;

struct QueueLetter : runtime::Letter {
  QueueLetter(QueueLetterKind letter_kind, Qid queue) : Letter(letter_kind), qid(queue) {}
  // What was asked of one master is asked again of the next one.
  QueueLetter(const QueueLetter& other) : Letter(other.kind), qid(other.qid), epoch(other.epoch) {}
  Qid qid;
  // To a mirrored queue: the epoch of its master as the sender knows it. One of a former epoch is
  // passed over, because its sender hears of the new one and asks again; one of an epoch to come
  // waits for it. 0: the queue is not mirrored. Only answers that say so carry it.
  std::uint64_t epoch = 0;
};

// --- channel -> queue -------------------------------------------------------------------------

// Set in a Publish::source that is no queue, but a backup that is being restored.
inline constexpr std::uint64_t kBackupSourceBit = std::uint64_t{1} << 62;

// Messages in order. They are numbered first_number, first_number + 1, ...; a channel numbers what
// it publishes to one queue from 1 without a gap. Answered by Settled.
struct Publish : QueueLetter {
  explicit Publish(Qid queue) : QueueLetter(kPublish, queue) {}
  std::uint64_t first_number = 0;
  std::vector<MessageRef> messages;
  // The queue whose dead letters these are (outbox.h); 0: they are a channel's. Its numbers ascend
  // for as long as it lives, whoever sends them, and some may be missing. What comes again is
  // recognised, and settled once more.
  Qid source{};
  // At-least-once dead letters: the source keeps what the queue cannot take (Settled::held_from).
  // The queue takes none unless it has number `after`, which was sent before them.
  bool waits = false;
  std::uint64_t after = 0;
  // An operator moves or restores these messages, so they are not deduplicated.
  bool moved = false;

  bool is_from_backup() const { return (source.value & kBackupSourceBit) != 0; }
};

// A new consumer. Answered by ConsumeOk before its first Deliver.
struct Consume : QueueLetter {
  explicit Consume(Qid queue) : QueueLetter(kConsume, queue) {}
  RequestId request = 0;
  ConsumerId consumer = 0;
  std::string tag;  // for statistics
  bool no_ack = false;
  bool exclusive = false;
  bool numbered = false;       // see Delivery::number; from runtime::kContainerLevel on
  std::int32_t priority = 0;   // argument x-priority; higher first
  std::uint32_t prefetch = 0;  // unacknowledged deliveries this consumer may have; 0: any
  // As in Credit.
  std::uint64_t window_bytes = runtime::kDeliverWindowBytes;
  std::uint64_t delivery_limit = kNoDeliveryLimit;
  std::uint64_t channel_limit = kNoDeliveryLimit;
  std::optional<StreamReading> stream;  // of a stream's consumer, which ignores `channel_limit`
  // RC5. Of a consumer that returns from a former master: its ConsumeOk::rank, and the last epoch
  // in which it is known to have been active. Otherwise 0.
  std::uint64_t rank = 0;
  std::uint64_t served_epoch = 0;
};

// No Deliver for this consumer follows the CancelOk. Its unacknowledged messages stay with the
// channel.
struct Cancel : QueueLetter {
  explicit Cancel(Qid queue) : QueueLetter(kCancel, queue) {}
  RequestId request = 0;
  ConsumerId consumer = 0;
};

struct Get : QueueLetter {
  explicit Get(Qid queue) : QueueLetter(kGet, queue) {}
  RequestId request = 0;
  bool no_ack = false;
};

// These deliveries are done with: acknowledged, or rejected without requeue (then dead-lettered,
// where the queue has an exchange for that).
struct Ack : QueueLetter {
  explicit Ack(Qid queue) : QueueLetter(kAck, queue) {}
  bool rejected = false;
  std::vector<DeliveryToken> tokens;
};

// These deliveries go back to their original places in the queue, unless that is once more than the
// queue's delivery limit allows. `redelivered` false: they never reached the client (the channel
// was over its global prefetch), so they are not counted as returned, nor marked, unless another
// channel was meanwhile sent a later message: first deliveries come in order.
struct Requeue : QueueLetter {
  explicit Requeue(Qid queue) : QueueLetter(kRequeue, queue) {}
  bool redelivered = true;
  // The consumer does not count these as failed deliveries. From runtime::kLossProtectionLevel on.
  bool released = false;
  // For the retry type only: a nack, a release or a time-out, as opposed to a failure.
  bool returned = false;
  std::vector<DeliveryToken> tokens;
};

// Adds annotations to the message of a delivery, before its Ack or Requeue. If they exceed a limit,
// the message is requeued without them and its channel gets Cancelled.
struct Annotate : QueueLetter {
  explicit Annotate(Qid queue) : QueueLetter(kAnnotate, queue) {}
  DeliveryToken token = 0;
  std::string annotations;  // for MessageAnnotator
};

// How far the channel's connection has written this consumer's deliveries: totals since Consume.
// What the channel drops or sends back counts as written.
//
// `window_bytes`: how much the consumer may be sent ahead of what is written; the more consumers a
// connection has, the less each. `delivery_limit`: the total number of deliveries since Consume
// that this consumer may be sent. Both replace what was said before.
//
// A channel with a global prefetch (basic.qos) shares it out itself: `channel_limit` is the total
// number of deliveries to be acknowledged that this queue may ever have sent to this channel, those
// in flight and those sent back included. Queues that share one prefetch may together send more
// than it; the channel then sends the surplus back (Requeue with redelivered = false) and sets
// `paused`: send this consumer nothing until a Credit without it. The Credit that ends a pause is
// answered by Resumed.
struct Credit : QueueLetter {
  explicit Credit(Qid queue) : QueueLetter(kCredit, queue) {}
  ConsumerId consumer = 0;
  std::uint64_t written_messages = 0;
  std::uint64_t written_bytes = 0;  // of Message::footprint()
  std::uint64_t window_bytes = runtime::kDeliverWindowBytes;
  std::uint64_t delivery_limit = kNoDeliveryLimit;
  std::uint64_t channel_limit = kNoDeliveryLimit;
  bool paused = false;
  std::optional<std::uint32_t> prefetch;  // replaces that of the Consume
};

struct Purge : QueueLetter {
  explicit Purge(Qid queue) : QueueLetter(kPurge, queue) {}
  RequestId request = 0;
  RequestId first_request = 0;  // if it is repeated at a new master; 0 otherwise
};

// What a declare of an existing queue asks: the queue counts as used, unless it is a mere look.
struct Inspect : QueueLetter {
  explicit Inspect(Qid queue) : QueueLetter(kInspect, queue) {}
  RequestId request = 0;
  bool counts_as_use = true;
  // The reply waits until the channel's earlier acknowledgements are on the master's disk, and
  // committed if the queue is mirrored. It has no figures.
  bool awaits_acks = false;
  Qid source{};  // asks for Inspected::source_mark
};

// Deletes the queue if the conditions hold. Answered by DeleteResult once every shard has forgotten
// the queue.
struct Delete : QueueLetter {
  explicit Delete(Qid queue) : QueueLetter(kDelete, queue) {}
  RequestId request = 0;
  bool if_unused = false;
  bool if_empty = false;
  bool by_operator = false;  // through the HTTP API
};

// The sending channel has ended: its consumers go, what it had unacknowledged from this queue is
// requeued (marked redelivered), its publish numbers are forgotten, unless it may need them.
struct ChannelGone : QueueLetter {
  explicit ChannelGone(Qid queue) : QueueLetter(kChannelGone, queue) {}
  // Answered by ChannelForgotten to `notify` (the channel itself hears nothing any more).
  bool wants_notice = false;
  runtime::Address notify;
  RequestId request = 0;
  Qid source{};  // a queue that is gone for good: its numbers need not be known any more
  // What it has published to a mirrored queue is not settled, and comes again if there is another
  // master. When it cannot any more the channel says once more that it has gone.
  bool may_repeat = false;
};

// A position orders the messages of a queue, and is the same on all its replicas.
struct BrowseRange {
  std::uint64_t after = 0;  // the page starts behind this position
  std::uint64_t skip = 0;   // and behind this many more messages
  std::uint32_t count = 0;
  std::uint64_t body_limit = 0;  // longer bodies are truncated

  // From runtime::kLossProtectionLevel on. Lists whole messages, whether they are ready, delayed,
  // unacknowledged or outgoing dead letters. `skip` and `body_limit` do not apply.
  bool everything = false;
  // With `everything`: only messages with numbers above one and up to the other.
  std::uint64_t above = 0;
  std::uint64_t up_to = 0;  // 0: those that are in the queue now
  // With `everything`, from runtime::kDeliverySafetyLevel on. Lists the deduplication window
  // instead, in key carriers (queue/store/backup_page.h).
  bool keys = false;
  // With `everything`, for a stream, from runtime::kDeliverySafetyLevel on: the result is
  // one message, whose body is a page of chunks (queue/common/history_page.h).
  bool history = false;
};

// Lists ready messages and changes nothing. It does not count as a use of the queue.
struct Browse : QueueLetter {
  explicit Browse(Qid queue) : QueueLetter(kBrowse, queue) {}
  RequestId request = 0;
  BrowseRange range;
};

// Takes a batch of messages in order to move them. They are acknowledged like deliveries. Those
// left at ChannelGone return to their places, neither marked redelivered nor counted as returned.
struct Take : QueueLetter {
  explicit Take(Qid queue) : QueueLetter(kTake, queue) {}
  RequestId request = 0;
  std::uint32_t count = 0;
  // Only messages with numbers up to this one; 0: those that are in the queue now.
  std::uint64_t up_to = 0;
};

inline constexpr std::size_t kWithdrawPositionsMax = 1000;

// Removes messages from a delay queue before they are due. Answered by Withdrawn.
struct Withdraw : QueueLetter {
  explicit Withdraw(Qid queue) : QueueLetter(kWithdraw, queue) {}
  RequestId request = 0;
  std::vector<std::uint64_t> positions;  // ascending; as in BrowsedMessage
};

// The deliveries that a channel has from a former master. It precedes the channel's other requests.
// The last part is answered by Reclaimed.
struct Reclaim : QueueLetter {
  explicit Reclaim(Qid queue) : QueueLetter(kReclaim, queue) {}
  std::uint64_t held_epoch = 0;  // of the last master that knew of these deliveries
  std::vector<Claim> claims;
  bool last = true;
};

// Answered by SettlementsCommitted when the channel's earlier settlements survive a failover.
struct CommitSettlements : QueueLetter {
  explicit CommitSettlements(Qid queue) : QueueLetter(kCommitSettlements, queue) {}
  RequestId request = 0;
};

// RC6. From the master of an earlier epoch.
struct DeliveredBefore : QueueLetter {
  explicit DeliveredBefore(Qid queue) : QueueLetter(kDeliveredBefore, queue) {}
  std::uint64_t led_epoch = 0;
  DeliveredSet delivered;  // up to the end of that epoch; no lanes: that master never delivered
};

// From the link of a standby. The payload's body is a FeedCall (feed.proto). Answered by FeedReply.
struct FeedRequest : QueueLetter {
  explicit FeedRequest(Qid queue) : QueueLetter(kFeedRequest, queue) {}
  RequestId request = 0;
  MessageRef payload;
};

// A question to a stream. Answered by StreamReply, behind the channel's earlier publishes.
struct StreamCall : QueueLetter {
  explicit StreamCall(Qid queue) : QueueLetter(kStreamCall, queue) {}
  RequestId request = 0;
  StreamQuestion question;
};

// A group member's answer to a StreamNotice.
struct StreamSeek : QueueLetter {
  explicit StreamSeek(Qid queue) : QueueLetter(kStreamSeek, queue) {}
  ConsumerId consumer = 0;
  std::optional<StreamStart> start;  // none: it has stopped
};

// --- queue -> channel -------------------------------------------------------------------------

// Every publish up to `up_to` is the queue's responsibility, or was refused: the refused numbers
// among them are listed (overflow reject-publish, a failing store).
struct Settled : QueueLetter {
  explicit Settled(Qid queue) : QueueLetter(kSettled, queue) {}
  std::uint64_t up_to = 0;
  std::vector<std::uint64_t> rejected;  // ascending
  // Instead, for Publish::waits: nothing from this number on was taken, and it may be sent again.
  std::uint64_t held_from = 0;
  bool missing = false;  // the queue had been deleted
};

enum class Answer : std::uint8_t {
  kOk,
  kNotFound,  // the queue is gone or going
  // Exclusive consume refused (somebody consumes, or the queue has a single active consumer), or
  // another consumer is exclusive.
  kExclusiveUse,
  kInUse,     // delete if-unused
  kNotEmpty,  // delete if-empty
  kDamaged,   // what it has on the disk cannot be read
  // delete: a majority of the nodes has not agreed in time; it may happen yet.
  kUnavailable,
};

struct ConsumeOk : QueueLetter {
  explicit ConsumeOk(Qid queue) : QueueLetter(kConsumeOk, queue) {}
  RequestId request = 0;
  ConsumerId consumer = 0;
  Answer answer = Answer::kOk;
  // How long a delivery may be unacknowledged, as the queue has it; 0: it has no such rule.
  std::uint64_t consumer_timeout_ms = 0;
  std::uint64_t rank = 0;  // orders the consumers of a queue by age, across its masters
};

struct CancelOk : QueueLetter {
  explicit CancelOk(Qid queue) : QueueLetter(kCancelOk, queue) {}
  RequestId request = 0;
  ConsumerId consumer = 0;
};

struct Delivery {
  ConsumerId consumer = 0;
  bool redelivered = false;
  // How often it came back before; always 0 in a classic queue without a delivery limit.
  std::uint16_t delivery_count = 0;
  DeliveryToken token = 0;  // 0 for no-ack consumers
  MessageRef message;
  // The message's number in its queue, on every replica. 0 unless the consumer has asked for it.
  // From a stream: the offset that follows this delivery.
  std::uint64_t number = 0;
  std::uint16_t released_count = 0;  // of delivery_count; see ReturnCount
  Position position = 0;             // for a Claim; 0 from a stream or an earlier release
};

struct Deliver : QueueLetter {
  explicit Deliver(Qid queue) : QueueLetter(kDeliver, queue) {}
  std::vector<Delivery> deliveries;
};

// It carries the epoch of the master.
struct GetResult : QueueLetter {
  explicit GetResult(Qid queue) : QueueLetter(kGetResult, queue) {}
  RequestId request = 0;
  Answer answer = Answer::kOk;
  bool redelivered = false;
  std::uint16_t delivery_count = 0;  // as in Delivery
  DeliveryToken token = 0;
  MessageRef message;                     // none: the queue is empty
  std::uint64_t messages_ready = 0;       // left in the queue
  std::uint64_t consumer_timeout_ms = 0;  // as in ConsumeOk
  Position position = 0;                  // as in Delivery
};

struct BrowsedMessage {
  std::uint64_t position = 0;
  std::uint64_t body_size = 0;  // before truncation
  bool redelivered = false;
  std::uint16_t delivery_count = 0;  // as in Delivery
  std::optional<std::uint64_t> expires_in_ms = {};
  MessageRef message = {};
};

// A queue limits its work for one request, so it may have skipped or listed fewer than were asked
// for although there are more.
struct BrowsePage {
  std::vector<BrowsedMessage> messages;
  std::uint64_t skipped = 0;
  std::uint64_t last = 0;  // BrowseRange::after for the next page
  bool more = false;
  std::uint64_t messages_ready = 0;

  // With BrowseRange::everything.
  std::uint64_t up_to = 0;  // for the next page
  // No message with a higher number has left for another queue, as a dead letter or when it was
  // due.
  std::uint64_t forwarded_up_to = 0;
};

// kInUse: too many requests are waiting. kUnavailable: `everything` was asked of a node that has no
// lease, so that another node may be the master by now.
struct Browsed : QueueLetter {
  explicit Browsed(Qid queue) : QueueLetter(kBrowsed, queue) {}
  RequestId request = 0;
  Answer answer = Answer::kOk;
  BrowsePage page;
};

// kUnavailable: the queue hands out nothing until its dead letters can leave.
struct Taken : QueueLetter {
  explicit Taken(Qid queue) : QueueLetter(kTaken, queue) {}
  RequestId request = 0;
  Answer answer = Answer::kOk;
  std::vector<Delivery> deliveries;
  std::uint64_t up_to = 0;           // for the next Take
  std::uint64_t messages_ready = 0;  // before this batch
  // Newer messages of a higher priority that were in the way. They are held until ChannelGone.
  std::uint32_t passed = 0;
  bool finished = false;  // no message up to `up_to` is ready any more
};

// With kOk the removal survives a crash and a failover. kInUse: too many requests are waiting.
// After any other answer the messages may or may not have been removed.
struct Withdrawn : QueueLetter {
  explicit Withdrawn(Qid queue) : QueueLetter(kWithdrawn, queue) {}
  RequestId request = 0;
  Answer answer = Answer::kOk;
  std::vector<std::uint64_t> positions;  // of the messages that were removed
};

struct Purged : QueueLetter {
  explicit Purged(Qid queue) : QueueLetter(kPurged, queue) {}
  RequestId request = 0;
  Answer answer = Answer::kOk;
  std::uint64_t messages = 0;
};

struct Inspected : QueueLetter {
  explicit Inspected(Qid queue) : QueueLetter(kInspected, queue) {}
  RequestId request = 0;
  Answer answer = Answer::kOk;
  std::uint64_t messages_ready = 0;
  std::uint64_t messages_unacknowledged = 0;
  std::uint64_t message_bytes_ready = 0;
  std::uint64_t message_bytes_unacknowledged = 0;
  std::uint64_t messages_persistent = 0;
  std::uint64_t message_bytes_persistent = 0;
  std::uint32_t consumers = 0;
  // As in QueueStats.
  QueueCounts counts;
  QueueRates rates{};
  std::uint64_t idle_ms = 0;
  std::uint64_t messages_synced = 0;
  std::uint64_t messages_paged_out = 0;
  std::uint64_t head_timestamp = 0;
  std::uint64_t messages_dlx = 0;
  std::uint64_t message_bytes_dlx = 0;
  FeatureStats features;
  // The highest number of Inspect::source that the queue has taken; 0: none, or unknown.
  std::uint64_t source_mark = 0;
};

struct DeleteResult : QueueLetter {
  explicit DeleteResult(Qid queue) : QueueLetter(kDeleteResult, queue) {}
  RequestId request = 0;
  Answer answer = Answer::kOk;
  std::uint64_t messages = 0;  // ready ones that went with it
};

// The queue has ended this consumer (it was deleted). Sent to the channel of every consumer left.
struct Cancelled : QueueLetter {
  explicit Cancelled(Qid queue) : QueueLetter(kCancelled, queue) {}
  ConsumerId consumer = 0;
  bool annotations_refused = false;  // instead: an Annotate exceeded a limit; the channel must end
  // A member of a stream's group has not answered a StreamNotice. Its connection must be closed.
  bool dismissed = false;
};

// Answer to the Credit that ended a pause: deliveries for this consumer from here on were chosen
// after it. The channel sends back whatever arrives between its pause and this, so that no message
// overtakes one that was sent back.
struct Resumed : QueueLetter {
  explicit Resumed(Qid queue) : QueueLetter(kResumed, queue) {}
  ConsumerId consumer = 0;
};

// Both carry the epoch of the request.
struct Reclaimed : QueueLetter {
  explicit Reclaimed(Qid queue) : QueueLetter(kReclaimed, queue) {}
  bool granted = false;  // otherwise the queue has taken the deliveries back
};

struct SettlementsCommitted : QueueLetter {
  explicit SettlementsCommitted(Qid queue) : QueueLetter(kSettlementsCommitted, queue) {}
  RequestId request = 0;
};

// With kOk, the payload's body is a FeedResult.
struct FeedReply : QueueLetter {
  explicit FeedReply(Qid queue) : QueueLetter(kFeedReply, queue) {}
  RequestId request = 0;
  Answer answer = Answer::kOk;
  MessageRef payload;
};

struct StreamReply : QueueLetter {
  explicit StreamReply(Qid queue) : QueueLetter(kStreamReply, queue) {}
  RequestId request = 0;
  Answer answer = Answer::kOk;
  StreamAnswer found;
};

struct StreamNotice : QueueLetter {
  enum class What : std::uint8_t {
    kStarted,      // the consumer's start has turned out to be `offset`
    kActivated,    // it is the active member of its group, and must say where it starts
    kDeactivated,  // it gets no more deliveries; the next member waits for its answer
  };
  explicit StreamNotice(Qid queue) : QueueLetter(kStreamNotice, queue) {}
  ConsumerId consumer = 0;
  What what = What::kStarted;
  std::uint64_t offset = 0;
};

// Everything that the channel had from this queue has gone back: whoever looks now finds it there.
// Also from a queue that is gone. From a mirrored one: all that the channel published before is
// committed. The epoch is that of the ChannelGone: who has sent another one since waits on.
struct ChannelForgotten : QueueLetter {
  explicit ChannelForgotten(Qid queue) : QueueLetter(kChannelForgotten, queue) {}
  explicit ChannelForgotten(const ChannelGone& asked) : ChannelForgotten(asked.qid) {
    epoch = asked.epoch;
    request = asked.request;
  }
  RequestId request = 0;
};

}  // namespace ringtail::queue
