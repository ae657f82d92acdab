// URIs, shovel and upstream definitions, and their owners in the metadata.
#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

#include "broker/bridge/amqp_uri.h"
#include "broker/definitions/bridge_parameters.h"
#include "broker/federation/upstream.h"
#include "broker/shovel/shovel_definition.h"
#include "cluster/metadata/commands_codec.h"
#include "cluster/metadata/store.h"

namespace ringtail::broker::bridge_definition_test {

namespace metadata = cluster::metadata;
using Cases = std::vector<std::pair<std::string, std::string>>;

TEST_CASE("amqp uri: parts, defaults and the form that is shown") {
  const AmqpUri full =
      parse_amqp_uri("amqps://a%40b:p@ss%2F@[::1]:1/v%2F1?heartbeat=3&password=k&certfile=c")
          .value();
  CHECK(full.user == "a@b");
  CHECK(full.password == "p@ss/");
  CHECK(full.host == "::1");
  CHECK(full.port == 1);
  CHECK(full.vhost == "v/1");
  CHECK(full.heartbeat_s == 3);
  CHECK(full.key_file == "c");
  CHECK(full.verify);
  CHECK(full.shown == "amqps://[::1]:1/v%2F1");
  CHECK(parse_amqp_uri("amqps://host").value().port == 5671);
  CHECK(parse_amqp_uri("amqp://host/").value().vhost == "/");
  CHECK(parse_amqp_uri("amqp://:5673").value().host == "localhost");
  CHECK(parse_amqp_uri("amqp://").value().is_local());
  CHECK(parse_amqp_uri("amqp://user@/v").value().is_local());
}

TEST_CASE("amqp uri: an error names the rule and never the password") {
  for (const auto& [uri, rule] : Cases{{"http://u:SECRET@h", "must begin with"},
                                       {"amqp://u:SECRET", "port"},
                                       {"amqp://u:1/SECRET@h", "percent-encoded"},
                                       {"amqp://u:1?SECRET@h", "percent-encoded"},
                                       {"amqp://u:SECRET%@h", "hex digits"},
                                       {"amqp://u:SECRET%00@h", "NUL"},
                                       {"amqp://u:SECRET@h:65536", "port"},
                                       {"amqp://u:SECRET@h h", "host"},
                                       {"amqp://u:SECRET@[::1", "']'"},
                                       {"amqp://h/a/b", "%2F"},
                                       {"amqp://h?username=SECRET", "before the"},
                                       {"amqp://u:a@b?SECRET@h", "percent-encoded"},
                                       {"amqp://h?heartbeat=-1", "heartbeat is '-1'"},
                                       {"amqp://h?frame_max=8", "from 4096"},
                                       {"amqps://h?verify=no", "verify_peer"},
                                       {"amqp://h?auth_mechanism=external", "with amqps"},
                                       {"amqps://", "needs a host"},
                                       {"amqp://" + std::string(5000, 'h'), "limit is 4096"}}) {
    const std::string text = parse_amqp_uri(uri).status().text();
    CAPTURE(text);
    CHECK(text.find(rule) != std::string::npos);
    CHECK(text.find("SECRET") == std::string::npos);
  }
}

TEST_CASE("amqp uri: the forms that RabbitMQ accepts") {
  using Names = std::vector<std::string>;
  const auto extended = [](const char* text) {
    CAPTURE(text);
    const auto uri = parse_amqp_uri(text);
    REQUIRE(uri.ok());
    CHECK(uri.value().extended);
    return uri.value();
  };
  CHECK(extended("AMQPS://h").shown == "amqps://h");
  CHECK(extended("amqp://u:p@h:1/a@b").vhost == "a@b");
  CHECK(extended("amqp://h/a@b").shown == "amqp://h/a%40b");
  CHECK(extended("amqp://h%2D1").host == "h-1");
  CHECK(extended("amqps://h?depth=3").depth == 3);
  CHECK(extended("amqp://h?connection_timeout=0").connection_timeout_ms == 30000);
  CHECK(extended("amqps://h?keyfile=k").key_file.empty());
  CHECK(extended("amqps://h?auth_mechanism=external&auth_mechanism=amqplain").mechanisms ==
        Names{"EXTERNAL", "AMQPLAIN"});
  CHECK(extended("amqp://h?auth_mechanism=amqp_auth_mechanisms:plain").mechanisms ==
        Names{"PLAIN"});
  const AmqpUri plain = extended("amqp://h?cacertfile=/a&retry=%&password=a&b=c&d");
  CHECK(plain.ignored == Names{"cacertfile", "retry", "password", "", ""});
  CHECK(plain.ca_file.empty());
  CHECK(plain.key_password == "a");
  CHECK_FALSE(parse_amqp_uri("amqps://u:p@h/v?verify=verify_none&heartbeat=0").value().extended);
  CHECK_FALSE(parse_amqp_uri("amqp://h?auth_mechanism=crdemo").ok());
  CHECK_FALSE(parse_amqp_uri("amqp://u/s:SECRET@h").ok());
}

TEST_CASE("amqp uri: the last value of a repeated parameter counts, at every feature level") {
  const auto uri =
      parse_amqp_uri("amqps://h?verify=verify_none&heartbeat=1&verify=verify_peer&heartbeat=2");
  REQUIRE(uri.ok());
  CHECK(uri.value().verify);
  CHECK(uri.value().heartbeat_s == 2);
  CHECK_FALSE(uri.value().extended);
}

runtime::Result<ShovelDefinition> shovel_with(
    const std::string& keys, runtime::FeatureLevel level = runtime::kSupportedLevel) {
  Json value = {{"src-uri", "amqp://"}, {"src-queue", "q"}, {"dest-uri", "amqp://h"}};
  value.update(Json::parse("{" + keys + "}"));
  return parse_shovel(value, level);
}

TEST_CASE("shovel definition: defaults, and the keys of RabbitMQ 3.6") {
  const ShovelDefinition plain = shovel_with("").value();
  CHECK(plain.source.prefetch == 1000);
  CHECK(plain.reconnect_delay_ms == 5000);
  CHECK(plain.ack_mode == AckMode::kOnConfirm);
  const ShovelDefinition old =
      shovel_with(R"("prefetch-count":7,"delete-after":9,"add-forward-headers":true,
                     "publish-properties":{"delivery_mode":2},"src-queue-args":[])")
          .value();
  CHECK(old.source.prefetch == 7);
  CHECK(old.source.delete_after == 9);
  CHECK(old.destination.add_forward_headers);
  CHECK(old.destination.properties.delivery_mode == 2);
  CHECK(shovel_with(R"("prefetch-count":7,"src-prefetch-count":8)").value().source.prefetch == 8);
}

TEST_CASE("shovel definition: an error names the key and the rule") {
  for (const auto& [keys, rule] :
       Cases{{R"("src-queue":null)", "exactly one of"},
             {R"("src-exchange":"x")", "exactly one of"},
             {R"("src-queue":"")", "src-queue is empty"},
             {R"("src-queue":5)", "src-queue is 5"},
             {R"("src-uri":[])", "src-uri is required"},
             {R"("dest-uri":["amqp://",7])", "dest-uri: the URI must begin"},
             {R"("dest-queue":"a","dest-exchange":"b")", "exclude each other"},
             {R"("dest-qeue":"a")", "unknown key 'dest-qeue'"},
             {R"("dest-queue":"a","dest-keep-route":true)", "without a host"},
             {R"("dest-uri":"amqp://","dest-queue":"q")", "both source and destination"},
             {R"("src-protocol":"amqp10")", "one of amqp091, local"},
             {R"("ack-mode":"auto")", "ack-mode is \"auto\""},
             {R"("ack-mode":"no-ack","src-delete-after":1)", "excludes ack-mode"},
             {R"("src-delete-after":-1)", "never, queue-length or"},
             {R"("src-prefetch-count":-1)", "from 0 to 65535"},
             {R"("reconnect-delay":"1")", "seconds"},
             {R"("dest-queue-args":"x")", "dest-queue-args"},
             {R"("dest-publish-properties":{"expiration":"soon"})", "milliseconds"},
             {R"("dest-publish-properties":{"colour":1})", "unknown key 'colour'"}}) {
    const std::string text = shovel_with(keys).status().text();
    CAPTURE(text);
    CHECK(text.find(rule) != std::string::npos);
  }
}

TEST_CASE("shovel definition: values that release 0.2.0 refuses need the feature level") {
  const auto extended = [](const char* keys) {
    CAPTURE(keys);
    CHECK(shovel_with(keys, runtime::kAnnotationLevel).status().text().find("loss_protection") !=
          std::string::npos);
    const auto shovel = shovel_with(keys);
    REQUIRE(shovel.ok());
    return shovel.value();
  };
  CHECK(extended(R"("src-prefetch-count":65536)").source.prefetch == 65535);
  CHECK(extended(R"("src-prefetch-count":7.0)").source.prefetch == 7);
  CHECK(extended(R"("src-delete-after":1e3)").source.delete_after == 1000);
  CHECK(extended(R"("reconnect-delay":-1)").reconnect_delay_ms == 0);
  CHECK(extended(R"("ack-mode":"")").ack_mode == AckMode::kOnConfirm);
  CHECK_FALSE(extended(R"("delete-after":"")").source.delete_after);
  CHECK_FALSE(extended(R"("src-exchange":"")").source.exchange);
  CHECK_FALSE(extended(R"("dest-queue":"a","dest-exchange":"")").destination.exchange);
  CHECK(extended(R"("dest-queue-args":{"a":null})").destination.queue_arguments.empty());
  CHECK(extended(R"("dest-protocol":"local")").destination.uris.front().is_local());
  CHECK(extended(R"("publish-properties":{"priority":2.0})").destination.properties.priority == 2);
  extended(R"("dest-uri":"amqp://h?a=b")");
  extended(R"("src-address":"","dest-properties":{},"dest-address":null,"internal":false)");
  CHECK(shovel_with(R"("dest-exchange":"")", runtime::kAnnotationLevel)
            .value()
            .destination.exchange == "");
  for (const char* keys : {R"("src-protocol":"amqp10","src-address":"a","src-queue":null)",
                           R"("dest-properties":{"to":"a"})", R"("internal":true)"}) {
    CHECK(shovel_with(keys).status().text().find("not supported") != std::string::npos);
  }
  CHECK_FALSE(shovel_with(R"("src-prefetch-count":1.5)").ok());
}

TEST_CASE("upstream: zeros, and the vhost of a URI without a path") {
  const Json value = {{"uri", {"amqp://h", "amqp://h/", "amqp://h/v"}},
                      {"reconnect-delay", 0},
                      {"expires", 0},
                      {"max-hops", 0},
                      {"message-ttl", 0}};
  CHECK_FALSE(parse_upstream(value, runtime::kAnnotationLevel).ok());
  Upstream upstream = parse_upstream(value).value();
  CHECK(upstream.reconnect_delay_ms == 1000);
  CHECK_FALSE(upstream.expires_ms);
  CHECK(upstream.max_hops == 1);
  CHECK(upstream.message_ttl_ms == 0);
  apply_default_vhost(upstream, "shop", runtime::kAnnotationLevel);
  CHECK(upstream.uris[0].vhost == "/");
  apply_default_vhost(upstream, "shop", runtime::kLossProtectionLevel);
  CHECK(upstream.uris[0].vhost == "shop");
  CHECK(upstream.uris[1].vhost == "/");
  CHECK(upstream.uris[2].vhost == "v");
}

TEST_CASE("upstream: a set overrides only what it names") {
  const Upstream upstream =
      parse_upstream({{"uri", "amqp://h"}, {"max-hops", 3}, {"expires", 10}}).value();
  const Upstream member = with_overrides(upstream, {{"upstream", "u"}, {"max-hops", 2}});
  CHECK(member.max_hops == 2);
  CHECK(member.expires_ms == 10);
  CHECK_FALSE(parse_upstream({{"max-hops", 3}}).ok());
  CHECK_FALSE(check_upstream_set(Json::parse(R"([{"exchange":"x"}])")).ok());
  CHECK_FALSE(check_upstream_set(Json::parse(R"([{"upstream":"u","uri":"amqp://"}])")).ok());
}

TEST_CASE("link owners: spread evenly, moved from a node that is down, and saved") {
  metadata::Store store;
  for (std::uint32_t id = 1; id <= 2; ++id) {
    store.apply(
        metadata::NodeUp{{.id = {id}, .name = "n" + std::to_string(id), .shards = 1, .boot = id}});
  }
  const auto owner = [&store](const char* name) {
    return find_parameter(store, "shovel", "/", name)->owner.value_or(runtime::NodeId{9}).value;
  };
  store.apply(metadata::PutParameter{{"shovel", "/", "a", "{}", 1}});
  store.apply(metadata::PutParameter{{"shovel", "/", "b", "{}", 1}});
  store.apply(metadata::PutParameter{{"shovel", "/", "paused", "{}"}});
  CHECK(std::vector{owner("a"), owner("b"), owner("paused")} == std::vector{1U, 2U, 9U});
  store.apply(metadata::NodeDown{{1}, 1});
  CHECK(owner("a") == 2);
  // The removal of an earlier run does not affect a shovel that was defined again.
  CHECK(store.apply(metadata::ChangeLink{"shovel", "/", "a", 7, 0, true}).outcome ==
        metadata::Outcome::kUnchanged);
  store.apply(metadata::ChangeLink{"shovel", "/", "b", 1, 0});
  store.restore(metadata::decode_state(metadata::encode(store.save())).value());
  CHECK(std::vector{owner("a"), owner("b")} == std::vector{2U, 9U});
}

}  // namespace ringtail::broker::bridge_definition_test
