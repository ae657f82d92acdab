#include "queue/classic/master_port.h"

#include <algorithm>
#include <array>
#include <utility>

#include "broker/runtime/check.h"

namespace ringtail::queue {

store::JournalPosition MasterPort::take_published() {
  store::QueueStore* const files = store();
  if (files == nullptr) return 0;
  files->end_publish();
  const store::JournalPosition position = files->take_published();
  if (position != 0) files->await();
  return position;
}

void MasterPort::resume() {
  queue_.core.events.resume();
  queue_.core.ask_turn();
}

void MasterPort::store_run(const OutboxRun& run) {
  if (!queue_.core.keeps) return;
  store::QueueStore& files = queue_.backing.make_store();
  files.journal().outbox(run);
  files.published_again();
}

void MasterPort::release_run(std::uint64_t first, bool is_replicated) {
  if (is_replicated) return queue_.dead_letters.run_is_safe(first);
  queue_.dead_letters.run_is_written(first);
}

bool MasterPort::has_older(std::uint64_t number) const {
  const auto is_older = [number](const store::CountedMessage& one) {
    return number == 0 || store::number_of(one.position) < number;
  };
  bool parked = false;
  queue_.visit_parked(0, [&](const Entry& entry, Terms) {
    parked = parked || is_older({entry.position(), {}});
    return false;
  });
  return parked || has_older_ready(queue_.core.state, store(), number) ||
         std::ranges::any_of(queue_.busy_messages(), is_older);
}

std::unique_ptr<store::BacklogReader> MasterPort::read_backlog(std::uint64_t above,
                                                               std::function<void()> moved) const {
  RT_CHECK(store() != nullptr, "a backlog without a store");
  return std::make_unique<store::BacklogReader>(*store(), queue_.core.state.lanes(), above,
                                                std::move(moved));
}

std::uint64_t MasterPort::visit_portion(
    const Portion& portion, const std::function<void(const Entry&, Terms)>& visit) const {
  std::uint64_t up_to = std::min(queue_.core.last_number(), portion.up_to);
  std::array<std::size_t, 256> of_lane{};
  std::vector<std::pair<Entry, Terms>> found;
  queue_.visit_above(portion.above, [&](const Entry& entry, Terms terms, Whereabouts where) {
    if (store::number_of(entry.position()) > up_to) return false;
    found.emplace_back(Entry(entry.message(), entry.position()), terms);
    if (where != Whereabouts::kWaiting) return true;
    std::size_t& weight = of_lane[store::lane_of(entry.position())];
    weight += portion.weight_of(entry);
    if (weight < portion.weight) return true;
    up_to = std::min(up_to, store::number_of(entry.position()));
    return false;
  });
  std::sort(found.begin(), found.end(), [](const auto& left, const auto& right) {
    return store::number_of(left.first.position()) < store::number_of(right.first.position());
  });
  for (const auto& [entry, terms] : found) {
    if (store::number_of(entry.position()) <= up_to) visit(entry, terms);
  }
  return up_to;
}

}  // namespace ringtail::queue
