#include "tools/perf/options.h"

// A repeated option is a list; a comma inside a value is the value's own.
#define CXXOPTS_VECTOR_DELIMITER '\0'
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cxxopts.hpp>
#include <exception>
#include <string_view>

#include "broker/runtime/text/percent.h"
#include "broker/runtime/text/url_parts.h"
#include "tools/perf/arguments.h"
#include "tools/perf/stamp.h"

namespace ringtail::perf {

namespace {

using runtime::Code;
using runtime::Result;
using runtime::Status;

constexpr const char* kSynopsis =
    R"(ringtail-perf - load generator and message verifier for any AMQP 0-9-1 broker

Usage:
  ringtail-perf [throughput] [options]     publish as fast as possible, or at --rate
  ringtail-perf latency [options]          publish at a fixed rate (default: 10000 messages/s of
                                           1 KiB for 30 s, of which the first 2 s are warm-up)
  ringtail-perf connections --count N [--hold S]   hold N idle connections with one channel each
  ringtail-perf queues --count N [--delete]        declare (or delete) N queues
  ringtail-perf ready [--messages M]               wait until the broker accepts a connection

Ctrl-C stops publishing, drains the queues and prints the report; a second Ctrl-C prints it at once.
The exit code is 0 on success, 1 on failure and 2 for an invalid command line.

Each message carries a run ID, a producer ID, a sequence number and its scheduled send time. Latency
is measured from that time, so it includes broker stalls. Sequence numbers reveal lost, duplicated
and reordered messages; any of these fails the run.

Examples:
  Throughput of one queue with small messages and automatic acknowledgements:
    ringtail-perf --auto-ack --duration 10
  Four durable queues with persistent messages, confirms, manual acknowledgements and JSON output:
    ringtail-perf --queues 4 --producers 4 --consumers 4 --durable --persistent --size 1024 \
                  --confirm 1000 --prefetch 1000 --duration 30 --warmup 5 --json
  Latency at a sustainable rate, on another host and vhost:
    ringtail-perf latency --uri amqp://app:secret@10.0.0.7:5672/shop --rate 5000 --auto-ack
)";

using Text = std::string;
using Texts = std::vector<std::string>;

template <typename T>
auto of() {
  return cxxopts::value<T>();
}

constexpr std::uint16_t kTlsPort = 5671;
constexpr const char* kGroups[] = {"Connection", "Queues and routing",  "Producers",
                                   "Consumers",  "Duration and checks", "Report"};

// clang-format off: one option a line reads better than what it makes of it
void add_places(cxxopts::Options& parser) {
  parser.add_options(kGroups[0])(
      "uri", "brokers, used round-robin: amqp[s]://user:password@host:port/vhost or host:port",
      cxxopts::value<Text>()->default_value("amqp://guest:guest@127.0.0.1/"),
      "U[,U...]")("producer-uri", "brokers for producers (default: --uri)", of<Text>(), "U[,U...]")(
      "consumer-uri", "brokers for consumers (default: --uri)", of<Text>(), "U[,U...]")(
      "tls", "use TLS for all brokers, like amqps:// (default port: 5671)")(
      "ca-file", "trusted CA certificates (PEM); without it, server certificates are not verified",
      of<Text>(), "FILE")("heartbeat", "heartbeat timeout in seconds (default: 0, disabled)",
                          of<std::uint16_t>(), "S");
  parser.add_options(kGroups[1])("q,queues", "number of queues (default: 1)", of<int>(), "N")(
      "queue", "queue name; several queues are named NAME-0, NAME-1, ... (default: perf)",
      of<Text>(), "NAME")("durable", "declare durable queues and a durable exchange")(
      "auto-delete", "declare auto-delete queues")(
      "queue-arg", "queue argument; V is true, false, a number, [a,b] or a string; repeatable",
      of<Texts>(),
      "K=V")("exchange", "publish to this exchange and bind the queues to it", of<Text>(), "NAME")(
      "exchange-type", "exchange type; fanout copies each message to every queue (default: direct)",
      of<Text>(),
      "T")("routing-key",
           "routing key for all messages; every queue gets a copy (default: the queue name)",
           of<Text>(), "KEY")("binding-key", "binding key (default: the routing key)", of<Text>(),
                              "KEY")("existing", "use existing queues; declare and delete nothing")(
      "keep", "do not delete the queues after the run");
}

void add_load(cxxopts::Options& parser) {
  parser.add_options(kGroups[2])(
      "x,producers", "number of producers, one connection each (default: 1)", of<int>(), "N")(
      "s,size", "message body size in bytes, at least 16 (default: 16)", of<std::size_t>(), "N")(
      "persistent", "publish persistent messages (delivery mode 2)")(
      "mandatory", "set the mandatory flag and count returned messages")(
      "delay",
      "delay each message by MS, or by a random time in the range, in a delayed exchange (default "
      "name: perf); latency excludes the delay",
      of<Text>(), "MS[..MS]")("c,confirm",
                              "use publisher confirms, with at most N unconfirmed messages per "
                              "producer (default: 0, disabled)",
                              of<std::uint32_t>(), "N")(
      "r,rate", "total messages per second across all producers; 0 for no limit", of<double>(),
      "R")("key-header", "give each message a key in this header, for groups or deduplication",
           of<Text>(), "NAME")("keys", "use N keys in turn (default: 0, every key is unique)",
                               of<std::uint64_t>(), "N");
  parser.add_options(kGroups[3])("y,consumers",
                                 "number of consumers, one connection each (default: 1)", of<int>(),
                                 "N")("a,auto-ack", "use automatic acknowledgement mode")(
      "requeue", "requeue each delivery with basic.nack instead of acknowledging it")(
      "ack-batch", "acknowledge N deliveries at a time (default: 1)", of<std::uint32_t>(), "N")(
      "p,prefetch", "prefetch count (default: 0, no limit)", of<std::uint16_t>(), "N")(
      "consumer-arg", "consumer argument, in the format of --queue-arg", of<Texts>(), "K=V")(
      "resubscribe", "subscribe again when the broker cancels the consumer");
}

void add_rest(cxxopts::Options& parser) {
  parser.add_options(kGroups[4])(
      "d,duration", "publish for S seconds (default: 10, unless --count is given)", of<double>(),
      "S")("n,count",
           "total number of messages across all producers, or the number of connections or queues",
           of<std::uint64_t>(),
           "N")("w,warmup", "exclude the first S seconds from rates and latencies (default: 0)",
                of<double>(), "S")("drain",
                                   "after publishing, wait until no message arrives for S seconds; "
                                   "0 skips the wait and the check for lost messages (default: 10)",
                                   of<double>(), "S")(
      "allow", "faults to tolerate: lost, duplicated, reordered", of<Text>(), "F[,F...]")(
      "hold", "connections command: hold them for S seconds (default: until interrupted)",
      of<double>(), "S")("delete", "queues command: delete the queues instead of declaring them")(
      "pipeline", "queues command: maximum outstanding requests (default: 1)", of<std::uint64_t>(),
      "N")("messages", "ready command: wait until the queue holds M messages", of<std::int64_t>(),
           "M");
  parser.add_options(kGroups[5])("json", "print the report as one JSON object on stdout")(
      "label", "label to include in the JSON report", of<Text>(), "TEXT")(
      "interval", "seconds between progress lines on stderr; 0 for none (default: 1)", of<double>(),
      "S")("version", "print the version")("h,help", "print this help");
  parser.add_options()("command", "", of<Text>());
}
// clang-format on

cxxopts::Options make_parser() {
  cxxopts::Options parser("ringtail-perf", "");
  add_places(parser);
  add_load(parser);
  add_rest(parser);
  parser.parse_positional({"command"});
  parser.set_width(100);
  return parser;
}

std::string help_text(const cxxopts::Options& parser) {
  std::string groups =
      parser.help({kGroups[0], kGroups[1], kGroups[2], kGroups[3], kGroups[4], kGroups[5]});
  // The library puts a usage line of its own in front; the synopsis says it better. It also calls
  // each group "... options".
  const std::size_t first = groups.find(std::string(" ") + kGroups[0]);
  if (first != std::string::npos) groups.erase(0, first);
  for (const char* group : kGroups) {
    const std::string heading = std::string(" ") + group + " options:";
    const std::size_t at = groups.find(heading);
    if (at != std::string::npos) groups.replace(at, heading.size(), std::string(group) + ":");
  }
  return std::string(kSynopsis) + "\n" + groups;
}

Status bad(const std::string& text) { return Status(Code::kInvalid, text); }

template <typename T>
void take(const cxxopts::ParseResult& parsed, const char* name, T& into) {
  if (parsed.count(name) != 0) into = parsed[name].as<T>();
}
void take_flag(const cxxopts::ParseResult& parsed, const char* name, bool& into) {
  if (parsed.count(name) != 0) into = parsed[name].as<bool>();
}

std::vector<std::string> split(const std::string& list) {
  std::vector<std::string> items;
  std::size_t from = 0;
  while (from <= list.size()) {
    const std::size_t comma = std::min(list.find(',', from), list.size());
    if (comma > from) items.push_back(list.substr(from, comma - from));
    from = comma + 1;
  }
  return items;
}

Status take_targets(const cxxopts::ParseResult& parsed, const char* name,
                    std::vector<Target>& into) {
  into.clear();
  for (const std::string& item : split(parsed[name].as<std::string>())) {
    Result<Target> target = parse_target(item, parsed.count("tls") != 0);
    if (!target.ok()) return target.status().within(fmt::format("--{}", name));
    into.push_back(std::move(target).value());
  }
  return into.empty() ? bad(fmt::format("--{} names no broker", name)) : Status();
}

Status take_arguments(const cxxopts::ParseResult& parsed, const char* name, ArgumentList& into) {
  if (parsed.count(name) == 0) return {};
  for (const std::string& item : parsed[name].as<std::vector<std::string>>()) {
    const std::size_t equals = item.find('=');
    if (equals == std::string::npos || equals == 0) {
      return bad(fmt::format("--{} {}: want NAME=VALUE", name, item));
    }
    into.emplace_back(item.substr(0, equals), item.substr(equals + 1));
  }
  return {};
}

Status take_command(const std::string& name, Options& options) {
  options.command = Command::kLoad;
  if (name == "throughput" || name == "run") return {};
  if (name == "latency") {
    options.rate = 10000;
    options.body_size = 1024;
    options.duration_s = 30;
    options.warmup_s = 2;
    return {};
  }
  if (name == "connections") options.command = Command::kConnections;
  if (name == "queues") options.command = Command::kQueues;
  if (name == "ready") options.command = Command::kReady;
  return options.command == Command::kLoad ? bad("unknown command " + name) : Status();
}

Status take_allow(const cxxopts::ParseResult& parsed, Options& options) {
  if (parsed.count("allow") == 0) return {};
  for (const std::string& kind : split(parsed["allow"].as<std::string>())) {
    if (kind == "lost") {
      options.fail_on_lost = false;
    } else if (kind == "duplicated") {
      options.fail_on_duplicated = false;
    } else if (kind == "reordered") {
      options.fail_on_reordered = false;
    } else {
      return bad("--allow " + kind + ": want lost, duplicated or reordered");
    }
  }
  return {};
}

Status take_delay(const cxxopts::ParseResult& parsed, Options& options) {
  if (parsed.count("delay") == 0) return {};
  const auto& text = parsed["delay"].as<std::string>();
  const char* const end = text.data() + text.size();
  auto read = std::from_chars(text.data(), end, options.delay_min_ms);
  options.delay_max_ms = options.delay_min_ms;
  if (read.ec == std::errc() && std::string_view(read.ptr, end).starts_with("..")) {
    read = std::from_chars(read.ptr + 2, end, options.delay_max_ms);
  }
  if (read.ec != std::errc() || read.ptr != end || options.delay_max_ms < options.delay_min_ms ||
      options.delay_max_ms == 0) {
    return bad(fmt::format("--delay {}: want MS or MS..MS, milliseconds", text));
  }
  if (options.exchange.empty()) options.exchange = "perf";
  if (options.delay_min_ms < options.delay_max_ms) options.fail_on_reordered = false;
  if (parsed.count("drain") == 0) options.drain_s += options.delay_max_ms / 1000.0;
  return {};
}

Status take_values(const cxxopts::ParseResult& parsed, Options& options) {
  std::vector<Target> all;
  RT_TRY(take_targets(parsed, "uri", all));
  options.control = all.front();
  options.producer_targets = all;
  options.consumer_targets = all;
  if (parsed.count("producer-uri") != 0) {
    RT_TRY(take_targets(parsed, "producer-uri", options.producer_targets));
  }
  if (parsed.count("consumer-uri") != 0) {
    RT_TRY(take_targets(parsed, "consumer-uri", options.consumer_targets));
  }
  take(parsed, "ca-file", options.ca_file);
  const auto uses_tls = [](const std::vector<Target>& targets) {
    return std::any_of(targets.begin(), targets.end(), [](const Target& t) { return t.tls; });
  };
  if (!options.ca_file.empty() && !options.control.tls && !uses_tls(options.producer_targets) &&
      !uses_tls(options.consumer_targets)) {
    return bad("--ca-file needs --tls or amqps://");
  }
  take(parsed, "heartbeat", options.heartbeat_s);
  take(parsed, "queues", options.queues);
  take(parsed, "queue", options.queue_name);
  take_flag(parsed, "durable", options.durable);
  take_flag(parsed, "auto-delete", options.auto_delete);
  take(parsed, "exchange", options.exchange);
  take(parsed, "exchange-type", options.exchange_type);
  take(parsed, "routing-key", options.routing_key);
  take(parsed, "binding-key", options.binding_key);
  take_flag(parsed, "existing", options.existing);
  take_flag(parsed, "keep", options.keep);
  take(parsed, "producers", options.producers);
  take(parsed, "size", options.body_size);
  take_flag(parsed, "persistent", options.persistent);
  take_flag(parsed, "mandatory", options.mandatory);
  take(parsed, "confirm", options.confirm_window);
  take(parsed, "rate", options.rate);
  take(parsed, "key-header", options.key_header);
  take(parsed, "keys", options.keys);
  take(parsed, "consumers", options.consumers);
  take_flag(parsed, "auto-ack", options.auto_ack);
  take_flag(parsed, "requeue", options.requeue);
  take(parsed, "ack-batch", options.ack_batch);
  take(parsed, "prefetch", options.prefetch);
  take_flag(parsed, "resubscribe", options.resubscribe);
  take(parsed, "duration", options.duration_s);
  take(parsed, "count", options.count);
  take(parsed, "warmup", options.warmup_s);
  take(parsed, "drain", options.drain_s);
  take(parsed, "hold", options.hold_s);
  take_flag(parsed, "delete", options.delete_only);
  take(parsed, "pipeline", options.pipeline);
  take(parsed, "messages", options.wait_messages);
  take_flag(parsed, "json", options.json);
  take(parsed, "label", options.label);
  take(parsed, "interval", options.interval_s);
  RT_TRY(take_allow(parsed, options));
  RT_TRY(take_delay(parsed, options));
  RT_TRY(take_arguments(parsed, "queue-arg", options.queue_arguments));
  return take_arguments(parsed, "consumer-arg", options.consumer_arguments);
}

void choose_spread(Options& options) {
  if (options.exchange.empty()) return;
  const std::string& type = options.exchange_type;
  if (type == "fanout" || type == "headers" || !options.routing_key.empty()) {
    options.spread = Spread::kAll;
  }
  const bool known = type == "direct" || type == "topic" || type == "fanout" || type == "headers";
  if (options.existing || !known || !options.binding_key.empty()) {
    options.spread = Spread::kOneOfAll;
  }
}

Status check(const cxxopts::ParseResult& parsed, Options& options) {
  if (options.body_size < kStampSize) return bad("--size: at least 16 bytes, for the stamp");
  if (options.queues < 1 || options.queues > 1000000) return bad("--queues: 1 to 1000000");
  if (options.producers < 0 || options.producers > kMaxProducers) {
    return bad(fmt::format("--producers: 0 to {}", kMaxProducers));
  }
  if (options.consumers < 0 || options.consumers > 100000) return bad("--consumers: 0 to 100000");
  if (options.ack_batch == 0) return bad("--ack-batch: at least 1");
  if (options.requeue && options.auto_ack) return bad("--requeue excludes --auto-ack");
  if (options.keys != 0 && options.key_header.empty()) return bad("--keys needs --key-header");
  if (options.key_header.size() > 255 || options.key_header == "x-delay") {
    return bad("--key-header: a name of at most 255 bytes, other than x-delay");
  }
  if (options.pipeline == 0) return bad("--pipeline: at least 1");
  const double times[] = {options.rate, options.duration_s, options.warmup_s, options.drain_s,
                          options.interval_s};
  for (const double value : times) {
    if (!(value >= 0 && value <= 1e9)) return bad("rates and times: 0 to 1000000000");
  }
  if (options.exchange.empty() && !options.routing_key.empty()) {
    return bad("--routing-key needs --exchange");
  }
  if (options.command == Command::kLoad) {
    if (options.producers == 0 && options.consumers == 0) return bad("no clients to run");
    if (options.count != 0 && parsed.count("duration") == 0) options.duration_s = 0;
    const bool endless = options.count == 0 && options.duration_s == 0;
    if (endless && options.producers > 0) options.duration_s = 10;
    if (endless && options.producers == 0 && options.drain_s == 0) {
      return bad("draining without an end: give --count, --duration or --drain");
    }
    if (options.duration_s > 0 && options.warmup_s >= options.duration_s) {
      return bad("--warmup must be shorter than --duration");
    }
    return {};
  }
  if (options.command == Command::kReady) return {};
  if (options.count == 0 || options.count > 1000000) return bad("--count: 1 to 1000000");
  options.connections = static_cast<int>(options.count);
  if (options.command == Command::kQueues) options.queues = static_cast<int>(options.count);
  return {};
}

Result<Options> read_parsed(const cxxopts::Options& parser, const cxxopts::ParseResult& parsed) {
  Options options;
  if (parsed.count("help") != 0) {
    options.command = Command::kHelp;
    options.text = help_text(parser);
    return options;
  }
  if (parsed.count("version") != 0) {
    options.command = Command::kVersion;
    return options;
  }
  if (!parsed.unmatched().empty()) return bad("unexpected argument " + parsed.unmatched().front());
  if (parsed.count("command") != 0) {
    RT_TRY(take_command(parsed["command"].as<std::string>(), options));
  }
  RT_TRY(take_values(parsed, options));
  RT_TRY(check(parsed, options));
  RT_TRY(check_arguments(options.queue_arguments));
  RT_TRY(check_arguments(options.consumer_arguments));
  choose_spread(options);
  return options;
}

// --- targets ---

Status decode_target_part(std::string_view text, std::string& decoded) {
  auto plain = runtime::percent_decode(text);
  if (!plain) return bad(fmt::format("bad percent escape in {}", text));
  decoded = std::move(*plain);
  return {};
}

}  // namespace

std::string Target::name() const {
  return host.find(':') == std::string::npos ? fmt::format("{}:{}", host, port)
                                             : fmt::format("[{}]:{}", host, port);
}

std::string Options::queue_at(int index) const {
  return queues == 1 ? queue_name : fmt::format("{}-{}", queue_name, index);
}

std::string Options::key_at(int index) const {
  return routing_key.empty() ? queue_at(index) : routing_key;
}

Result<Target> parse_target(const std::string& text, bool tls) {
  const runtime::UrlParts parts = runtime::split_url(text, runtime::UrlQuery::kNever);
  const std::string_view scheme = parts.scheme.value_or("amqp");
  if (scheme != "amqp" && scheme != "amqps") {
    return bad("only amqp:// and amqps:// are understood: " + text);
  }
  Target target;
  target.tls = tls || scheme == "amqps";
  if (parts.target.size() > 1) RT_TRY(decode_target_part(parts.target.substr(1), target.vhost));
  if (parts.user) RT_TRY(decode_target_part(*parts.user, target.user));
  if (parts.password) RT_TRY(decode_target_part(*parts.password, target.password));
  const auto port = parts.port_or(target.tls ? kTlsPort : target.port);
  if (!port) return bad(fmt::format("bad port in {}", parts.host_and_port));
  target.port = *port;
  if (!parts.host.empty()) target.host = parts.host;
  target.server_name = target.host;
  return target;
}

Result<Options> parse_options(int argc, const char* const* argv) {
  // The library reports what it does not like by throwing.
  try {
    cxxopts::Options parser = make_parser();
    return read_parsed(parser, parser.parse(argc, argv));
  } catch (const std::exception& error) {
    return Status(Code::kInvalid, error.what());
  }
}

}  // namespace ringtail::perf
