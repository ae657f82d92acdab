#include "tests/sim/product/scenario.h"

#include <fmt/format.h>

#include <utility>

#include "broker/mqtt_cluster/will_record.h"
#include "cluster/control_plane.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::sim::product {

namespace {

std::uint32_t cluster_size(std::uint64_t seed) {
  constexpr std::uint32_t kSizes[] = {3, 1, 3, 5, 3, 3, 1, 3, 2, 3, 5};
  return kSizes[seed % std::size(kSizes)];
}

}  // namespace

bool is_meant_to_be_mirrored(const cluster::metadata::QueueRecord& record) {
  if (record.view != nullptr && record.view->group_size != 0) return record.view->group_size > 1;
  if (record.options.group_size == 1) return false;
  const auto wish = cluster::metadata::wanted_mirrors(record.options, record.policy.get());
  return wish && (wish->mode != cluster::metadata::MirrorMode::kExactly || wish->count > 1);
}

Scenario::Scenario(std::uint64_t seed, const Extras& extras)
    : has_streams(extras.streams),
      has_queue_features(extras.queue_features),
      has_quotas(extras.quotas),
      has_shared_bodies(extras.shared_bodies),
      cluster(seed, cluster_size(seed), 1, false),
      data_nodes(cluster.size() - (extras.witness && cluster.size() > 2 ? 1 : 0)),
      rng_(~seed) {
  cluster.world.set_buggify(chance(0.3));
  // Small files are reused and retired within a run, and are quick to allocate.
  cluster.sizes.journal.file_size = cluster.sizes.journal.file_size_max = 64 * 1024;
  cluster.sizes.write_window_bytes = 1;  // queues take turns
  // Queues page their messages out. A watermark of 0 leaves them no memory at all.
  if (chance(0.2)) cluster.memory_budget = seed % 2 == 0 ? 0 : 4096;
  if (has_streams) {
    cluster.sizes.stream_checkpoint_bytes = between(200, 3000);
    cluster.scrub_interval_s = between(3, 20);
  }
  if (extras.short_of_memory && chance(0.7)) cluster.memory_budget = 4096;
  cluster.configure = [this, extras](std::uint32_t number, runtime::Config& config) {
    config.cluster.witness = number > data_nodes;
    if (extras.short_of_memory) config.paging_ratio = 1e-15;
    if (extras.streams) config.services[5].listeners = {{"", kStreamPort}};
    config.services[0].listeners = {{"", kMqttPort}};
    config.services[1].listeners = {{"", kStompPort}};
  };
  cluster.started = [this](BrokerNode& node) { node_started(node); };
  fibers.spawn([this] { supervise(); });
}

// A real node executes itself again where a simulated one ends with kUnavailable. Its service
// manager restarts one that could not write its Raft log to a full disk.
void Scenario::supervise() {
  for (;; fibers.pass(50)) {
    for (std::uint32_t number = 1; number <= cluster.size(); ++number) {
      if (cluster.knows_all(number)) find_unseen_deletions(cluster.node(number)->shard(0).view());
      const BrokerNode* const node = cluster.node(number);
      if (node == nullptr || cluster.frozen(number) || cluster.stopping(number)) continue;
      const runtime::Status& why = node->lost().ok() ? node->failed() : node->lost();
      if (why.code() != runtime::Code::kUnavailable && why.code() != runtime::Code::kNoSpace)
        continue;
      ledger.note("node restarts itself", fmt::format("node {}: {}", number, why.text()));
      ledger.disturb({number}) = now();
      cluster.kill(number);
      cluster.start(number);
    }
  }
}

// The nodes refer to this observer.
Scenario::~Scenario() {
  for (const std::uint32_t number : all_nodes()) cluster.kill(number);
}

void Scenario::node_started(BrokerNode& node) {
  for (const std::uint32_t number : all_nodes()) {
    if (cluster.node(number) != &node) continue;
    numbers_[node.id()] = number;
    replicas_.node_started(number);
    management.node_started(number);
  }
  // This stands for an operator who watches every node's list of queues. It changes nothing.
  auto& replica = const_cast<cluster::metadata::Store&>(node.shard(0).view());
  node.run_on_shard(0, [&] { replica.add_observer(*this); });
}

// A deletion that is logged just before all nodes crash shows only as a gap in the next list.
void Scenario::find_unseen_deletions(const cluster::metadata::View& view) {
  for (const auto& [qid, record] : listed_) {
    const QueueRecordPtr current = view.queue("/", record->name);
    if (qid < view.next_qid() && (current == nullptr || current->qid != qid))
      queue_removed(*record);
  }
}

// Every node reports each change, and reports it again after a restart.
void Scenario::note_placement(const cluster::metadata::QueueRecord& record) {
  const auto& view = record.view;
  const std::uint64_t order = view == nullptr ? 2 * record.last_revision + 1 : 2 * view->revision;
  if (order <= placements_[record.qid]) return;
  placements_[record.qid] = order;
  QueueHistory* const queue = ledger.find_queue(record.name);
  if (view == nullptr) {
    if (queue != nullptr && record.last_epoch != 0 && !ledger.were_healthy(all_nodes(), now()))
      queue->mirrors_removed.push_back(now());
    ledger.note("view", fmt::format("{} unmirrored: n{}", record.name, number_of(record.home)));
    return replicas_.placed(record.name, {number_of(record.home)}, 0);
  }
  std::set<std::uint32_t> in_sync;
  for (const cluster::metadata::QueueMember& one : view->members) {
    if (!one.in_sync) continue;
    in_sync.insert(number_of(one.node));
    if (queue != nullptr && !view->led() &&
        replicas_.is_out_of_sync(record.name, number_of(one.node)))
      queue->former_replicas_returned.push_back(now());
  }
  const std::size_t needed = view->quorum == 0 ? in_sync.size() : view->quorum;
  const std::size_t slack = in_sync.size() - std::min(in_sync.size(), needed);
  replicas_.placed(record.name, std::move(in_sync), slack);
}

// The policy must allow the loss, and the queue must report it.
void Scenario::accept_unsynchronised_promotion(const cluster::metadata::QueueRecord& record) {
  const std::uint64_t epoch = record.view->loss.epoch();
  if (std::exchange(lossy_epochs_[record.qid], epoch) >= epoch) return;
  const auto wish = cluster::metadata::wanted_mirrors(record.options, record.policy.get());
  if (!wish || !wish->promote_unsynced_on_failure) return;
  ledger.note("unsynchronised mirror promoted", record.name);
  accept_loss(record.name);
}

void Scenario::accept_loss(const std::string& name) {
  ledger.note("loss accepted", name);
  for (QueueHistory& queue : ledger.queues()) {
    if (name == queue.name) {
      queue.waivers.push_back({now()});
      queue.rewound = now();
    } else if (name == broker::kWillsQueue && queue.receives_wills) {
      queue.waivers.push_back({now(), &Message::is_will});
    } else if (!queue.mqtt_publisher.empty() &&
               name.starts_with(cluster::metadata::kMqttLogPrefix) &&
               name.ends_with(queue.mqtt_publisher)) {
      queue.waivers.push_back({now(), &Message::staged});
    }
  }
}

void Scenario::discard_deleted_queues() {
  for (QueueHistory& queue : ledger.queues()) {
    if (!queue.restored_after_deletion || queue.deletions.empty()) continue;
    queue.waivers.push_back({queue.deletions.back().time});
  }
}

void Scenario::queue_added(const QueueRecordPtr& record) {
  if (!record->exclusive()) note_placement(*record);
  if (ledger.find_queue(record->name) != nullptr) listed_.try_emplace(record->qid, record);
}

void Scenario::queue_changed(const QueueRecordPtr& record) {
  if (!record->exclusive()) note_placement(*record);
  if (record->view == nullptr || record->view->revision <= revisions_[record->qid]) return;
  revisions_[record->qid] = record->view->revision;
  accept_unsynchronised_promotion(*record);
  // Other nodes may learn of a new master a little later.
  Ms& until = down_until_[record->name];
  const bool down = record->view->vacant() || record->view->elects;
  until = down ? kNever : until == kNever ? now() + 2000 : until;
  std::string text = fmt::format("{} epoch {}:", record->name, record->epoch());
  for (const cluster::metadata::QueueMember& one : record->view->members) {
    text += fmt::format(" n{}.{}#{}{}{}", number_of(one.node), one.life, one.joined,
                        one.in_sync ? "" : "(joining)", one.ended ? "(ended)" : "");
  }
  for (const cluster::metadata::FormerReplica& one : record->view->former) {
    text += fmt::format(" former n{}#{}(fault {})", number_of(one.node), one.joined,
                        static_cast<int>(one.fault));
  }
  ledger.note("view", text);
}

void Scenario::queue_removed(const cluster::metadata::QueueRecord& record) {
  QueueHistory* const queue = ledger.find_queue(record.name);
  if (queue == nullptr || !deleted_.insert(record.qid).second) return;
  const std::uint32_t home = number_of(record.home);
  ledger.deleted(*queue, home, is_meant_to_be_mirrored(record));
  // A starting node does not keep the messages of a queue that it is still reading.
  if (queue->restored_after_deletion && cluster.node(home) != nullptr &&
      !cluster.node(home)->has_started()) {
    queue->waivers.push_back({now()});
  }
  // Until it learns of the deletion, a node that is cut off serves the queues that no other node
  // can take over: unmirrored ones, and those that are down because it has the only in-sync
  // replica.
  const auto is_cut_off = [this, home] {
    return cluster.node(home) != nullptr && !holds_lease(home);
  };
  const auto could_take_over = [&record](const auto& one) {
    return one.in_sync && one.node != record.home;
  };
  const bool needs_lease =
      record.view != nullptr &&
      (record.view->quorum > 1 || std::ranges::any_of(record.view->members, could_take_over));
  if (!is_cut_off() || needs_lease || queue->restored_after_deletion) return;
  Waiver& waiver = queue->waivers.emplace_back();
  waiver.concerns = [queue, id = record.qid.value](const Message& message) {
    return !message.goes_straight_to(*queue) || message.queue_id <= id;
  };
  fibers.spawn([this, is_cut_off, &waiver] {
    fibers.wait([&is_cut_off] { return !is_cut_off(); }, kNever);
    waiver.until = now();
  });
}

Endpoint Scenario::endpoint() {
  if (phase == Phase::kDraining || chance(0.25)) return patient_endpoint(any_data_node());
  return {fibers, cluster.client_host(1), any_data_node()};
}

Message& Scenario::new_message(QueueHistory& queue, const Endpoint& endpoint, std::size_t size) {
  Message& message = ledger.sent(queue, size);
  if (BrokerNode* const node = cluster.node(endpoint.node)) {
    const QueueRecordPtr record = node->shard(0).view().queue("/", queue.name);
    if (record != nullptr) message.queue_id = record->qid.value;
  }
  return message;
}

bool Scenario::attempt(const std::function<void()>& action) {
  try {
    action();
    return true;
  } catch (const ClientError&) {
    return false;
  }
}

void Scenario::repeat(Ms least, Ms most, std::function<void()> action) {
  fibers.spawn([this, least, most, action = std::move(action)] {
    while (phase != Phase::kDraining) {
      pause(least, most);
      if (is_active()) attempt(action);
    }
  });
}

void Scenario::repeat_to_the_end(Ms least, Ms most, std::function<void()> action) {
  fibers.spawn([this, least, most, action = std::move(action)] {
    for (;;) {
      pause(least, most);
      if (is_active() || phase == Phase::kDraining) attempt(action);
    }
  });
}

broker::http::Response Scenario::request(const std::string& method, const std::string& target,
                                         const broker::Json& body) {
  std::uint32_t number = any_node();
  for (int tries = 0; tries < 8 && !cluster.serves(number); ++tries) number = any_node();
  broker::http::Response response = management.request(number, method, target, body);
  ledger.note("request", fmt::format("{} {} {} to node {}: {} {:.300}", method, target, body.dump(),
                                     number, response.status, response.body));
  return response;
}

std::vector<QueueRecordPtr> Scenario::list_queues() {
  std::vector<QueueRecordPtr> queues;
  for (std::uint32_t number = 1; number <= cluster.size() && queues.empty(); ++number) {
    if (!cluster.knows_all(number)) continue;
    cluster.node(number)->shard(0).view().for_each_queue(
        [&queues](const QueueRecordPtr& record) { queues.push_back(record); });
  }
  return queues;
}

QueueRecordPtr Scenario::find_queue(const std::string& name) {
  for (std::uint32_t number = 1; number <= cluster.size(); ++number) {
    if (cluster.knows_all(number)) return cluster.node(number)->shard(0).view().queue("/", name);
  }
  return nullptr;
}

bool Scenario::may_have_lost_memory(const std::string& queue, Ms since) {
  std::set<std::uint32_t> running = all_nodes();
  std::erase_if(running, [this](std::uint32_t node) {
    return cluster.node(node) == nullptr || cluster.stopping(node);
  });
  return replicas_.may_have_lost_memory(queue, since, running);
}

bool Scenario::was_down(const std::string& queue, Ms since) const {
  const auto found = down_until_.find(queue);
  return found != down_until_.end() && found->second > since;
}

bool Scenario::holds_lease(std::uint32_t number) {
  return cluster.node(number) != nullptr && cluster.node(number)->control().holds_lease();
}

std::uint32_t Scenario::number_of(runtime::NodeId id) const { return numbers_.at(id); }

std::set<std::uint32_t> Scenario::all_nodes() const {
  std::set<std::uint32_t> numbers;
  for (std::uint32_t number = 1; number <= cluster.size(); ++number) numbers.insert(number);
  return numbers;
}

void Scenario::stop_gracefully(std::uint32_t number) {
  if (cluster.serves(number)) {
    BrokerNode& node = *cluster.node(number);
    const auto handed_over = std::make_shared<bool>(false);
    node.run_on_shard(0, [&] { node.shard(0).hand_over([handed_over] { *handed_over = true; }); });
    fibers.wait([&] { return *handed_over; }, 5000);
  }
  if (cluster.serves(number)) {
    cluster.stop(number);
    fibers.wait([&] { return cluster.node(number)->stopped(); }, 20'000);
  }
  cluster.kill(number);
}

bool Scenario::await_whole_cluster(Ms limit) {
  for (const Ms deadline = now() + limit; !cluster.is_one(); fibers.pass(250)) {
    if (now() >= deadline) return false;
  }
  return true;
}

}  // namespace ringtail::sim::product
