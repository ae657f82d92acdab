#include "tests/sim/product/shared_bodies.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "queue/store/directory_name.h"
#include "tests/sim/body_files.h"

namespace ringtail::sim::product {

namespace {

constexpr std::size_t kFanOutMessagesMax = 300;

// A CC header routes the publish to the other queues.
void publish_to_several(Scenario& s, Amqp091Client& client, const Endpoint& endpoint,
                        const std::vector<Queue*>& queues) {
  const std::size_t size = s.between(4100, 14'000);
  std::vector<Message*> copies;
  amqp::FieldArray other_keys;
  for (Queue* queue : queues) {
    copies.push_back(&s.new_message(queue->history, endpoint, size));
    if (queue == queues.front()) continue;
    copies.back()->original = copies.front();
    other_keys.add(queue->key);
  }
  amqp::BasicProperties properties;
  properties.headers = amqp::FieldTable().set("CC", std::move(other_keys));
  if (!client.publish("amq.topic", queues.front()->key, copies.front()->body(), properties)) return;
  for (Message* message : copies) s.ledger.confirmed(*message);
}

bool has_body_files(Scenario& s, const Queue& queue) {
  const std::string directory =
      "/data/queues/" + queue::store::directory_name("/", queue.key).value();
  return std::ranges::any_of(s.all_nodes(), [&](std::uint32_t node) {
    return !body_files(s.cluster.host(node).drive(), directory).empty();
  });
}

// Only copying bodies out replaces a segment whose messages all stay in the queue.
void watch_slow_queue(Scenario& s, const Queue& queue) {
  const std::string directory =
      "/data/queues/" + queue::store::directory_name("/", queue.key).value() + "/";
  for (const std::uint32_t node : s.all_nodes()) {
    s.repeat(200, 200, [&s, node, directory, before = std::vector<std::string>()]() mutable {
      const runtime::SimDrive& drive = s.cluster.host(node).drive();
      const auto is_gone = [&drive](const std::string& path) { return !drive.content(path).ok(); };
      if (!before.empty() && is_gone(before.front()) && !is_gone(directory + "index") &&
          s.ledger.were_healthy({node}, s.now() - 200)) {
        s.ledger.note("sparse body file reclaimed", before.front());
      }
      before = body_files(drive, directory);
      if (!before.empty()) s.ledger.note("body file seen");
    });
  }
}

}  // namespace

void share_small_files(Scenario& s) {
  queue::store::StoreOptions& sizes = s.cluster.sizes;
  sizes.link_bytes = s.between(1, 10'000);
  sizes.light_bytes = s.between(0, 8000);
  sizes.journal.user_bytes = 0;
  if (s.chance(0.2)) s.cluster.host(s.any_data_node()).drive().options().has_links = false;
}

void add_fan_out(Workload& w) {
  Scenario& s = w.scenario;
  std::vector<Queue*> queues;
  for (std::uint64_t left = s.between(2, 4); left > 0; --left) {
    queues.push_back(&w.add_queue("fanned"));
  }
  queues.back()->consumer_count = 0;
  for (Queue* queue : queues) {
    if (queue != queues.back()) queue->consumer_count = 1;
    w.add_goal(queue->key + " keeps a body file",
               [&s, queue] { return !has_body_files(s, *queue); });
  }
  watch_slow_queue(s, *queues.back());
  s.repeat(10, 400, [&s, queues] {
    const Endpoint endpoint = s.endpoint();
    Amqp091Client client(endpoint);
    for (std::uint64_t left = s.between(1, 30); left > 0 && s.is_active(); --left) {
      if (queues.front()->history.messages.size() >= kFanOutMessagesMax) return;
      publish_to_several(s, client, endpoint,
                         {queues.begin(), queues.end() - (s.chance(0.2) ? 0 : 1)});
      s.pause(0, 60);
    }
  });
}

}  // namespace ringtail::sim::product
