// Brings the retained messages of new subscriptions, page by page. Their copies go through the
// session's own queues, so they are stored and acknowledged like any other message. If the queue
// may drop them, or if a clean session gets many, the next page waits until they have arrived.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "broker/message/mqtt_message.h"
#include "broker/mqtt_cluster/letters.h"
#include "broker/protocol/mqtt/client.h"
#include "broker/protocol/mqtt/retained_copies.h"
#include "broker/protocol/mqtt/stored_session.h"
#include "broker/session/held_bytes.h"

namespace ringtail::broker {

class MqttRetainedFetch {
 public:
  MqttRetainedFetch(MqttClient& client, const MqttStoredSession& session);

  // Nothing is being fetched, and every copy has been delivered.
  bool idle() const { return fetches_.empty() && undelivered_ == 0 && copies_.idle(); }
  void add(const PermittedFilter& filter);
  void on_page(const RetainedPage& page);
  void on_deliveries(std::string_view tag, std::span<const queue::Delivery> deliveries) {
    copies_.on_deliveries(tag, deliveries);
  }
  // Asks for the page that has waited for copies.
  void do_work();
  // Call this for each delivery. True: it is a copy, and a newer retained message has overtaken it.
  bool is_outdated(const MqttView& delivery);

 private:
  struct Fetch {
    PermittedFilter filter;
    std::uint64_t number = 0;
    std::string after;
    CountedBytes counted;
  };

  void ask();
  void drop_needless_fetches();

  MqttClient& client_;
  const MqttStoredSession& session_;
  std::deque<Fetch> fetches_;
  // Since, and after, the last drop_needless_fetches(), whose cost is thus spread over the
  // additions.
  std::size_t added_bytes_ = 0;
  std::size_t kept_bytes_ = 0;
  MqttRetainedCopies copies_{client_};
  bool awaits_copies_ = false;
  std::unique_ptr<runtime::Timer> timer_;
  const std::uint64_t first_number_;
  std::uint64_t last_number_;
  std::uint64_t request_;  // the same for every attempt at one page
  std::uint64_t undelivered_ = 0;
  std::uint64_t fetched_bytes_ = 0;
  std::map<std::string, std::uint64_t, std::less<>> overtaken_;  // by topic: the latest fetch then
  CountedBytes overtaken_bytes_;
};

}  // namespace ringtail::broker
