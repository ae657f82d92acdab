// Moves the messages: starts a shovel for each queue that has some, and tracks the counts in both
// brokers. Every step can be repeated after a failure, or by a later run.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/runtime/status.h"
#include "tools/ctl/api.h"
#include "tools/ctl/migrate/management.h"
#include "tools/ctl/migrate/plan.h"
#include "tools/ctl/migrate/saved_state.h"
#include "tools/ctl/migrate/settings.h"
#include "tools/ctl/migrate/source.h"

namespace ringtail::ctl::migrate {

// One queue, as of the last survey.
struct QueueMove {
  bool quorum = false;
  // None: the queue is unavailable in that broker. Unacknowledged messages are included.
  std::optional<std::uint64_t> at_source;
  std::optional<std::uint64_t> at_destination;
  std::uint64_t unacknowledged = 0;  // at the source
  std::uint64_t in_flight = 0;
  Json destination_row;  // null: the destination has no such queue

  // It waits for the source's consumers to leave. Once false, it stays false.
  bool held = false;
  bool was_held = false;
  bool has_shovel = false;
  bool shovel_ran = false;       // a shovel of this run has been seen consuming
  std::size_t shovel_age = 0;    // in surveys
  std::size_t stalled_for = 0;   // surveys since a message last moved
  std::size_t unlisted_for = 0;  // surveys since the destination last listed the shovel
  std::string shovel_problem;
  std::string setup_problem;

  // The counts of a quorum queue lag, so only a consumer can tell that it is empty.
  bool has_work() const { return at_source != 0 || (quorum && !shovel_ran && !held); }
  bool is_done() const { return !has_work() && in_flight == 0; }
  // Why messages that remain do not move; empty if nothing is known to stop them.
  std::string obstacle() const;
};

class Mover {
 public:
  Mover(const Settings& settings, Source& source, std::vector<AmqpEndpoint> endpoints,
        Api& destination, SavedState& state)
      : settings_(settings),
        source_(source),
        endpoints_(std::move(endpoints)),
        destination_(destination),
        state_(state) {}

  // Adds the plan's queues, and those of the saved state.
  void track(const Plan& plan, const std::set<Name>& consumed);
  // Takes over the shovels of an earlier run, and redefines those whose settings have changed.
  runtime::Status adopt_shovels();

  // Read the counts. After a failure those of that broker are unknown. While a backlog is moving,
  // the source's may be estimates.
  runtime::Status survey_destination();
  runtime::Status survey_source();
  // Starts the shovels that are needed, and makes room for them under --concurrency.
  runtime::Status adjust_shovels();
  runtime::Status remove_shovels();

  const std::map<Name, QueueMove>& queues() const { return queues_; }
  // Messages that the source's exchanges still delay.
  const std::map<Name, std::uint64_t>& delayed() const { return delayed_; }
  // The last survey found a queue that no plan has seen.
  bool source_has_new_queues() const { return new_queues_; }
  // Shovels that the destination still lists, including those that are shutting down.
  std::size_t listed_shovels() const { return listed_shovels_; }

 private:
  // Shovels that are still working on the messages that they found.
  std::size_t moving_backlogs() const;
  runtime::Status read_destination();
  runtime::Status read_source();
  runtime::Status release_held_queues();
  void observe_shovel(const Name& name, const Json& row);
  runtime::Status stop_shovel(const Name& name);
  runtime::Status choose_starters(std::set<Name>& starters);
  runtime::Status protect_queues(std::set<Name>& starters);
  void open_ledger(const Name& name);

  const Settings& settings_;
  Source& source_;
  const std::vector<AmqpEndpoint> endpoints_;
  Api& destination_;
  SavedState& state_;
  std::map<Name, QueueMove> queues_;
  std::map<Name, std::uint64_t> delayed_;
  std::set<Name> known_at_source_;
  Name last_started_;
  std::size_t listed_shovels_ = 0;
  std::size_t estimates_ = 0;  // surveys since the source last counted
  bool new_queues_ = false;
};

}  // namespace ringtail::ctl::migrate
