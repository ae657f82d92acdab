#include "tests/sim/product/master_watch.h"

#include <algorithm>
#include <set>
#include <utility>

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

void MasterWatch::update() {
  Term latest;
  std::set<Term> of_leased_nodes;
  for (std::uint32_t number = 1; number <= s_.cluster.size(); ++number) {
    BrokerNode* const node = s_.cluster.node(number);
    for (std::size_t shard = 0; node != nullptr && shard < node->shards(); ++shard) {
      Term term;
      if (const QueueRecordPtr record = node->shard(shard).view().queue("/", queue_)) {
        const std::uint32_t home = s_.number_of(record->home);
        term = {record->qid.value, record->latest_epoch(), home, s_.management.starts_of(home)};
      }
      latest = std::max(latest, term);
      if (s_.cluster.knows_all(number)) of_leased_nodes.insert(term);
    }
  }
  if (std::exchange(term_, latest) != latest) since_ = kNever;
  if (since_ == kNever && of_leased_nodes == std::set{latest}) since_ = s_.now();
}

}  // namespace ringtail::sim::product
