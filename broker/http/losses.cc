#include "broker/http/losses.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>

#include "broker/codec/amqp091/errors.h"
#include "broker/http/views/queue_rows.h"
#include "cluster/metadata/queue_options.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker::http {

namespace {

using cluster::metadata::QueueOptions;

template <auto Limit>
bool is_lowered(const QueueOptions& before, const QueueOptions& after) {
  return (after.*Limit) && (!(before.*Limit) || *(after.*Limit) < *(before.*Limit));
}

bool starts_dropping(const QueueOptions& before, const QueueOptions& after) {
  using cluster::metadata::Overflow;
  const auto drops = [](const QueueOptions& options) {
    return (options.max_length || options.max_length_bytes) &&
           options.overflow.value_or(Overflow::kDropHead) == Overflow::kDropHead;
  };
  return drops(after) && (!drops(before) || is_lowered<&QueueOptions::max_length>(before, after) ||
                          is_lowered<&QueueOptions::max_length_bytes>(before, after));
}

bool loses_mirrors(const QueueOptions& before, const QueueOptions& after) {
  return before.mirrors && !after.mirrors;
}

struct QueueRisk {
  bool (*arises)(const QueueOptions& before, const QueueOptions& after);
  std::string_view text;
};

constexpr std::array kQueueRisks = {
    QueueRisk{starts_dropping, "a lower length limit now drops the oldest messages of"},
    QueueRisk{is_lowered<&QueueOptions::message_ttl_ms>,
              "a shorter TTL now applies to new messages in"},
    QueueRisk{is_lowered<&QueueOptions::expires_ms>, "a shorter expiry now deletes, when unused,"},
    QueueRisk{loses_mirrors, "mirroring has ended for"},
};

}  // namespace

bool has_loss_protection(Call& call) {
  runtime::FeatureLevel level = runtime::kBaseLevel;
  call.read([&level](const auto& view) { level = view.feature_level(); });
  return level >= runtime::kLossProtectionLevel;
}

std::vector<Call::QueuePtr> unacknowledged_losses(Call& call) {
  std::vector<Call::QueuePtr> queues = queue_records(call, "");
  std::erase_if(queues, [](const Call::QueuePtr& queue) {
    return queue->view == nullptr || !queue->view->has_unacknowledged_loss();
  });
  return queues;
}

std::string describe_new_risks(const std::vector<Call::QueuePtr>& before,
                               const std::vector<Call::QueuePtr>& after) {
  std::map<runtime::Qid, const cluster::metadata::QueueRecord*> earlier;
  for (const Call::QueuePtr& queue : before) earlier[queue->qid] = queue.get();
  std::array<std::size_t, kQueueRisks.size()> counts{};
  std::array<std::string, kQueueRisks.size()> first;
  for (const Call::QueuePtr& queue : after) {
    const auto found = earlier.find(queue->qid);
    if (found == earlier.end() || found->second == queue.get() || queue->exclusive()) continue;
    const QueueOptions was = merged(found->second->options, found->second->policy.get());
    const QueueOptions now = merged(queue->options, queue->policy.get());
    for (std::size_t at = 0; at < kQueueRisks.size(); ++at) {
      if (!kQueueRisks[at].arises(was, now) || ++counts[at] > 1) continue;
      first[at] = amqp::queue_text(queue->vhost, queue->name);
    }
  }
  std::vector<std::string> parts;
  for (std::size_t at = 0; at < kQueueRisks.size(); ++at) {
    if (counts[at] == 0) continue;
    const std::string more = counts[at] > 1 ? fmt::format(" and {} more", counts[at] - 1) : "";
    parts.push_back(fmt::format("{} {}{}", kQueueRisks[at].text, first[at], more));
  }
  return fmt::format("{}", fmt::join(parts, "; "));
}

}  // namespace ringtail::broker::http
