#include "queue/mirror/handover.h"

#include <algorithm>
#include <utility>

#include "queue/common/return_counts.h"

namespace ringtail::queue {

namespace {

void count_on_disk(Contents::OnDisk& on_disk, Position position) {
  ++on_disk.count;
  ++on_disk.lanes[store::lane_of(position)];
}

// Counts the ready messages that are paged out, with the sizes of all ready ones.
Contents::OnDisk paged_messages(const QueueParts& queue) {
  const QueueState& state = queue.core.state;
  Contents::OnDisk on_disk;
  on_disk.up_to = queue.backing.written();
  on_disk.bytes = queue.core.ready_bytes();
  on_disk.expiring = state.ready_expiring();
  if (queue.core.parked != nullptr) on_disk.expiring += queue.core.parked->expiring();
  for (std::size_t at = 0; at < state.lanes(); ++at) {
    const auto lane = static_cast<std::uint8_t>(at);
    on_disk.lanes[lane] = state.paged(lane);
    on_disk.count += state.paged(lane);
  }
  return on_disk;
}

// A message that is also in a segment leaves memory.
void move_memory(const QueueParts& queue, Contents& contents, Contents::OnDisk& on_disk) {
  std::vector<KeptMessage> all;
  queue.visit_above(0, [&](const Entry& entry, Terms terms, Whereabouts where) {
    const std::uint64_t size = entry.message()->body_size();
    if (where == Whereabouts::kHandedOut) {
      on_disk.bytes += size;
      if (terms.expires()) ++on_disk.expiring;
    }
    if (store::number_of(entry.position()) <= on_disk.up_to) {
      count_on_disk(on_disk, entry.position());
    } else {
      on_disk.bytes -= size;
      if (terms.expires()) --on_disk.expiring;
      all.push_back({entry.message(), entry.position(),
                     without_stored_count(contents.tables(), entry.position(), terms)});
    }
    return true;
  });
  std::sort(all.begin(), all.end(), [](const KeptMessage& left, const KeptMessage& right) {
    return store::number_of(left.position) < store::number_of(right.position);
  });
  for (KeptMessage& one : all) contents.insert(std::move(one));
}

Contents::Purge uncommitted_purge(const QueueParts& queue, std::uint64_t up_to) {
  Contents::Purge purge{up_to, {}};
  const auto spare = [&purge](const store::CountedMessage& one) {
    const std::uint64_t number = store::number_of(one.position);
    if (number <= purge.up_to) purge.kept[number] = one;
    return number <= purge.up_to;
  };
  queue.visit_above(0, [&spare](const Entry& entry, Terms terms, Whereabouts) {
    return spare({entry.position(), store::facts_of(*entry.message(), terms)});
  });
  queue.dead_letters.visit_paged(spare);
  return purge;
}

}  // namespace

void move_to_master(Contents& contents, QueueProcess& process, std::uint64_t delivered,
                    const std::vector<OutboxRun>& runs) {
  QueueParts& queue = process.parts();
  QueueState& state = queue.core.state;
  queue.core.tables = std::exchange(contents.tables(), {});
  queue.core.tables.truncate(contents.next());
  state.restore_next(contents.next());
  queue.dead_letters.restore(runs);
  queue.dispatcher.flags().set_delivered_before(delivered);
  Contents::OnDisk on_disk = contents.on_disk();
  std::erase_if(on_disk.lanes, [](const auto& lane) { return lane.second == 0; });
  for (const auto& [lane, count] : on_disk.lanes) {
    state.restore_paged(lane, count, std::exchange(on_disk.bytes, 0),
                        std::exchange(on_disk.expiring, 0));
  }
  std::vector<KeptMessage> dead;
  contents.drain([&](KeptMessage& one) {
    if (queue.dead_letters.has(one.position)) return dead.push_back(std::move(one));
    const bool redelivered = store::number_of(one.position) <= delivered;
    state.restore(std::move(one.message), one.position, one.terms, redelivered);
  });
  if (state.ready_expiring() > 0) queue.core.make_rules();
  if (std::unique_ptr<store::QueueStore> files = contents.take_store()) {
    queue.backing.adopt(std::move(files));
    store::QueueStore& adopted = *queue.backing.store();
    adopted.delivered_elsewhere(delivered, state.lanes());
    for (const auto& [lane, count] : on_disk.lanes)
      adopted.loader().paged_from(store::position_at(lane, 1));
  }
  for (const KeptMessage& one : dead)
    queue.dead_letters.resume(one.message, one.position, one.terms);
  queue.dead_letters.end_restore(on_disk.up_to);
  queue.tables_replaced();
}

bool move_to_mirror(QueueProcess& process, Contents& contents, std::uint64_t purged_up_to) {
  QueueParts& queue = process.parts();
  queue.dead_letters.end(false);
  process.stop_reading();
  const bool readable = !queue.backing.is_unreadable();
  Contents::OnDisk on_disk = paged_messages(queue);
  contents.tables() = std::exchange(queue.core.tables, {});
  move_memory(queue, contents, on_disk);
  queue.dead_letters.visit_paged([&on_disk](const store::CountedMessage& one) {
    count_on_disk(on_disk, one.position);
    on_disk.bytes += one.facts.body_size;
    if (one.facts.expires) ++on_disk.expiring;
  });
  contents.set_purged(uncommitted_purge(queue, purged_up_to));
  contents.set_next(queue.core.state.next_number());
  contents.set_store(queue.backing.release(), std::move(on_disk), queue.core.last_number());
  return readable;
}

}  // namespace ringtail::queue
