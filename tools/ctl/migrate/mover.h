// Moves the messages: starts a shovel for each queue that has some, and tracks the counts in both
// brokers. Every step can be repeated after a failure, or by a later run.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/runtime/status.h"
#include "tools/ctl/api.h"
#include "tools/ctl/migrate/connection_budget.h"
#include "tools/ctl/migrate/management.h"
#include "tools/ctl/migrate/plan.h"
#include "tools/ctl/migrate/queue_move.h"
#include "tools/ctl/migrate/remote.h"
#include "tools/ctl/migrate/saved_state.h"
#include "tools/ctl/migrate/settings.h"

namespace ringtail::ctl::migrate {

class Mover {
 public:
  Mover(const Settings& settings, const Brokers& brokers, std::vector<AmqpEndpoint> endpoints,
        SavedState& state)
      : settings_(settings), brokers_(brokers), endpoints_(std::move(endpoints)), state_(state) {}

  // Adds the plan's queues, and those of the saved state.
  void track(const Plan& plan, const Snapshot& snapshot);
  // Takes over the shovels of an earlier run. Those that have stopped at a message try again.
  runtime::Status adopt_shovels();

  // Read the counts. After a failure those of that broker are unknown. While a backlog is moving,
  // the source's may be estimates.
  runtime::Status survey_destination();
  runtime::Status survey_source();
  // Starts the shovels that are needed, and makes room for them among the connections.
  runtime::Status adjust_shovels();
  // Removes all but those that QueueMove::must_keep_shovel() names.
  runtime::Status remove_shovels();

  const std::map<Name, QueueMove>& queues() const { return queues_; }
  // Messages that the source's exchanges still delay.
  const std::map<Name, std::uint64_t>& delayed() const { return delayed_; }
  // The last survey found a queue that no plan has seen.
  bool source_has_new_queues() const { return new_queues_; }
  // Shovels that have been removed, and are still shutting down.
  std::size_t closing_shovels() const { return closing_shovels_; }

 private:
  // Shovels that are still working on the messages that they found.
  std::size_t moving_backlogs() const;
  // `surveying`: the ages of the shovels advance.
  runtime::Status read_shovels(bool surveying);
  void observe_shovel(const Name& name, const Json& row, bool surveying);
  runtime::Status read_destination();
  runtime::Status read_source();
  runtime::Status read_alarms();
  runtime::Status release_held_queues();
  runtime::Status hold_consumed_queues(std::set<Name>& starters);
  runtime::Status start_shovel(const Name& name);
  runtime::Status stop_shovel(const Name& name);
  // The queues that could use a shovel now, those that have waited longest first.
  std::vector<Name> waiting_queues();
  runtime::Status retire_shovels(Slots& slots);
  runtime::Status make_room(const std::string& vhost, Slots& slots);
  runtime::Status choose_starters(std::set<Name>& starters);
  void explain_waiting(const std::vector<Name>& waiting);
  runtime::Status protect_queues(std::set<Name>& starters);
  void open_ledger(const Name& name);

  const Settings& settings_;
  const Brokers brokers_;
  const std::vector<AmqpEndpoint> endpoints_;
  SavedState& state_;
  std::map<Name, QueueMove> queues_;
  std::map<Name, std::uint64_t> delayed_;
  std::set<Name> known_at_source_;
  ConnectionBudget budget_;
  std::size_t budget_age_ = 0;  // in surveys
  bool alarm_ = false;          // in the destination
  bool destination_has_statistics_ = true;
  std::uint64_t turns_ = 0;
  std::size_t closing_shovels_ = 0;
  std::size_t estimates_ = 0;  // surveys since the source last counted
  bool new_queues_ = false;
};

}  // namespace ringtail::ctl::migrate
