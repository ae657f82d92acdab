#include "broker/protocol/stomp/destination.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "broker/codec/amqp091/field_table.h"
#include "broker/runtime/text/base64.h"
#include "broker/runtime/text/digest.h"
#include "cluster/metadata/queue_settings.h"

namespace ringtail::broker {

namespace {

struct Prefix {
  std::string_view text;
  std::string_view name;  // in errors
};
// In the order of StompDestination::Kind.
constexpr std::array<Prefix, 6> kPrefixes = {{{"/temp-queue", "temp_queue"},
                                              {"/exchange", "exchange"},
                                              {"/topic", "topic"},
                                              {"/queue", "queue"},
                                              {"/amq/queue", "amqqueue"},
                                              {"/reply-queue", "reply_queue"}}};

std::string_view without_spaces(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
  return text.substr(0, text.find_last_not_of(' ') + 1);
}

void assign_unescaped(std::string& out, std::string_view text) {
  out = text;
  for (std::size_t at = out.find("%2F"); at != std::string::npos; at = out.find("%2F", at + 1))
    out.replace(at, 3, "/");
}

void append_escaped(std::string& out, std::string_view text) {
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '/' || c == '%' || byte < 32 || byte > 127) {
      out += fmt::format("%{:02X}", byte);
    } else {
      out += c;
    }
  }
}

// As Erlang's external term format has a list of bytes.
void append_erlang_string(std::string& out, std::string_view text) {
  if (text.empty()) return out.push_back(106);
  out += {107, static_cast<char>(text.size() >> 8), static_cast<char>(text.size())};
  out += text;
}

// Converts the header, if the frame has it, to the argument's type. The declaration checks its
// range.
StompRefusal read_argument_header(const stomp::Frame& frame,
                                  const cluster::metadata::QueueSetting& setting,
                                  amqp::FieldTable& arguments) {
  using Type = cluster::metadata::SettingValues::Type;
  const std::string_view name = setting.name;
  const std::optional<std::string_view> given = frame.find(name);
  if (!given) return std::nullopt;
  const std::string_view text = without_spaces(*given);
  const auto must_be = [&](std::string_view what) {
    return StompError{"Invalid header",
                      fmt::format("'{}' must be {}, not '{}'\n", name, what, *given)};
  };
  if (setting.values.type == Type::kInteger) {
    std::optional<std::int64_t> number;
    if (StompRefusal refusal = read_number_header(frame, name, 0, INT64_MAX, number))
      return refusal;
    if (number) arguments.set(name, *number);
  } else if (setting.values.type == Type::kNumber) {
    double value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc() || end != text.data() + text.size()) return must_be("a number");
    arguments.set(name, value);
  } else if (setting.values.type == Type::kBoolean) {
    const std::optional<bool> enabled = frame.flag(name);
    if (!enabled) return must_be("true or false");
    arguments.set(name, *enabled);
  } else {
    arguments.set(name, text);
  }
  return std::nullopt;
}

}  // namespace

StompRefusal StompDestination::parse(std::string_view text, std::string_view topic_exchange) {
  if (text.empty()) return StompError{"Invalid destination", "Destination cannot be blank"};
  kind = Kind::kQueue;
  std::string_view name = text;
  std::string_view pattern;
  if (text.find('/') != std::string_view::npos) {
    const auto prefix = std::ranges::find_if(kPrefixes, [text](const Prefix& one) {
      return text.starts_with(one.text) &&
             (text.size() == one.text.size() || text[one.text.size()] == '/');
    });
    if (prefix == kPrefixes.end()) {
      return StompError{
          "Unknown destination",
          fmt::format("'{}' is not a valid destination.\nValid destination types are: /temp-queue, "
                      "/exchange, /topic, /queue, /amq/queue, /reply-queue/.\n",
                      text)};
    }
    kind = static_cast<Kind>(prefix - kPrefixes.begin());
    const std::string_view rest = text.substr(prefix->text.size());
    name = rest.substr(rest.empty() ? 0 : 1);
    if (const std::size_t slash = name.find('/');
        kind == Kind::kExchange && slash != std::string_view::npos) {
      pattern = name.substr(slash + 1);
      name = name.substr(0, slash);
    }
    // The name of a direct reply-to queue may have any character.
    if (name.empty() || pattern.find('/') != std::string_view::npos ||
        (kind != Kind::kReplyQueue && name.find('/') != std::string_view::npos)) {
      return StompError{"Invalid destination",
                        fmt::format("'{}' is not a valid {} destination\n", rest, prefix->name)};
    }
  }
  assign_unescaped(exchange, kind == Kind::kExchange ? name : "");
  assign_unescaped(key, kind == Kind::kExchange ? pattern : name);
  if (kind == Kind::kTopic) exchange = topic_exchange;
  if (std::max(exchange.size(), key.size()) <= runtime::kShortStringMax) return std::nullopt;
  return StompError{"Invalid destination", fmt::format("A name in '{}' has more than {} bytes\n",
                                                       text, runtime::kShortStringMax)};
}

bool is_durable_subscription(const stomp::Frame& frame) {
  return frame.flag("durable").value_or(false) || frame.flag("persistent").value_or(false);
}

// RabbitMQ's name, so that a subscription finds the queue that was migrated for it.
std::string subscription_queue_name(const StompDestination& destination,
                                    const stomp::Frame& frame) {
  if (const auto name = frame.find("x-queue-name")) return std::string(*name);
  if (!is_durable_subscription(frame)) return {};
  std::string term = {static_cast<char>(131), 104, 2};
  append_erlang_string(term, destination.key);
  append_erlang_string(term, frame.find("id").value_or(""));
  std::string name =
      base64_encode(runtime::digest(runtime::DigestAlgorithm::kMd5, term)).substr(0, 22);
  std::ranges::replace(name, '+', '-');
  std::ranges::replace(name, '/', '_');
  return "stomp-subscription-" + name;
}

StompRefusal read_number_header(const stomp::Frame& frame, std::string_view name,
                                std::int64_t lowest, std::int64_t highest,
                                std::optional<std::int64_t>& number) {
  const std::optional<std::string_view> given = frame.find(name);
  if (!given) return std::nullopt;
  const std::string_view text = without_spaces(*given);
  std::int64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size() || value < lowest ||
      value > highest) {
    return StompError{"Invalid header",
                      fmt::format("'{}' must be a whole number from {} to {}, not '{}'\n", name,
                                  lowest, highest, *given)};
  }
  number = value;
  return std::nullopt;
}

StompRefusal read_queue_headers(const StompDestination& destination, const stomp::Frame& frame,
                                QueueDeclaration& queue) {
  amqp::FieldTable arguments;
  for (const auto* setting : queue_settings(cluster::metadata::SettingOrder::kStompHeaders)) {
    if (!setting->argument.stomp) continue;
    // On its own, x-cache-ttl is a header of the message.
    if (setting->name == "x-cache-ttl" && !frame.find("x-message-deduplication")) continue;
    if (StompRefusal refusal = read_argument_header(frame, *setting, arguments)) return refusal;
  }
  queue.arguments = arguments.encode();
  const bool own = destination.has_own_queue();
  queue.durable = own ? is_durable_subscription(frame) : frame.flag("durable").value_or(true);
  queue.auto_delete = frame.flag("auto-delete").value_or(own || !queue.durable);
  queue.exclusive =
      frame.flag("exclusive")
          .value_or(own ? destination.kind == StompDestination::Kind::kExchange : !queue.durable);
  if (without_spaces(frame.find("x-queue-type").value_or("classic")) != "classic") {
    queue.durable = true;
    queue.exclusive = false;
  }
  return std::nullopt;
}

void append_destination(std::string& out, std::string_view exchange, std::string_view key) {
  const bool named = !exchange.empty() && exchange != "amq.topic";
  out += named ? "/exchange/" : exchange.empty() ? "/queue/" : "/topic/";
  if (named) append_escaped(out, exchange);
  if (named && !key.empty()) out += '/';
  append_escaped(out, key);
}

std::string reply_destination(std::string_view reply_to) {
  const bool is_destination =
      std::any_of(kPrefixes.begin() + 1, kPrefixes.end(),
                  [reply_to](const Prefix& one) { return reply_to.starts_with(one.text); });
  return fmt::format("{}{}", is_destination ? "" : "/reply-queue/", reply_to);
}

}  // namespace ringtail::broker
