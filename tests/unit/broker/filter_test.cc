#include <doctest/doctest.h>

#include <cmath>
#include <string>
#include <vector>

#include "broker/filter/filter_expressions.h"
#include "broker/filter/sql_parser.h"
#include "tests/unit/broker/filter_slices.h"
#include "tests/unit/broker/stream_messages.h"

namespace filter_test {

using namespace ringtail;
using namespace ringtail::broker;
using namespace stream_messages;
using amqp::FieldTable;

constexpr std::uint64_t kNow = 1'700'000'060'000;

FieldTable sample_values() {
  return FieldTable()
      .set("n", std::int32_t{7})
      .set("real", 2.5)
      .set("text", "it's")
      .set("yes", true)
      .set("raw", amqp::Binary{"\xFF\x01"})
      .set("time", amqp::Timestamp{5})
      .set("price", amqp::Decimal{1, 15})
      .set("nothing", amqp::Void())
      .set("infinite", HUGE_VAL)
      .set("table", FieldTable().set("a", true))
      .set("a b[]", "odd");
}

// The same content, as it is published over AMQP 0-9-1 and over AMQP 1.0.
std::vector<queue::MessageRef> samples() {
  amqp::BasicProperties basic;
  basic.headers = sample_values().set("x-hidden", true);
  basic.message_id = "order-12";
  basic.content_type = "text/plain";
  basic.timestamp = 1'700'000'000;
  std::string id;
  amqp10::Encoder(id).put("order-12");
  const amqp10::Properties properties{.message_id = amqp10::value_of(id),
                                      .content_type = amqp10::Symbol{"text/plain"},
                                      .creation_time = amqp10::Timestamp{1'700'000'000'000}};
  return {basic_message(basic.encode()),
          amqp10_message(amqp10::encoded(properties) +
                         described_map(amqp10::kApplicationProperties, sample_values()))};
}

// In slices of a few bytes.
std::optional<bool> is_like(const LikePattern& pattern, std::string_view subject) {
  for (LikePattern::Run run;;) {
    std::int64_t budget = 16;
    const std::optional<bool> found = pattern.matches(subject, run, budget);
    if (run.position == 0) return found;
  }
}

// "true", "false", "unknown", or the error.
std::string truth(const std::string& sql, const queue::MessageRef& message) {
  const runtime::Result<SqlExpression> parsed = parse_sql(sql);
  if (!parsed.ok()) return parsed.status().text();
  const auto evaluate = [&](std::int64_t slice) {
    for (FilterProgress progress;;) {
      MessageFields fields(*message, "amq.topic");
      progress.begin_slice(slice);
      const FilterValue value = parsed.value().evaluate(fields, kNow, progress);
      if (!progress.is_suspended()) return value;
    }
  };
  const FilterValue value = evaluate(INT64_MAX);
  if (evaluate(0) != value || evaluate(100) != value) return "it depends on the slices";
  return is_null(value) ? "unknown" : std::get<bool>(value) ? "true" : "false";
}

void check_all(const std::string& expected, const std::vector<std::string>& expressions) {
  for (const queue::MessageRef& message : samples()) {
    for (const std::string& sql : expressions) {
      CHECK_MESSAGE(truth(sql, message) == expected, sql, " on ", format_name(message->format()));
    }
  }
}

std::string repeated(std::string_view part, std::size_t times) {
  std::string whole;
  while (times-- > 0) whole += part;
  return whole;
}

TEST_CASE("sql: fields and constants") {
  check_all("true", {"n = 7",
                     "a.n = 7.0",
                     "application_properties.real = 0.25E+1",
                     "yes",
                     "text = 'it''s'",
                     "text = \"it's\"",
                     "text = 0x69742773",
                     "raw = 0xFF01",
                     "time = 5000",
                     "price = 1.5",
                     "[a b[[]]] = 'odd'",
                     "h.priority = 4",
                     "header.priority IS NOT NULL",
                     "p.message_id = 'order-12'",
                     "properties.content_type = 'text/plain'",
                     "UTC() - p.creation_time = 60000",
                     "p.subject IS NULL",
                     "p.reply_to_group_id IS NULL",
                     "missing IS NULL",
                     "nothing IS NULL",
                     "table IS NULL",
                     "infinite IS NULL",
                     "[x-hidden] IS NULL",
                     "N IS NULL",
                     "\tn\r\n=\f7 "});
  CHECK(truth("h.priority = 9", amqp10_message(amqp10::encoded(amqp10::Header{.priority = 9}))) ==
        "true");
  CHECK(truth("k = 'v' AND p.content_type = 'text/plain' AND "
              "p.reply_to = '/exchanges/amq.topic/re.ply'",
              mqtt_message("k", "v")) == "true");
}

TEST_CASE("sql: logic has three values") {
  check_all("true", {"missing OR TRUE", "TRUE OR missing", "NOT (missing AND FALSE)",
                     "TRUE OR FALSE AND FALSE", "NOT n = 8", "NOT NOT yes", "NOT TRUE OR TRUE"});
  check_all("false", {"missing AND FALSE", "FALSE AND missing", "FALSE OR FALSE",
                      "(TRUE OR FALSE) AND FALSE", "NOT FALSE AND FALSE", "n IS NULL"});
  check_all("unknown", {"missing AND TRUE", "TRUE AND missing", "missing OR FALSE",
                        "FALSE OR missing", "NOT missing", "missing = missing", "missing <> 1",
                        "NOT n", "TRUE AND text", "missing IN (1)", "missing NOT IN (1)",
                        "missing LIKE '%'", "n NOT LIKE '7'", "raw LIKE '_%'"});
}

TEST_CASE("sql: comparisons") {
  check_all("true", {"n > 6.5", "n >= 7", "n <= 7", "real < 3", "n != 8", "n <> '7'", "'a' < 'ab'",
                     "raw > 'z'", "yes = TRUE", "yes <> 1", "n IN (1, 3 + 4)", "n NOT IN ('7')",
                     "n NOT IN (missing)", "9007199254740993 > 9007199254740992.0"});
  check_all("false", {"n = '7'", "n > 'a'", "n <= 'a'", "yes > FALSE", "yes >= yes", "n < 7",
                      "n > 7", "text IN ('a', 'b')"});
}

TEST_CASE("sql: arithmetic") {
  check_all(
      "true",
      {"1 + 2 * 3 = n", "10 - 2 - 1 = n", "n / 2 = 3.5", "-n % 4 = -3", "+n = 7", "8 / 2 / 2 = 2",
       "2 - -n = 9", "-(n + real) = -9.5", "18446744073709551615 + 1 = 18446744073709551616",
       "9223372036854775807 * 3 % 10 = 1", repeated("18446744073709551615 * ", 4) + "1 > 1.0E77",
       repeated("9", 50) + " > 1.0E49"});
  check_all("unknown", {"n / 0 = 0", "n / 0.0 = 0", "n % 0 = 0", "real % 2 = 0", "text + 1 = 1",
                        "-text = 1", "missing * 0 = 0", "1.0E308 * 10 > 0"});
}

TEST_CASE("sql: LIKE") {
  check_all("true", {"text LIKE 'it''s'", "text LIKE 'i%'", "text LIKE '%s'", "text LIKE '%t_%'",
                     "text LIKE '____'", "text NOT LIKE 'I%'", "raw LIKE '%'", "'' LIKE '%%'",
                     "'€ü' LIKE '__'", "'a%_' LIKE 'a!%!_' ESCAPE '!'", "'é' LIKE 'éé' ESCAPE 'é'",
                     "'%' LIKE '%%' ESCAPE '%'", "'a\nb' LIKE 'a_b'"});
  check_all("false", {"text LIKE 'it'", "'aba' LIKE 'ab%ba'", "'€' LIKE '__'", "'' LIKE '_'",
                      "'ab' LIKE 'a!_' ESCAPE '!'", "'abc' LIKE 'a.c'", "'€' LIKE '_%_'"});
}

bool like_by_definition(std::span<const std::string> pattern, std::span<const std::string> text) {
  if (pattern.empty()) return text.empty();
  if (pattern[0] == "%" && like_by_definition(pattern.subspan(1), text)) return true;
  if (text.empty() || (pattern[0] != "%" && pattern[0] != "_" && pattern[0] != text[0]))
    return false;
  return like_by_definition(pattern.subspan(pattern[0] == "%" ? 0 : 1), text.subspan(1));
}

// All words of up to four of these characters.
std::vector<std::vector<std::string>> words_of(const std::vector<std::string>& characters) {
  std::vector<std::vector<std::string>> words(1);
  for (std::size_t at = 0; words[at].size() < 4; ++at) {
    for (const std::string& character : characters) {
      words.push_back(words[at]);
      words.back().push_back(character);
    }
  }
  return words;
}

TEST_CASE("LIKE agrees with its definition, also across the words of its state") {
  const auto joined = [](const std::vector<std::string>& word) {
    std::string text;
    for (const std::string& character : word) text += character;
    return text;
  };
  const auto subjects = words_of({"a", "q", "€"});
  for (const std::size_t lead : {0U, 62U}) {
    for (const auto& pattern : words_of({"a", "€", "%", "_"})) {
      const LikePattern like =
          LikePattern::compile(repeated("_", lead) + joined(pattern), "").value();
      for (const auto& subject : subjects) {
        if (is_like(like, repeated("ü", lead) + joined(subject)) ==
            like_by_definition(pattern, subject)) {
          continue;
        }
        FAIL(joined(subject), " LIKE ", joined(pattern), " behind ", lead);
      }
    }
  }
}

TEST_CASE("LIKE does not backtrack") {
  const LikePattern like = LikePattern::compile(repeated("%a", 2000) + "%b%", "").value();
  CHECK(is_like(like, repeated("a", 20'000)) == false);
  CHECK(is_like(like, repeated("a", 2000) + "b") == true);
  CHECK(is_like(like, repeated("a", 1999) + "b") == false);
}

TEST_CASE("sql: errors say where and why") {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"", "at the end: expected a value"},
      {"'é' = 1 and b", "at character 9 (and): keywords are in upper case"},
      {"Date = 1", "at character 1 (Date): the word is reserved"},
      {"a = 'b", "at character 5 ('b): the string has no closing quote"},
      {"a = 1 = 2", "at character 7 (=): expected an operator or the end"},
      {"a = 1E3", "at character 6 (E3): expected an operator"},
      {"a = 1.0E999", "at character 5 (1.0E999): the number is out of range"},
      {"a = 0xab", "at character 5 (0xab): binary data is"},
      {"a = NULL", "at character 5 (NULL): expected a value"},
      {"a = --1", "at character 6 (-): expected a value"},
      {"é = 1", "at character 1 (é): this character is not allowed"},
      {"(a", "at the end: expected )"},
      {"a IN ()", "at character 7 ()): expected a value"},
      {"a NOT b", "at character 7 (b): expected IN or LIKE"},
      {"a + 1 IS NULL", "at character 7 (IS): IS must follow the name of a field"},
      {"(a) IS NULL", "at character 5 (IS): IS must follow"},
      {"a LIKE b", "at character 8 (b): expected a string"},
      {"a LIKE 'b' ESCAPE ''", "at character 19 (''): ESCAPE takes exactly one character"},
      {"a LIKE 'b!' ESCAPE '!'", "at character 8 ('b!'): the pattern ends with its escape"},
      {"a LIKE '\t'", "at character 8 ('\t'): the pattern has a control character"},
      {"[a[b] = 1", "at character 1 ([a[): a name in brackets"},
      {"[a\n] = 1", "at character 1 ([a\n]): the name has a control character"},
      {"h.ttl = 1", "at character 1 (h.ttl): the only supported field of the header"},
      {"p.colour = 1", "at character 1 (p.colour): the properties have no such field"},
      {"m.x = 1", "at character 1 (m.x): the sections are"},
      {"'\xFF'", "the expression is not UTF-8"}};
  for (const auto& [sql, error] : cases) {
    CHECK(truth(sql, with_headers({})).substr(0, error.size()) == error);
  }
}

TEST_CASE("sql: limits") {
  check_all("true", {"n <> '" + repeated("é", 4089) + "'", repeated("NOT ", 199) + "FALSE",
                     repeated("(", 99) + "TRUE" + repeated(")", 99)});
  check_all("the expression has 4097 characters; the limit is 4096",
            {"n <> '" + repeated("é", 4090) + "'"});
  check_all("the expression has more than 200 tokens", {repeated("NOT ", 200) + "TRUE"});
}

std::string of_properties(const FieldTable& fields) { return described_map(0x173, fields); }
std::string of_application(const FieldTable& fields) { return described_map(0x174, fields); }
std::string of_sql(std::string_view sql) {
  std::string out(1, '\0');
  amqp10::Encoder(out).put(amqp10::Symbol{"amqp:sql-filter"}).put(sql);
  return out;
}

// A digit for each sample, or the error.
std::string matched(const std::string& filters,
                    const std::vector<queue::MessageRef>& messages = samples()) {
  const auto compiled = compile_filters(filters, "amq.topic");
  if (!compiled.ok()) return compiled.status().text();
  std::string found;
  for (const auto& message : messages) {
    const bool whole = filter_slices::run(*compiled.value(), *message, kNow, INT64_MAX).matches;
    const bool sliced = filter_slices::run(*compiled.value(), *message, kNow, 0).matches;
    found += whole != sliced ? '?' : whole ? '1' : '0';
  }
  return found;
}

TEST_CASE("a costly filter takes slices in proportion to its work") {
  constexpr std::int64_t kSlice = 10'000;
  const queue::MessageRef message = amqp10_message(described_map(
      amqp10::kApplicationProperties, FieldTable().set("text", repeated("a", 20'000) + "b")));
  const auto slices = [&](const std::string& sql) {
    const auto filter = compile_filters(of_sql(sql), "amq.topic");
    const filter_slices::Outcome outcome =
        filter_slices::run(*filter.value(), *message, kNow, kSlice);
    CHECK(outcome.matches);
    return outcome.slices;
  };
  CHECK(slices("text IS NOT NULL") == 1);
  CHECK(slices("text LIKE '" + repeated("%a", 2000) + "%b%'") > 100);
  CHECK(slices(repeated("text LIKE '%c%' OR ", 40) + "text LIKE '%b%'") > 100);
  CHECK(slices("1 IN (" + repeated("text, ", 90) + "1)") > 30);
}

TEST_CASE("an interrupted filter can start on another message") {
  const auto filter = compile_filters(of_sql("text LIKE '%b%'"), "amq.topic");
  const auto with_text = [](const std::string& text) {
    return amqp10_message(
        described_map(amqp10::kApplicationProperties, FieldTable().set("text", text)));
  };
  std::int64_t budget = 2000;
  REQUIRE_FALSE(filter.value()->matches(*with_text("b" + repeated("a", 1000)), kNow, budget));
  filter.value()->restart();
  CHECK_FALSE(filter_slices::run(*filter.value(), *with_text("a"), kNow, 1).matches);
}

TEST_CASE("property filters") {
  const auto id = [](std::string_view text) {
    return of_properties(FieldTable().set("message-id", text));
  };
  for (const char* text : {"order-12", "&p:order-", "&s:-12", "&p:"})
    CHECK(matched(id(text)) == "11");
  for (const char* text : {"order-1", "&p:-12", "&s:order", "&&order-12"})
    CHECK(matched(id(text)) == "00");
  CHECK(matched(of_properties(FieldTable()
                                  .set("creation-time", amqp::Timestamp{1'700'000'000})
                                  .set("content-type", "text/plain"))) == "11");
  CHECK(matched(of_properties(FieldTable().set("subject", "&p:"))) == "00");
  const FieldTable all = FieldTable().set("n", 7.0).set("yes", true).set("real", amqp::Void());
  CHECK(matched(of_application(all)) == "11");
  CHECK(matched(of_application(all) + id("order-12")) == "11");
  CHECK(matched(of_application(all) + id("other")) == "00");
  CHECK(matched(of_application(FieldTable(all).set("text", "other"))) == "00");
  CHECK(matched(of_application(FieldTable().set("n", "7"))) == "00");
  CHECK(matched(of_application(FieldTable().set("missing", amqp::Void()))) == "00");
  CHECK(matched(of_application(FieldTable().set("k", "&&p:")),
                {mqtt_message("k", "&p:"), mqtt_message("k", "&&p:")}) == "10");
}

TEST_CASE("an SQL filter matches only what is true") {
  CHECK(matched(of_sql("n = 7")) == "11");
  for (const char* sql : {"n = 8", "missing = 1", "n"}) CHECK(matched(of_sql(sql)) == "00");
}

TEST_CASE("invalid filters are refused with the reason") {
  FieldTable many;
  for (int at = 0; at < 16; ++at) many.set(std::to_string(at), true);
  CHECK(matched(of_application(many)) == "00");
  const std::vector<std::pair<std::string, std::string>> cases = {
      {of_application(FieldTable(many).set("more", true)), "a map of 1 to 16 fields"},
      {of_properties({}), "amqp:properties-filter: the value must be a map of 1 to 16 fields"},
      {of_properties(FieldTable().set("colour", "red")), "'colour' is not one of"},
      {of_properties(FieldTable().set("subject", true)), "'subject' must be text"},
      {of_properties(FieldTable().set("creation-time", std::int64_t{1})), "must be a timestamp"},
      {of_application(FieldTable().set("k", "&x:")), "'k' has an unknown modifier"},
      {of_application(FieldTable().set("k", FieldTable())), "'k' must be null, a boolean"},
      {of_application(FieldTable().set("k", repeated("a", 65'536))), "the limit is 65536"},
      {of_application(many) + of_application(many), "is given twice"},
      {of_sql("TRUE") + of_application(many), "cannot be combined"},
      {of_application(many) + of_sql("TRUE"), "cannot be combined"},
      {of_sql("("), "amqp:sql-filter: at the end"},
      {described_map(0x120, many), "must be a string"},
      {described_map(0x175, many), "malformed"},
      {of_sql("TRUE").substr(0, 20), "malformed"}};
  for (const auto& one : cases) {
    const std::string found = matched(one.first);
    CHECK_MESSAGE(found.find(one.second) != std::string::npos, found);
  }
}

}  // namespace filter_test
