#include "broker/runtime/text/url_parts.h"

#include <doctest/doctest.h>

#include <string>

#include "broker/runtime/text/percent.h"

namespace ringtail::runtime::url_parts_test {

// "scheme|user|password|host|port|target", with '-' for a missing part.
std::string parts_of(std::string_view text, UrlQuery query = UrlQuery::kPossible) {
  const UrlParts parts = split_url(text, query);
  std::string joined;
  for (const auto& part :
       {parts.scheme, parts.user, parts.password, std::optional(parts.host), parts.port}) {
    joined.append(part.value_or("-")).append("|");
  }
  return joined.append(parts.target);
}

TEST_CASE("a URL is split into its parts, which stay encoded") {
  CHECK(parts_of("amqps://u%40:p@h:1/v%2F?a=b") == "amqps|u%40|p|h|1|/v%2F?a=b");
  CHECK(parts_of("h:5672") == "-|-|-|h|5672|");
  CHECK(parts_of("amqp://") == "amqp|-|-||-|");
  CHECK(parts_of("u@h") == "-|u|-|h|-|");
  CHECK(parts_of("u:@h") == "-|u||h|-|");
  CHECK(parts_of("http://u:p:@# x@h/a@b") == "http|u|p:@# x|h|-|/a@b");
}

TEST_CASE("a question mark ends the host only if the URL can have a query") {
  CHECK(parts_of("http://h?a@b") == "http|-|-|h|-|?a@b");
  CHECK(parts_of("http://u:p?@h", UrlQuery::kNever) == "http|u|p?|h|-|");
}

TEST_CASE("brackets are removed only if they enclose the whole host") {
  CHECK(parts_of("[::1]:9/") == "-|-|-|::1|9|/");
  CHECK(parts_of("[::1]x") == "-|-|-|[::1]x|-|");
  CHECK(parts_of("[") == "-|-|-|[|-|");
  CHECK(split_url("[::1]", UrlQuery::kNever).bracketed);
  CHECK_FALSE(split_url("[::1", UrlQuery::kNever).bracketed);
}

TEST_CASE("the port of a URL is a number from 1 to 65535") {
  CHECK(split_url("h", UrlQuery::kNever).port_or(80).value_or(0) == 80);
  CHECK(split_url("h:65535", UrlQuery::kNever).port_or(80).value_or(0) == 65535);
  for (const char* text : {"h:", "h:0", "h:65536", "h:-1", "h:+1", "h:1x", "h:1:2"}) {
    CAPTURE(text);
    CHECK_FALSE(split_url(text, UrlQuery::kNever).port_or(80).has_value());
  }
}

TEST_CASE("lenient percent-decoding keeps the escapes that strict decoding refuses") {
  CHECK(percent_decode("%41%2f+").value_or("") == "A/+");
  CHECK(percent_decode_leniently("%%41%2f+") == "%A/+");
  for (const char* text : {"%", "a%4", "%zz", "%4g"}) {
    CAPTURE(text);
    CHECK_FALSE(percent_decode(text).has_value());
    CHECK(percent_decode_leniently(text) == text);
  }
}

}  // namespace ringtail::runtime::url_parts_test
