#include "cluster/metadata/views/sliced_command.h"

#include <variant>

#include "broker/runtime/check.h"
#include "cluster/metadata/placement/link_owners.h"
#include "cluster/metadata/store_state.h"

namespace ringtail::cluster::metadata {

SlicedCommand::SlicedCommand(Store& store, const Command& command, SharedRecords* shared)
    : state_(*store.state_), affects_links_(affects_link_owners(command)) {
  RT_CHECK(!state_.applying, "the store was changed in the middle of a command");
  const auto apply_known = [&]<typename Kind>(const Kind& known) -> CommandResult {
    if constexpr (CompoundCommand<Kind>) {
      const Outcome outcome = check_compound(store, command);
      if (outcome == Outcome::kDone) {
        for (const Command& part : parts_of(command)) store.apply(part, shared);
      }
      state_.shared_records = shared;
      state_.applying = true;
      return {outcome, nullptr, nullptr};
    } else {
      state_.applying = true;
      return state_.apply(known);
    }
  };
  state_.shared_records = shared;
  state_.view_changes = 0;
  result_ = std::visit(apply_known, command);
}

bool SlicedCommand::advance(std::size_t queues) {
  if (!is_sliced_ && state_.last_pass.queues.size() > queues) {
    is_sliced_ = true;
    state_.view_changes = kManyViewChanges;
    for (Observer* observer : state_.observers) observer->sliced_change_began();
  }
  if (!state_.last_pass.advance(queues)) return false;
  state_.last_pass = {};
  state_.start_moves();
  if (affects_links_) state_.assign_links();
  if (is_sliced_) {
    for (Observer* observer : state_.observers) observer->sliced_change_ended();
  }
  state_.shared_records = nullptr;
  state_.applying = false;
  return true;
}

}  // namespace ringtail::cluster::metadata
