#include "tests/sim/product/standby/application.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

namespace ringtail::sim::product::paired {

namespace {

// The revision of the role by which every shard of the node must refuse clients, if there is one.
std::optional<std::uint64_t> refusing_revision(Sites& s, std::uint32_t number) {
  if (!s.cluster.serves(number)) return std::nullopt;
  BrokerNode& node = *s.cluster.node(number);
  std::optional<std::uint64_t> revision;
  for (std::size_t shard = 0; shard < node.shards(); ++shard) {
    const RolePtr role = node.shard(shard).view().vhost("/")->role;
    if (role == nullptr || role->state == SiteState::kPrimary ||
        revision.value_or(role->revision) != role->revision) {
      return std::nullopt;
    }
    revision = role->revision;
  }
  return revision;
}

}  // namespace

bool Promotion::covers(const std::string& queue) const {
  return complete != 0 && std::ranges::count(exempt, queue) == 0;
}

Session::Session(Sites& sites, Site& its_site, std::uint32_t its_node)
    : s(sites), site(its_site), node(its_node), began(s.now()) {
  const std::optional<std::uint64_t> refusing = refusing_revision(s, node);
  if (refusing) s.note("client sent to a site that must refuse it");
  client = std::make_unique<Amqp091Client>(s.endpoint(node));
  if (refusing && refusing == refusing_revision(s, node)) {
    s.fail(fmt::format("promise 6: node {} has accepted a client; {}", node, s.describe_roles()));
  }
  if (!site.has_clients) throw ClientError();
  branch = site.branch;
}

bool Session::has_steady_master(const std::string& queue,
                                const std::optional<MasterId>& first) const {
  constexpr Ms kFaultAftermath = 5000;
  if (!first || s.master(site, queue) != first) return false;
  return std::get<2>(*first) == node ||
         (site.faults == 0 && (site.last_fault == 0 || site.last_fault + kFaultAftermath < began));
}

void Application::repeat(Ms least, Ms most, const std::string& queue,
                         std::function<void(Session&)> work) {
  s_.fibers.spawn([this, least, most, queue, work = std::move(work)] {
    for (;;) {
      s_.pause(least, most);
      if (!s_.has_traffic) continue;
      Site& site = s_.chance(0.85) ? *s_.primary : s_.standby();
      const std::optional<MasterId> master = s_.master(site, queue);
      const std::uint32_t node =
          master && s_.chance(0.4) ? std::get<2>(*master) : s_.pick(site.nodes);
      ++working_;
      try {
        Session session(s_, site, node);
        work(session);
      } catch (const ClientError&) {
        s_.note("client failed", fmt::format("{} at node {}", queue, node));
      }
      --working_;
    }
  });
}

void Application::await_no_consumers(const Site& site, const std::string& queue) {
  s_.await(fmt::format("{} at {} to be without consumers", queue, site.name), [&] {
    const auto stats = s_.stats(site, queue);
    return stats && stats->consumers == 0 && stats->messages_unacknowledged == 0;
  });
}

amqp::FieldTable Application::draw_queue_type(bool may_be_quorum) {
  amqp::FieldTable arguments;
  const std::uint64_t type = s_.between(0, may_be_quorum ? 2 : 1);
  if (type == 1) arguments.set("x-ha-policy", "all");
  if (type == 2) arguments.set("x-queue-type", "quorum").set("x-delivery-limit", 1'000'000);
  return arguments;
}

void declare_exchanges(Session& session) {
  const std::string arguments = amqp::FieldTable().set("x-delayed-type", "direct").encode();
  session.client->call<amqp::ExchangeDeclareOk>(amqp::ExchangeDeclare{
      .exchange = kDirectExchange, .type = "direct", .durable = true, .arguments = {}});
  session.client->call<amqp::ExchangeDeclareOk>(
      amqp::ExchangeDeclare{.exchange = kDelayedExchange,
                            .type = "x-delayed-message",
                            .durable = true,
                            .arguments = runtime::as_bytes(arguments)});
}

void declare_bound_queue(Session& session, const std::string& name,
                         const amqp::FieldTable& arguments) {
  const std::string encoded = arguments.encode();
  session.client->call<amqp::QueueDeclareOk>(
      amqp::QueueDeclare{.queue = name, .durable = true, .arguments = runtime::as_bytes(encoded)});
  for (const char* const exchange : {kDirectExchange, kDelayedExchange}) {
    session.client->call<amqp::QueueBindOk>(
        amqp::QueueBind{.queue = name, .exchange = exchange, .routing_key = name, .arguments = {}});
  }
}

std::optional<std::size_t> number_after(std::string_view marker, std::string_view payload) {
  const std::size_t at = payload.find(marker);
  if (at == std::string_view::npos) return std::nullopt;
  payload.remove_prefix(at + marker.size());
  std::size_t number = 0;
  const auto result = std::from_chars(payload.data(), payload.data() + payload.size(), number);
  return result.ec == std::errc() ? std::optional(number) : std::nullopt;
}

}  // namespace ringtail::sim::product::paired
