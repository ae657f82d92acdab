// The parts of a classic queue. Each owns its state, and calls only those above it in this list.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "queue/classic/admission.h"
#include "queue/classic/dead_letter_source.h"
#include "queue/classic/dispatcher.h"
#include "queue/classic/features/large_read_gate.h"
#include "queue/classic/features/unacked_budget.h"
#include "queue/classic/head_dropper.h"
#include "queue/classic/queue_backing.h"
#include "queue/classic/queue_core.h"
#include "queue/classic/queue_meter.h"

namespace ringtail::queue {

struct QueueParts {
  QueueParts(const QueueServices& services, QueueRecordPtr record, MasterRing* ring,
             runtime::TurnTask& turn, QueueEvents& events, store::StoreOwner& owner)
      : core(services, std::move(record), ring, turn, events), backing(core, owner) {}

  // The messages in memory that are not ready: unacknowledged, or on their way to other queues.
  void visit_busy(const std::function<void(const Entry&, Terms)>& visit) const {
    dispatcher.unacked().for_each(visit);
    dead_letters.visit(visit);
  }
  // Those with a number above `above`, of each lane in order until `visit` returns false.
  void visit_parked(std::uint64_t above, const QueueState::VisitReady& visit) const {
    for (std::size_t lane = 0; core.parked != nullptr && lane < core.state.lanes(); ++lane) {
      core.parked->visit_behind(store::position_at(static_cast<std::uint8_t>(lane), above), visit);
    }
  }
  // All messages in memory with a number above `above`, as StoreOwner describes it.
  void visit_above(std::uint64_t above, const QueueState::Visit& visit) const {
    // In its lane, a parked message lies before all that were never taken.
    visit_parked(above, [&visit](const Entry& entry, Terms terms) {
      return visit(entry, terms, Whereabouts::kWaiting);
    });
    core.state.visit_above(above, visit);
    visit_busy([&](const Entry& entry, Terms terms) {
      if (store::number_of(entry.position()) > above) visit(entry, terms, Whereabouts::kHandedOut);
    });
  }
  // All messages that are not ready, with the dead letters that are paged out.
  std::vector<store::CountedMessage> busy_messages() const {
    std::vector<store::CountedMessage> all;
    visit_busy([&all](const Entry& entry, Terms terms) {
      all.push_back({entry.position(), store::facts_of(*entry.message(), terms)});
    });
    dead_letters.visit_paged([&all](const store::CountedMessage& one) { all.push_back(one); });
    return all;
  }
  // Removes the ready messages. Their rows and files are the caller's to remove.
  void discard_ready() {
    EntryFifo parked;
    while (core.parked != nullptr && !core.parked->empty()) {
      parked.push(core.parked->take_first().entry);
    }
    core.services.discard.add(std::move(parked));
    for (EntryFifo& entries : core.state.take_all()) core.services.discard.add(std::move(entries));
  }
  // A restart or a promotion has brought the side tables.
  void tables_replaced() {
    dispatcher.tables_replaced();
    admission.tables_replaced();
  }

  QueueCore core;
  QueueBacking backing;
  DeadLetterSource dead_letters{core, backing};
  HeadDropper dropper{core, dead_letters};
  Dispatcher dispatcher{core, backing, dead_letters, dropper};
  UnackedBudget unacked_budget{core, dispatcher};
  LargeReadGate large_reads{core};
  Admission admission{core, backing, dead_letters, dispatcher.consumers()};
  QueueMeter meter{core, backing, dead_letters, dispatcher, admission};
};

}  // namespace ringtail::queue
