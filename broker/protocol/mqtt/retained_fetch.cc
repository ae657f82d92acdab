#include "broker/protocol/mqtt/retained_fetch.h"

#include <vector>

#include "broker/mqtt_cluster/retained_request.h"

namespace ringtail::broker {

namespace {

constexpr std::uint64_t kFetchRetryMs = 500;
constexpr std::uint64_t kThrottledRetryMs = 10;
constexpr std::size_t kOvertakenMax = 10'000;
// Beyond this, a clean session gets its copies only as fast as it takes them. A persistent one gets
// them all at once, because its queue must have the rest when the client disconnects.
constexpr std::uint64_t kUnpacedBytes = 256 * 1024;

}  // namespace

// Its numbers differ from those of earlier connections, whose copies may still be queued.
MqttRetainedFetch::MqttRetainedFetch(MqttClient& client, const MqttStoredSession& session)
    : client_(client),
      session_(session),
      timer_(client.services().shard.env().timers().make([this] { ask(); })),
      first_number_(client.wall_ms() << 16),
      last_number_(first_number_),
      request_(client.services().shard.env().rng().next()) {}

void MqttRetainedFetch::add(const PermittedFilter& filter) {
  const std::size_t size = kMqttEntryBytes + filter.text().size();
  fetches_.push_back({filter, ++last_number_, {}, CountedBytes(size)});
  added_bytes_ += size;
  if (fetches_.size() == 1) return ask();
  if (added_bytes_ > kept_bytes_) drop_needless_fetches();
}

// Those that a later one repeats, or whose subscription has ended. The first is in progress.
void MqttRetainedFetch::drop_needless_fetches() {
  std::map<std::string, std::uint64_t> latest;
  for (const Fetch& one : fetches_) latest[one.filter.text()] = one.number;
  const std::uint64_t first = fetches_.front().number;
  std::erase_if(fetches_, [&](const Fetch& one) {
    return one.number != first && (one.number != latest[one.filter.text()] ||
                                   session_.filters().find(one.filter.text()) == nullptr);
  });
  added_bytes_ = kept_bytes_ = 0;
  for (const Fetch& one : fetches_) kept_bytes_ += one.counted.size();
}

void MqttRetainedFetch::ask() {
  const QueueRecordPtr queue = client_.find_queue(cluster::metadata::kRetainedQueue);
  if (queue == nullptr || client_.ending()) fetches_.clear();
  awaits_copies_ = !copies_.idle();
  if (fetches_.empty() || awaits_copies_) return timer_->stop();
  if (client_.session().is_throttled()) return timer_->start(kThrottledRetryMs);
  client_.session().flush();  // what this client has just retained counts
  const Fetch& next = fetches_.front();
  request_retained(client_, client_.address(), request_, next.filter, next.after);
  timer_->start(kFetchRetryMs);
}

void MqttRetainedFetch::do_work() {
  if (awaits_copies_) ask();
}

void MqttRetainedFetch::on_page(const RetainedPage& page) {
  if (page.request != request_ || fetches_.empty()) return;
  ++request_;
  Fetch& fetch = fetches_.front();
  const MqttFilterTable::Entry* const entry = session_.filters().find(fetch.filter.text());
  const MqttOwnQueue queue =
      entry == nullptr ? MqttOwnQueue() : client_.queues().own(entry->options.qos > 0);
  std::vector<queue::MessageRef> copies;
  for (const queue::MessageRef& message : page.messages) {
    if (!queue) break;
    fetched_bytes_ += message->footprint();
    Annotations annotations = Annotations::of(*message);
    annotations.retained_for = fetch.filter.text();
    annotations.fetch = fetch.number;
    annotations.received_at_ms = client_.wall_ms();
    copies.push_back(with_remaining_expiry(*message, annotations, client_.wall_ms()));
  }
  undelivered_ += copies.size();
  const bool paced = !client_.terms().stored && fetched_bytes_ > kUnpacedBytes;
  if (queue && (paced || MqttRetainedCopies::may_drop(*queue.record()))) {
    copies_.start(queue, entry->options.qos > 0, copies);
  } else {
    client_.session().publisher().set_confirming(false);
    for (const queue::MessageRef& copy : copies) client_.queues().enqueue_copy(copy, queue);
  }
  fetch.after = page.next_after;
  if (!queue || fetch.after.empty()) fetches_.pop_front();
  ask();
}

bool MqttRetainedFetch::is_outdated(const MqttView& delivery) {
  const std::uint64_t fetch = delivery.annotations().fetch;
  if (fetch == 0) {
    if (delivery.retain() && overtaken_.size() < kOvertakenMax &&
        overtaken_.insert_or_assign(std::string(delivery.topic()), last_number_).second) {
      overtaken_bytes_.set(overtaken_bytes_.size() + kMqttEntryBytes + delivery.topic().size());
    }
    return false;
  }
  if (fetch <= first_number_) return false;
  if (undelivered_ > 0) {
    --undelivered_;
    if (undelivered_ == 0) client_.resume();
  }
  const auto found = overtaken_.find(delivery.topic());
  return found != overtaken_.end() && fetch <= found->second;
}

}  // namespace ringtail::broker
