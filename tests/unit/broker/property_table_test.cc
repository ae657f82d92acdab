#include "broker/message/property_table.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <string>

#include "broker/message/json_table.h"

namespace ringtail::broker::property_table_test {

TEST_CASE("the property table names each property, in the order of the specification") {
  amqp::BasicProperties properties;
  for_each_property_of_type<std::string>(
      [&](const char* name, auto member) { properties.*member = name; });
  properties.headers.emplace().set("h", true);
  properties.delivery_mode = std::uint8_t{2};
  properties.priority = std::uint8_t{3};
  properties.timestamp = std::uint64_t{4};
  // Every flag of the basic class is set.
  CHECK(properties.encode().substr(0, 2) == "\xFF\xFC");
  CHECK(properties_to_json<OrderedJson>(properties, amqp::FieldNames::kAsTheyAre).dump() ==
        R"({"content_type":"content_type","content_encoding":"content_encoding",)"
        R"("headers":{"h":true},"delivery_mode":2,"priority":3,"correlation_id":"correlation_id",)"
        R"("reply_to":"reply_to","expiration":"expiration","message_id":"message_id",)"
        R"("timestamp":4,"type":"type","user_id":"user_id","app_id":"app_id",)"
        R"("cluster_id":"cluster_id"})");
}

TEST_CASE("a text property that is not UTF-8 becomes Base64 only on request") {
  amqp::BasicProperties properties;
  properties.type = "\xFF";
  const auto plain = properties_to_json<Json>(properties, amqp::FieldNames::kAsTheyAre);
  CHECK(plain.size() == 1);
  CHECK(plain.at("type").get<std::string>() == "\xFF");
  const auto encoded = properties_to_json<Json>(properties, amqp::FieldNames::kBase64UnlessUtf8);
  CHECK(encoded.at("type").get<std::string>() == "/w==");
}

}  // namespace ringtail::broker::property_table_test
