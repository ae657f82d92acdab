#include "tests/sim/product/master_watch.h"

#include <algorithm>
#include <set>
#include <utility>

#include "broker/codec/amqp091/field_table.h"
#include "broker/runtime/feature_level.h"

namespace ringtail::sim::product {

MasterWatch::MasterWatch(Scenario& scenario, std::string queue)
    : s_(scenario), queue_(std::move(queue)) {
  s_.fibers.spawn([this] {
    for (;; s_.fibers.pass(50)) update();
  });
}

bool MasterWatch::is_same_since(Ms time) {
  update();
  return since_ <= time;
}

bool MasterWatch::is_healthy_since(Ms time, std::initializer_list<std::uint32_t> nodes) {
  if (!is_same_since(time)) return false;
  std::set<std::uint32_t> involved(nodes);
  involved.insert(std::get<2>(term_));
  return s_.ledger.were_healthy(involved, time);
}

bool MasterWatch::was_followed_since(Ms time, std::uint32_t node) {
  update();
  return replicated_since_ <= time && s_.ledger.stayed_with_majority(node, time) &&
         !s_.was_down(queue_, time) && !s_.may_have_lost_memory(queue_, time);
}

bool MasterWatch::is_attached_since(Ms time, std::uint32_t node) {
  return is_healthy_since(time, {node}) || (!cancels_consumers_ && was_followed_since(time, node));
}

void MasterWatch::update() {
  bool is_replicated = true;
  Term latest;
  std::set<Term> of_leased_nodes;
  for (std::uint32_t number = 1; number <= s_.cluster.size(); ++number) {
    BrokerNode* const node = s_.cluster.node(number);
    for (std::size_t shard = 0; node != nullptr && shard < node->shards(); ++shard) {
      Term term;
      const auto& view = node->shard(shard).view();
      const QueueRecordPtr record = view.queue("/", queue_);
      if (record != nullptr) {
        cancels_consumers_ =
            amqp::find_in_table(runtime::as_bytes(record->arguments), "x-ha-policy").has_value();
        const std::uint32_t home = s_.number_of(record->home);
        term = {record->qid.value, record->latest_epoch(), home, s_.management.starts_of(home)};
      }
      latest = std::max(latest, term);
      if (!s_.cluster.knows_all(number)) continue;
      of_leased_nodes.insert(term);
      if (record == nullptr) continue;
      is_replicated &=
          record->view != nullptr && view.feature_level() >= runtime::kDeliverySafetyLevel;
    }
  }
  const bool was_deleted = std::get<0>(term_) != 0 && std::get<0>(latest) != std::get<0>(term_);
  if (!is_replicated || was_deleted) {
    replicated_since_ = kNever;
  } else if (replicated_since_ == kNever && !of_leased_nodes.empty()) {
    replicated_since_ = s_.now();
  }
  if (std::exchange(term_, latest) != latest) since_ = kNever;
  if (since_ == kNever && of_leased_nodes == std::set{latest}) since_ = s_.now();
}

}  // namespace ringtail::sim::product
