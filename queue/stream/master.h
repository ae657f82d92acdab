// What a stream's master does for its clients during one epoch.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string_view>
#include <vector>

#include "broker/runtime/rates.h"
#include "queue/common/stream_batch.h"
#include "queue/stream/browser.h"
#include "queue/stream/readers.h"
#include "queue/stream/retention.h"
#include "queue/stream/stream_shard.h"
#include "queue/stream/writer.h"

namespace ringtail::queue::stream {

class StandbyPort;

// Owned by its StreamQueue. Clients repeat to the next master what this one has left unanswered.
class Master {
 public:
  Master(StreamShard& shard, Membership& own, ChunkLog& log, NameBudget& names);
  ~Master();
  Master(const Master&) = delete;
  Master& operator=(const Master&) = delete;

  void handle(runtime::LetterPtr letter);
  void record_changed();
  void peer_down(runtime::NodeId peer);
  // Forgets the producers whose process has ended.
  void nodes_changed();
  // The metadata has forgotten the stream.
  void removed();

  // Before and after the ring's turn.
  void begin_turn_end();
  void end_turn();
  // 0: it needs none.
  std::uint64_t tick_ms() const;
  // New records are likely to be read soon.
  bool has_readers() const;

  QueueStats stats() const;
  std::vector<ConsumerStats> holders() const;
  FlowFacts flow_facts() const;

 private:
  using Rates = runtime::Rates<kQueueEvents + 2>;

  void handle(Publish& letter);
  void handle(const Consume& letter);
  void handle(const Cancel& letter);
  void handle(const Ack& letter) { readers_.settle(letter.from, letter.tokens, false); }
  void handle(const Requeue& letter) { readers_.settle(letter.from, letter.tokens, true); }
  void handle(const Credit& letter) { readers_.credit(letter); }
  void handle(const StreamSeek& letter) { readers_.seek(letter); }
  void handle(const Browse& letter) { browser_.browse(letter); }
  void handle(const Inspect& letter);
  void handle(const Delete& letter);
  void handle(const ChannelGone& letter);
  void handle(const StreamCall& letter);
  void handle(const FeedRequest& letter);
  bool is_frozen();

  Producer producer_of(const runtime::Address& channel, Qid source) const;
  // False: the message is refused. `is_restored`: it comes from an operator, who needs no budget.
  bool append(const Message& message, const runtime::Address& channel, bool is_restored);
  void store_offset(const StreamBatch& batch, Octets body, const runtime::Address& channel);
  bool is_outdated(const OffsetOrigin& origin, std::string_view name,
                   const runtime::Address& channel) const;
  void answer(const StreamCall& call, StreamReply& reply);
  void describe(StreamAnswer& found) const;
  StreamStatus status(bool with_lag) const;
  void read();
  void warn_of_limits();
  std::uint64_t messages_before(std::uint64_t offset) const;
  // With those that are not yet safe.
  std::uint64_t messages_taken() const { return messages_before(writer_.sealer().next_offset()); }
  Rates::Totals totals() const;
  std::uint64_t wall_ms() const;
  bool may_warn();

  StreamShard& shard_;
  Membership& own_;
  ChunkLog& log_;
  NameBudget& names_;
  ChannelLinks links_;
  Writer writer_;
  QueueCounts counts_;
  Rates rates_;
  Readers readers_{own_, log_, writer_, links_, counts_, names_};
  Browser browser_{log_, writer_, links_};
  std::unique_ptr<StandbyPort> standby_;  // null: no standby's link has called it
  // Of the virtual host, as of that View::access_version().
  std::optional<std::uint64_t> mode_version_;
  bool is_frozen_ = false;
  Retention retention_;
  std::uint64_t last_segment_ = 0;  // the position of the last one that retention has seen
  std::uint64_t reported_evictions_ = 0;
  runtime::Burst refused_names_;
  std::uint64_t reported_refusals_ = 0;
  // A later publish of these channels would make the next master take the refused one for a
  // duplicate.
  std::set<runtime::Address> refused_channels_;
  std::uint64_t warn_again_ms_ = 0;
  bool is_busy_ = false;  // its consumers have used up their last budget
  bool going_ = false;    // its removal has been proposed
};

}  // namespace ringtail::queue::stream
