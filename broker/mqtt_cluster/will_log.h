// Writes and reads a vhost's queue of wills, on the shard of its master and for one epoch.
//
// It consumes the queue and acknowledges an entry only when a newer one replaces it, so the next
// master's log reads the current state. It publishes a due will by rejecting it, which sends it
// through the queue's dead-letter outbox.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "broker/mqtt_cluster/will_record.h"
#include "broker/session/services.h"
#include "queue/common/letters.h"
#include "queue/registry/queue_registry.h"

namespace ringtail::broker {

class WillLog final : public runtime::Actor, private runtime::TurnTask {
 public:
  class Reader {
   public:
    // An entry that an earlier log has written. They come in order, before ready().
    virtual void on_entry(WillRecord record, const queue::MessageRef& entry) = 0;
    // Any of the log's answers may have changed.
    virtual void on_log_changed() = 0;

   protected:
    ~Reader() = default;
  };

  WillLog(const SessionServices& services, queue::QueueRegistry& queues,
          const cluster::metadata::QueueRecord& queue, Reader& reader);
  ~WillLog() override;

  bool follows(const cluster::metadata::QueueRecord& queue) const {
    return queue.address() == queue_ && queue.epoch() == epoch_;
  }
  // Tells the queue that its consumer is gone.
  void leave();

  bool ready() const { return stage_ == Stage::kReady; }
  // The queue has refused an entry, so only a new log can tell what it holds.
  bool failed() const { return stage_ == Stage::kFailed; }
  void write(const WillRecord& record, const queue::MessageRef& entry);
  std::size_t unconfirmed() const { return unconfirmed_.size(); }
  bool is_writing(const std::string& client_id) const { return writing_.contains(client_id); }
  // A will of this client may still be on its way to subscribers.
  bool is_publishing(const std::string& client_id) const {
    return inherited_ || publishing_.contains(client_id);
  }
  // An estimate for all entries, including wills that wait for a subscriber's queue.
  std::uint64_t stored_bytes() const;

  void receive(runtime::LetterPtr letter) noexcept override;

 private:
  enum class Stage : std::uint8_t { kSubscribing, kLoading, kReady, kFailed };
  struct Due {
    std::string client_id;
    queue::DeliveryToken token = 0;
    bool retained = false;
  };

  template <typename Letter>
  std::unique_ptr<Letter> letter() const {
    auto made = std::make_unique<Letter>(runtime::Qid{queue_.actor.value});
    made->epoch = epoch_;
    return made;
  }
  void post(runtime::LetterPtr message) {
    services_.shard.post(address_, queue_, std::move(message));
  }
  void turn_end() noexcept override;
  void on_timer();
  void subscribed(const queue::ConsumeOk& reply);
  void settled(const queue::Settled& reply);
  void take(const queue::Deliver& deliveries);
  void take(const queue::Delivery& delivery, queue::Ack& replaced);
  bool awaits_retained_queue();
  void publish_due();
  void watch_outbox(std::uint64_t until_count);
  std::uint64_t outbox_count() const;

  const SessionServices& services_;
  queue::QueueRegistry& queues_;
  Reader& reader_;
  const std::string vhost_;
  const runtime::Address address_;
  const runtime::Address queue_;
  const std::uint64_t epoch_;
  std::unique_ptr<runtime::Timer> timer_;
  Stage stage_ = Stage::kSubscribing;
  std::string marker_;  // the client id of the entry that ends the loading

  std::unique_ptr<queue::Publish> batch_;  // of this turn
  std::deque<std::string> unconfirmed_;    // the client ids of the entries behind `confirmed_`
  std::uint64_t confirmed_ = 0;
  std::multiset<std::string> writing_;
  std::map<std::string, queue::DeliveryToken> tokens_;  // of each client id's current entry
  std::uint64_t received_ = 0;
  std::uint64_t received_bytes_ = 0;

  // Wills enter the outbox in rounds, because only its size tells when they have left it.
  std::vector<Due> due_;
  std::vector<Due> round_;
  std::multiset<std::string> publishing_;
  std::uint64_t round_ends_ms_ = 0;  // 0: there is no round
  std::uint64_t round_ends_at_count_ = 0;
  bool inherited_ = true;  // the outbox may hold wills of an earlier log
  bool creating_retained_ = false;
  bool tried_retained_ = false;  // for the next round
};

}  // namespace ringtail::broker
