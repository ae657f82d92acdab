// AMQP URIs and the definitions of shovels and upstreams. The shown form of a URI has no
// credentials and names the same broker.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "broker/bridge/amqp_uri.h"
#include "broker/federation/upstream.h"
#include "broker/runtime/check.h"
#include "broker/shovel/shovel_definition.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace broker = ringtail::broker;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto uri = broker::parse_amqp_uri(text); uri.ok()) {
    const broker::AmqpUri shown = broker::parse_amqp_uri(uri.value().shown).value();
    RT_CHECK(!shown.user && !shown.password && shown.key_password.empty(), "credentials are shown");
    RT_CHECK(shown.host == uri.value().host && shown.port == uri.value().port &&
                 shown.vhost == uri.value().vhost,
             "the shown URI names another broker");
  }
  const auto json = broker::parse_client_json(text);
  if (!json.ok()) return 0;
  if (const auto shovel = broker::parse_shovel(json.value()); shovel.ok()) {
    RT_CHECK(!shovel.value().source.uris.empty() && !shovel.value().destination.uris.empty(),
             "a shovel lacks a URI");
  }
  if (const auto upstream = broker::parse_upstream(json.value()); upstream.ok()) {
    RT_CHECK(!upstream.value().uris.empty(), "an upstream lacks a URI");
  }
  if (!broker::check_upstream_set(json.value()).ok()) return 0;
  for (const broker::Json& member : json.value()) {
    RT_CHECK(broker::with_overrides({}, member).max_hops >= 1, "a set allows no hop");
  }
  return 0;
}
