// A fanout that drops messages which have made too many hops or have been at the downstream before.
#include "broker/routing/federation_exchange.h"

#include <optional>
#include <string>

#include "broker/codec/amqp091/content_header.h"
#include "broker/routing/exchange.h"
#include "broker/runtime/bytes.h"

namespace ringtail::broker {

namespace {

std::optional<std::string_view> text_in(std::span<const std::uint8_t> table,
                                        std::string_view name) {
  const auto value = amqp::find_in_table(table, name);
  return value ? value->as_text() : std::nullopt;
}

std::optional<std::int64_t> max_hops_of(std::string_view arguments) {
  const auto value = amqp::find_in_table(runtime::as_bytes(arguments), kMaxHopsArgument);
  return value ? value->as_int() : std::nullopt;
}

class FederationIndex : public BindingIndex {
 public:
  explicit FederationIndex(std::string_view arguments)
      : max_hops_(max_hops_of(arguments).value_or(1)),
        cluster_(text_in(runtime::as_bytes(arguments), kDownstreamNameArgument).value_or("")),
        vhost_(text_in(runtime::as_bytes(arguments), kDownstreamVhostArgument).value_or("")) {}

  void add(std::string_view, std::string_view, const Target& target) override {
    targets_.add(target);
  }
  void remove(std::string_view, std::string_view, const Target& target) override {
    targets_.remove(target);
  }
  void match(const Routable& message, Matches& matches) const override {
    if (may_travel(message)) targets_.reach_all(matches);
  }

 private:
  bool may_travel(const Routable& message) const {
    const auto headers = amqp::PropertiesView(message.basic_properties()).headers();
    const auto value = headers ? amqp::find_in_table(*headers, kReceivedFromHeader) : std::nullopt;
    const auto hops = value ? value->as_array() : std::nullopt;
    if (!hops) return true;
    std::int64_t count = 0;
    amqp::ArrayWalk walk(*hops);
    for (amqp::ValueView hop; walk.next(hop);) ++count;
    return count < max_hops_ && !has_visited(*hops, cluster_, vhost_);
  }

  const std::int64_t max_hops_;
  const std::string cluster_;
  const std::string vhost_;
  TargetSet targets_;
};

}  // namespace

bool has_visited(std::span<const std::uint8_t> hops, std::string_view cluster,
                 std::string_view vhost) {
  amqp::ArrayWalk walk(hops);
  for (amqp::ValueView hop; walk.next(hop);) {
    const auto table = hop.as_table();
    if (table && text_in(*table, "cluster-name") == cluster && text_in(*table, "vhost") == vhost) {
      return true;
    }
  }
  return false;
}

std::unique_ptr<BindingIndex> make_federation_index(const ExchangeRecord& record) {
  return std::make_unique<FederationIndex>(record.arguments);
}

Fault fault_of_federation_exchange(std::string_view arguments) {
  if (max_hops_of(arguments)) return std::nullopt;
  return "Argument x-max-hops is missing or not an integer";
}

}  // namespace ringtail::broker
