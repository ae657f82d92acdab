// The parts of a classic queue. Each owns its state, and calls only those above it in this list.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "queue/classic/admission.h"
#include "queue/classic/dead_letter_source.h"
#include "queue/classic/dispatcher.h"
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
  // All messages in memory with a number above `above`, as StoreOwner describes it.
  void visit_above(std::uint64_t above, const QueueState::Visit& visit) const {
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

  QueueCore core;
  QueueBacking backing;
  DeadLetterSource dead_letters{core, backing};
  HeadDropper dropper{core, dead_letters};
  Dispatcher dispatcher{core, backing, dead_letters, dropper};
  Admission admission{core, backing, dead_letters, dispatcher.consumers()};
  QueueMeter meter{core, backing, dead_letters, dispatcher};
};

}  // namespace ringtail::queue
