// Channels that have ended, until the mirrored queues that they used know it: what they published
// stays owed until it is committed, whatever happens to a master meanwhile. To the queues each is
// still the channel that it was, under the same address; when a queue has another master it is sent
// again what was not settled, and that the channel has gone.
// The same holds for its acknowledgements (RC4).
// Publishes without confirms are also held while the queue has no master in reach.
//
// Owned by the BrokerShard, on its shard.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "broker/queue_client/departure_pacer.h"
#include "broker/queue_client/peers.h"
#include "broker/queue_client/queue_link.h"
#include "broker/runtime/letter.h"
#include "broker/runtime/shard.h"
#include "cluster/metadata/view.h"
#include "queue/common/letters.h"

namespace ringtail::broker {

class Departures final : private runtime::TurnTask {
 public:
  Departures(runtime::Shard& shard, const cluster::metadata::View& view, const Peers& peers);
  ~Departures();
  Departures(const Departures&) = delete;
  Departures& operator=(const Departures&) = delete;

  // The channel at `address`, an address that is free, has ended; `lines` are those to mirrored
  // queues that are not down. `notify` (null: nobody) gets a ChannelForgotten with this request for
  // each line that was not idle, when its queue knows or nobody could tell it.
  // Queues that hold nothing for the channel may be told later, unless it `has_requests` pending.
  void take(const runtime::Address& address, const std::vector<QueueLink*>& lines,
            bool has_requests, const runtime::Address* notify, queue::RequestId request);

  void queue_changed(const cluster::metadata::QueueRecord& record);
  void queue_removed(runtime::Qid qid);
  void peer_changed(runtime::NodeId peer, bool up);
  void peer_unreached(runtime::NodeId peer);

  // Lines whose queues have not answered.
  std::size_t lines() const { return lines_.size() + pacer_.deferred(); }
  // Those of them that do not wait for their turn.
  std::size_t awaited() const { return lines_.size(); }
  // So much is held that sessions must add nothing for queues that are out of reach.
  bool is_full() const;

 private:
  // Takes what queues say to a channel.
  struct Departed final : runtime::Actor {
    Departed(Departures& departures, runtime::ActorId actor) : owner(departures), id(actor) {}
    void receive(runtime::LetterPtr letter) noexcept override { owner.receive(id, *letter); }
    Departures& owner;
    const runtime::ActorId id;
    std::size_t lines = 0;
  };
  struct Line {
    std::shared_ptr<const cluster::metadata::QueueRecord> record;
    std::uint64_t epoch = 0;  // of the last ChannelGone, and what that said
    bool may_repeat = false;
    bool waits = false;  // for its master's node, or another master
    ResendBuffer kept;
    DeliveryClaims claims;
    bool forgotten = false;        // by its master; it stays until its settlements are committed
    std::uint64_t held_bytes = 0;  // 0: every publish had a confirm or a transaction
    bool wants_notice = false;
    runtime::Address notify;
    queue::RequestId request = 0;
    DeparturePacer::Ticket ticket = 0;
  };
  using Key = std::pair<runtime::Qid, runtime::ActorId>;
  using Lines = std::map<Key, Line>;

  Line& add_line(const Key& key, std::shared_ptr<const cluster::metadata::QueueRecord> record);
  void begin_deferred(const DeparturePacer::Departure& departure, DeparturePacer::Ticket ticket);
  void receive(runtime::ActorId channel, runtime::Letter& letter);
  void forgotten(const Key& key, Line& line);
  // `now`: the queue's record as it is; null: it is gone.
  void follow(const Key& key, std::shared_ptr<const cluster::metadata::QueueRecord> now);
  void stall(const Key& key);
  void drop_publishes(Line& line);
  void send(const Key& key, Line& line);
  void say_gone(const Key& key, Line& line);
  void give_notice(const Key& key, Line& line);
  void done(const Key& key);
  DeliveryClaims::Route route(const Key& key, const cluster::metadata::QueueRecord& queue) const {
    return {shard_, view_, address_of(key.second), queue};
  }
  runtime::Address address_of(runtime::ActorId channel) const {
    return {shard_.node(), shard_.id(), channel};
  }
  std::shared_ptr<const cluster::metadata::QueueRecord> current(
      const cluster::metadata::QueueRecord& record) const;
  std::vector<Key> keys_of(runtime::Qid qid) const;
  std::vector<Key> keys_at(runtime::NodeId peer) const;
  void turn_end() noexcept override { buried_.clear(); }

  runtime::Shard& shard_;
  const cluster::metadata::View& view_;
  const Peers& peers_;
  DeparturePacer pacer_;
  Lines lines_;
  std::uint64_t held_bytes_ = 0;
  std::map<runtime::ActorId, std::unique_ptr<Departed>> channels_;
  std::vector<std::unique_ptr<Departed>> buried_;  // may be on the stack
};

}  // namespace ringtail::broker
