// The keys of AMQP listeners, limits and storage.
#include <algorithm>
#include <array>
#include <limits>

#include "broker/runtime/config_key.h"

namespace ringtail::runtime {

namespace {

std::string apply_listener(ConfigDraft& draft, std::string_view value) {
  std::uint64_t port = 0;
  if (draft.part == "default" && parse_whole_number(value, port)) {
    return apply_amqp_port(draft, value);
  }
  std::string rule =
      apply_listener_value(draft.extra_ports, draft.config.extra_amqp_listeners, value);
  if (rule.empty()) draft.tcp_listener_given = true;
  return rule;
}

std::string apply_handshake_timeout(ConfigDraft& draft, std::string_view value) {
  constexpr std::uint32_t kLongest = std::numeric_limits<std::uint32_t>::max();
  std::uint64_t time_ms = kLongest;
  if (value != "infinity" &&
      (!parse_whole_number(value, time_ms) || time_ms < 1 || time_ms > kLongest)) {
    return "is not a time (in milliseconds, at least 1; or infinity)";
  }
  draft.config.handshake_timeout_ms = static_cast<std::uint32_t>(time_ms);
  return {};
}

std::string apply_watermark_part(ConfigDraft& draft, std::string_view value) {
  double fraction = 0;
  if (!parse_fraction(value, fraction) || fraction > 1) {
    return "is not a part of memory (0 to 1: 0.4)";
  }
  draft.config.memory_high_watermark_fraction = fraction;
  return {};
}

std::string apply_watermark_size(ConfigDraft& draft, std::string_view value) {
  std::uint64_t bytes = 0;
  if (!parse_size(value, bytes) || bytes == 0) return std::string(kSizeRule);
  draft.config.memory_high_watermark = bytes;
  return {};
}

std::string apply_disk_limit_absolute(ConfigDraft& draft, std::string_view value) {
  std::uint64_t bytes = 0;
  if (!parse_size(value, bytes)) return std::string(kSizeRule);
  draft.config.disk_free_limit = bytes;
  draft.disk_limit_absolute = true;
  return {};
}

std::string apply_none_listener(ConfigDraft& draft, std::string_view value) {
  if (value != "none") return "is not 'none' (ports go to listeners.tcp.default)";
  draft.tcp_none = true;
  return {};
}

std::string apply_product(ConfigDraft& draft, std::string_view value) {
  return apply_text(draft.config.product, value);
}
std::string apply_cluster_name(ConfigDraft& draft, std::string_view value) {
  return apply_text(draft.config.cluster_name, value);
}

std::string apply_product_version(ConfigDraft& draft, std::string_view value) {
  return apply_text(draft.config.product_version, value);
}

std::string apply_proxy_protocol(ConfigDraft& draft, std::string_view value) {
  return apply_boolean(draft.config.proxy_protocol, value);
}

std::string apply_memory_override(ConfigDraft& draft, std::string_view value) {
  return parse_size(value, draft.config.memory_override) ? "" : std::string(kSizeRule);
}

std::string apply_backlog(ConfigDraft& draft, std::string_view value) {
  std::uint64_t backlog = 0;
  if (!parse_whole_number(value, backlog) || backlog < 1 || backlog > 65535) {
    return "is not a backlog (1 to 65535 connections)";
  }
  draft.config.tcp_backlog = static_cast<std::uint16_t>(backlog);
  return {};
}

template <auto kLimit>
std::string apply_count_limit(ConfigDraft& draft, std::string_view value) {
  std::uint64_t limit = 0;
  std::string rule = apply_limit(limit, value, std::numeric_limits<std::uint32_t>::max());
  if (rule.empty()) draft.config.*kLimit = static_cast<std::uint32_t>(limit);
  return rule;
}

std::string apply_scrub_interval(ConfigDraft& draft, std::string_view value) {
  std::uint64_t seconds = 0;
  if (!parse_whole_number(value, seconds) || seconds > 31'536'000) {
    return "is not a number of seconds up to 31536000 (0 turns the scrub off)";
  }
  draft.config.scrub_interval_s = seconds;
  return {};
}

std::string apply_scrub_rate(ConfigDraft& draft, std::string_view value) {
  std::uint64_t bytes = 0;
  if (!parse_size(value, bytes) || bytes < 100'000) return "is not a size of at least 100kB";
  draft.config.scrub_bytes_per_s = bytes;
  return {};
}

std::string apply_queue_memory_budget(ConfigDraft& draft, std::string_view value) {
  std::uint64_t bytes = 0;
  if (!parse_size(value, bytes) || bytes < 1'000'000) return "is not a size of at least 1MB";
  draft.config.queue_memory_budget = bytes;
  return {};
}

constexpr std::array kNodeKeys = {
    applied("listeners.tcp.**", apply_listener,
            "`port`, on every address of `bind`, or `address:port`; replaces the default listener"),
    applied("listeners.tcp", apply_none_listener, "`none`: no listener for plain AMQP"),
    applied("tcp_listen_options.backlog", apply_backlog,
            "connections that wait to be accepted; 1024, cut at `net.core.somaxconn`"),
    applied("proxy_protocol", apply_proxy_protocol,
            "`true`: every AMQP connection must begin with a [PROXY "
            "header](CONFIGURATION.md#behind-a-proxy)"),
    applied("handshake_timeout", apply_handshake_timeout,
            "milliseconds that a client has to log in; 10000"),
    applied("product.name", apply_product, "`product` in the server properties; `Ringtail`"),
    applied("product.version", apply_product_version, "`version` in the server properties"),
    applied("cluster_name", apply_cluster_name,
            "the name of a new cluster; by default that of its first node"),
    applied("connection_max ranch_connection_max max_connections",
            apply_count_limit<&Config::connection_max>,
            "AMQP connections of the node; 0 and `infinity` (the default) are no limit"),
    applied("max_channels_per_connection", apply_channel_max, "as `--channel-max`"),
    applied("consumer_max_per_channel", apply_count_limit<&Config::consumer_max_per_channel>,
            "no limit by default"),
    applied("vhost_max", apply_count_limit<&Config::vhost_max>, "no limit by default"),
    applied("cluster_queue_limit", apply_count_limit<&Config::cluster_queue_limit>,
            "no limit by default"),
    applied("vm_memory_high_watermark.relative", apply_watermark_part,
            "a part of the memory, 0 to 1; 0 blocks all publishers"),
    applied("vm_memory_high_watermark.absolute", apply_watermark_size,
            "a size; overrides the relative one"),
    applied("total_memory_available_override_value", apply_memory_override,
            "the memory to which relative limits refer; by default that of the machine or cgroup"),
    applied("vm_memory_high_watermark_paging_ratio memory_high_watermark_paging_ratio",
            apply_paging_ratio,
            "the part of the watermark from which queues without persistent messages are paged "
            "out; 0.5; above 1 they never are"),
    applied("queue_memory_budget", apply_queue_memory_budget,
            "the [memory](CONFIGURATION.md#memory) that all queues share for messages that can be "
            "on disk; 64MiB, at least 1MB, and a quarter of the watermark if that is less"),
    applied("disk_free_limit.absolute", apply_disk_limit_absolute,
            "a size; overrides the relative one"),
    applied("disk_free_limit.relative", apply_disk_limit_relative, "a multiple of the memory"),
    applied("scrub.interval", apply_scrub_interval,
            "seconds between two [scrubs](RECOVERY.md#the-scrub); 86400; 0 turns them off"),
    applied("scrub.rate", apply_scrub_rate, "bytes read per second; 8MB, at least 100kB"),
};

}  // namespace

std::span<const ConfigKey> node_keys() { return kNodeKeys; }

}  // namespace ringtail::runtime
