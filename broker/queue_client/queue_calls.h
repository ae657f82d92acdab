// Questions to queues on behalf of nobody's channel: purge, delete and try over HTTP.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "broker/runtime/letter.h"
#include "broker/runtime/shard.h"
#include "cluster/metadata/records.h"
#include "queue/common/letters.h"
#include "queue/common/queue_actor.h"

namespace ringtail::broker {

struct QueueQuestion {
  // kTry: publishes a message to the queue and gets one from it.
  // kInspect: how much it holds.
  // kPublish: answered when `messages` are settled, with the number that the queue has taken.
  // kStream: only for a stream.
  // kWithdraw: only for a delay queue. It is not repeated to a new master, which could not tell
  // whether the former one removed a message.
  // kFeed: the one message is the payload of a FeedRequest.
  enum class What : std::uint8_t {
    kPurge,
    kDelete,
    kTry,
    kInspect,
    kPublish,
    kBrowse,
    kStream,
    kWithdraw,
    kFeed
  };
  What what = What::kPurge;
  bool if_unused = false;  // of kDelete
  bool if_empty = false;
  std::vector<queue::MessageRef> messages = {};
  queue::BrowseRange range = {};  // of kBrowse
  // With a source, kPublish numbers its messages from `first_number` on, as dead letters are
  // numbered: the queue takes each number once, in order, and only while it has room.
  runtime::Qid source = {};
  std::uint64_t first_number = 0;
  queue::StreamQuestion stream = {};          // of kStream
  std::vector<std::uint64_t> positions = {};  // of kWithdraw; ascending
};

struct QueueAnswer {
  queue::Answer answer = queue::Answer::kNotFound;
  std::uint64_t messages = 0;    // purged, deleted with the queue, or got from it
  queue::QueueStats stats = {};  // of kInspect
  // kNotFound because the node of the queue is not reached: nothing is known of the queue.
  bool node_down = false;
  std::vector<std::size_t> rejected = {};  // of kPublish: indexes of `messages`, ascending
  queue::BrowsePage page = {};             // of kBrowse
  // The highest number of QueueQuestion::source that the queue has taken.
  std::uint64_t source_mark = 0;
  queue::StreamAnswer stream = {};            // of kStream
  std::vector<std::uint64_t> positions = {};  // of kWithdraw: the messages that were removed
  queue::MessageRef payload = {};             // of kFeed
};

// Owned by the BrokerShard, on its shard; an actor, which queues of any shard answer.
class QueueCalls final : public runtime::Actor {
 public:
  using Done = std::function<void(const QueueAnswer&)>;

  explicit QueueCalls(runtime::Shard& shard);
  ~QueueCalls() override;

  // `done` runs on this shard when the answer has come; a queue that is gone has one, too, and one
  // whose node goes or is not reached (then within this call).
  void ask(const cluster::metadata::QueueRecord& queue, const QueueQuestion& question, Done done);

  // A mirrored queue may have another master, which is asked again, or none.
  void queue_changed(const cluster::metadata::QueueRecord& queue);
  void queue_removed(runtime::Qid qid);

  void peer_changed(runtime::NodeId node, bool up);
  // What waits for it is answered as if it was down; it goes on where it was when it is reached
  // again.
  void peer_reached(runtime::NodeId node, bool reached);

  void receive(runtime::LetterPtr letter) noexcept override;

 private:
  struct Waiting {
    runtime::NodeId node;  // of the queue
    Done done;
    QueueQuestion question;
    // Of a mirrored queue, to ask its next master; null: it is not mirrored.
    std::unique_ptr<cluster::metadata::QueueRecord> queue;
    std::uint64_t number = 0;  // of the message of kTry, or the first request of kPurge
    runtime::Qid published_to = {};
    std::set<std::uint64_t> rejected = {};
    std::unique_ptr<runtime::Actor> sender = {};  // of a publish with a source
    std::uint64_t asked_ms = 0;
  };

  void send(const cluster::metadata::QueueRecord& queue, queue::RequestId request,
            Waiting& waiting);
  template <typename Request>
  void post(const cluster::metadata::QueueRecord& queue, std::unique_ptr<Request> letter);
  void publish(const cluster::metadata::QueueRecord& queue, std::vector<queue::MessageRef> messages,
               Waiting& waiting);
  void settled(const queue::Settled& letter);
  void try_queue(const cluster::metadata::QueueRecord& queue, queue::RequestId request,
                 Waiting& waiting);
  std::vector<queue::RequestId> of_mirrored(runtime::Qid qid) const;
  void ask_again(queue::RequestId former, const cluster::metadata::QueueRecord& queue);
  void refuse_waiting(runtime::NodeId node, bool of_mirrored_too);
  void answered(queue::RequestId request, const QueueAnswer& answer);

  runtime::Shard& shard_;
  const runtime::Address address_;
  queue::RequestId next_request_ = 1;
  std::map<queue::RequestId, Waiting> waiting_;
  std::set<std::pair<runtime::Qid, queue::RequestId>> of_mirrored_;
  // The last number that each queue was sent. A mirrored queue would take a lower one for a repeat.
  std::map<runtime::Qid, std::uint64_t> published_;
  std::set<runtime::NodeId> down_;
};

}  // namespace ringtail::broker
