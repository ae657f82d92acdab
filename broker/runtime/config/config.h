// What an operator sets: command-line flags, a rabbitmq.conf-style file, defaults. A flag beats the
// file, the file beats the default; an unknown key or a bad value is an error that names the key,
// the value and the rule.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "broker/runtime/config/auth_config.h"
#include "broker/runtime/config/erlang_term.h"
#include "broker/runtime/config/protocols.h"
#include "broker/runtime/limits.h"
#include "broker/runtime/log/log_output.h"
#include "broker/runtime/status.h"

namespace ringtail::runtime {

struct ListenAddress {
  std::string address;  // numeric
  std::uint16_t port = 0;
};

struct PeerAddress {
  std::string host;  // a name or a numeric address
  std::uint16_t port = 0;
};

// "host:port", "[::1]:port", "host", "name@host"; without a port the usual one.
bool parse_peer(std::string_view text, PeerAddress& out);

// What partitions mean in RabbitMQ. Here a minority never changes metadata;
// docs/concepts/partitions.md says what is left of each.
enum class PartitionHandling : unsigned char {
  kIgnore,
  kPauseMinority,
  kPauseIfAllDown,
  kAutoheal,
};

// Which certificates of a peer's chain are looked up in revocation lists.
enum class CrlCheck : unsigned char {
  kNone,
  kPeer,        // its own
  kChain,       // all
  kBestEffort,  // all whose issuer has a current list
};

// ssl_options.* of RabbitMQ.
struct TlsConfig {
  std::string keys = "ssl_options";  // what they are called in a file, for errors
  std::string cert_file = {};        // PEM; needed with amqps_port
  std::string key_file = {};         // PEM; needed with amqps_port
  std::string key_password = {};
  std::string ca_file = {};                // PEM; whose signatures on client certificates count
  bool verify_peer = false;                // ask for a certificate, refuse one that does not verify
  bool fail_if_no_peer_cert = false;       // with verify_peer: refuse a client that shows none
  unsigned depth = 10;                     // intermediate certificates
  std::vector<std::string> versions = {};  // "tlsv1.2", "tlsv1.3"; empty: both
  std::vector<std::string> ciphers = {};   // OpenSSL names; empty: OpenSSL's defaults
  bool honor_cipher_order = true;
  bool reuse_sessions = true;
  CrlCheck crl_check = CrlCheck::kNone;
  std::vector<std::string> crl_directories = {};
  std::uint32_t handshake_timeout_ms = 5000;
};

// The management interface beside its plain port, and the metrics.
struct HttpConfig {
  std::uint16_t tls_port = 0;  // management.ssl.port; 0: off
  TlsConfig tls = {.keys = "management.ssl"};
  // Of pages elsewhere that a browser lets read answers; "*" is any. Empty: none.
  std::vector<std::string> cors_origins = {};
  std::uint32_t cors_max_age_s = 1800;
  std::string path_prefix = {};  // in front of every path: "/broker"; empty: none
  // Prometheus asks here; 0: any free port.
  std::uint16_t metrics_port = 15692;
  bool metrics_enabled = true;
  std::string metrics_path = "/metrics";  // without a slash at its end
  bool metrics_per_object = false;        // /metrics has a sample for each queue, not their sum
  std::uint16_t metrics_tls_port = 0;     // prometheus.ssl.port; 0: off
  TlsConfig metrics_tls = {.keys = "prometheus.ssl"};
  // The one numeric address of each of the four listeners; empty: every address of `bind`.
  std::string address = {};
  std::string tls_address = {};
  std::string metrics_address = {};
  std::string metrics_tls_address = {};
  bool metrics_need_login = false;
  // Sent with every response of the management ports.
  std::map<std::string, std::string> headers = {};
  // management.restrictions.*; they do not bind the local socket.
  bool operator_policies_locked = false;
  bool quorum_replicas_locked = false;
};

// The listeners of one of kServices. An empty address stands for every address of `bind`.
struct ServiceConfig {
  std::vector<ListenAddress> listeners = {};
  std::vector<ListenAddress> tls_listeners = {};
  bool no_default_listener = false;  // which its plug-in opens if `listeners` is empty
  bool proxy_protocol = false;
  // --- WebSocket ---
  TlsConfig tls = {};  // without a certificate, ssl_options apply
  std::string path = "/ws";
  std::vector<std::string> origins = {};  // empty: any
};

// cluster_formation.*, beyond the fixed list.
struct DiscoveryConfig {
  enum class Backend : unsigned char { kList, kDns, kKubernetes };
  Backend backend = Backend::kList;
  std::string hostname = "discovery.eng.example.local";  // RabbitMQ's default
  std::string seed_node = {};                            // empty: the first ordinal
  std::uint32_t ordinal_start = 0;
  std::uint32_t size_hint = 0;  // 0: unknown
};

inline constexpr const char* kZoneTag = "zone";

struct ClusterConfig {
  // For peers, on every address of `bind`; 0: any free port.
  std::uint16_t port = kClusterPort;
  // What peers are told to connect to; empty: the host of the node's name.
  std::string host;
  std::vector<PeerAddress> join;  // any members of the cluster to join; empty: none
  // cluster_formation.classic_config.nodes.*: names (name@host) of those that begin as one cluster.
  std::vector<std::string> peers;
  DiscoveryConfig discovery;
  std::string address;      // the one address of the cluster port; empty: every address of `bind`
  std::string cookie_file;  // empty: `cookie` in the data directory
  std::string previous_cookie_file;  // empty: `previous_cookie` there, if it exists
  // Of the links, cluster_ssl_options.*; without a certificate they are not encrypted.
  TlsConfig tls = {
      .keys = "cluster_ssl_options", .verify_peer = true, .fail_if_no_peer_cert = true};
  std::uint32_t heartbeat_ms = 250;
  std::uint32_t lease_ms = 1500;
  std::uint32_t node_down_ms = 2000;
  std::uint32_t disk_timeout_ms = 4000;
  std::uint64_t replica_grace_period_s = 300;
  PartitionHandling partition_handling = PartitionHandling::kPauseMinority;
  bool witness = false;  // the node votes, holds no queues and serves no AMQP clients
  std::map<std::string, std::string> node_tags = {};  // "zone" affects placement
};

// Which part of a client's certificate is the user name (mechanism EXTERNAL).
enum class CertLogin : unsigned char { kDistinguishedName, kCommonName, kSubjectAltName };

// For new passwords.
struct PasswordRules {
  std::uint64_t min_length = 0;
  std::string pattern = {};  // empty: any
  std::string hashing = "rabbit_password_hashing_sha256";
};

// What a new virtual host gets if its name matches `vhost_pattern`.
struct DefaultPolicy {
  std::string vhost_pattern = ".*";
  std::string queue_pattern = ".*";
  std::string apply_to = "all";
  std::map<std::string, std::variant<std::int64_t, std::string, std::vector<std::string>>>
      definition = {};
};
struct DefaultLimits {
  std::string vhost_pattern = ".*";
  std::optional<std::uint64_t> max_connections = {};
  std::optional<std::uint64_t> max_queues = {};
};
struct DefaultUser {
  std::string vhost_pattern = ".*";
  std::string password = {};  // empty: none
  std::vector<std::string> tags = {};
  std::string configure = ".*";
  std::string write = ".*";
  std::string read = ".*";
};
struct VhostDefaults {
  std::map<std::string, DefaultPolicy> policies;
  std::map<std::string, DefaultLimits> limits;
  std::map<std::string, DefaultUser> users;
};

// A shovel of advanced.config. It runs on this node only.
struct StaticShovelConfig {
  std::string name;
  ErlangTerm terms;  // its settings
};

struct Config {
  std::string node_name;  // name@host
  std::string data_dir;
  std::vector<std::string> bind = {"127.0.0.1", "::1"};
  // On every address of `bind`; 0: any free port.
  std::uint16_t amqp_port = 5672;
  // listeners.tcp.N = ip:port, or port (then on every address of `bind`). As in RabbitMQ they take
  // the place of amqp_port, which then counts only where it is given too; listeners.tcp = none
  // empties both. Listen on all of these, and on amqp_port where amqp_listener_enabled.
  std::vector<ListenAddress> extra_amqp_listeners;
  bool amqp_listener_enabled = true;
  // AMQP over TLS, on every address of `bind`; 0: off. listeners.ssl.N as listeners.tcp.N.
  std::uint16_t amqps_port = 0;
  std::vector<ListenAddress> extra_amqps_listeners;
  TlsConfig tls;
  CertLogin cert_login = CertLogin::kDistinguishedName;
  std::string cert_login_san_type;  // empty: dns, or email where a certificate has no DNS name
  std::uint64_t cert_login_san_index = 0;
  bool proxy_protocol = false;  // AMQP connections begin with a PROXY header
  std::array<ServiceConfig, kServices.size()> services = {{{},
                                                           {},
                                                           {.tls = {.keys = "web_mqtt.ssl"}},
                                                           {.tls = {.keys = "web_stomp.ssl"}},
                                                           {.tls = {.keys = "web_amqp.ssl"}},
                                                           {}}};
  PluginNames plugins;  // enabled when the node started
  MqttConfig mqtt;
  StompConfig stomp;
  Amqp10Config amqp10;
  StreamProtocolConfig stream;
  InterceptorConfig interceptors;
  // HTTP, on every address of `bind`; kept apart from 0, which is any free port.
  std::uint16_t management_port = 15672;
  bool management_enabled = true;
  HttpConfig http;
  std::string definitions_file;  // load_definitions; empty: none
  // Connections that the kernel keeps for a listener until they are accepted.
  std::uint16_t tcp_backlog = kListenBacklog;
  unsigned shards = 0;                    // set by parse_command_line(): cores available less one
  std::string config_file;                // empty: none
  std::vector<std::string> config_files;  // that one, those of conf.d and those included
  // Empty: none is read.
  std::string advanced_config_file;
  bool advanced_config_is_named = false;  // otherwise it must not stop the start
  std::vector<StaticShovelConfig> static_shovels;
  LogLevel log_level = LogLevel::kInfo;
  LogConfig log;
  // 4096 to 131072. RabbitMQ takes more, and 0 for no limit; both become 131072 here, the largest
  // frame that the read buffer holds (limits.h), with a warning.
  std::uint32_t frame_max = 131072;
  // The largest AMQP frame before login. The default has room for a token of 64 KiB.
  std::uint32_t initial_frame_max = 72 * 1024;
  std::uint16_t channel_max = 2047;  // 0: no limit, which is 65535
  std::uint16_t heartbeat_s = 60;    // 0: none
  std::uint32_t handshake_timeout_ms = 10000;
  std::uint64_t max_message_size = 128ULL * 1024 * 1024;
  std::uint64_t memory_high_watermark = 0;      // bytes; from a fraction of RAM or cgroup when 0
  double memory_high_watermark_fraction = 0.4;  // 0: a size was given
  std::uint64_t memory_override = 0;            // in place of the machine's memory; 0: none
  // The part of the watermark from which messages in memory go to the disk; above 1: never.
  double paging_ratio = 0.5;
  // For messages in memory that could be on the disk alone (queue/store/memory_budget.h).
  std::uint64_t queue_memory_budget = 64 * 1024 * 1024;
  std::uint64_t disk_free_limit = 50'000'000;  // bytes
  // Times the memory of the machine or the cgroup; then it has set disk_free_limit. 0: not given.
  double disk_free_limit_relative = 0;
  // Large queues are held within this many bytes of disk_free_limit. None: by the disk's size.
  std::optional<std::uint64_t> disk_free_reserve;
  // Between one write of journals and the next, at least (queue/store/journal/journal.h); up to
  // 1000.
  std::uint32_t sync_interval_ms = 0;
  std::uint64_t scrub_interval_s = 86'400;      // 0: no scrub
  std::uint64_t scrub_bytes_per_s = 8'000'000;  // of the whole node
  // For the messages of deleted queues, on each node. A retention of 0 keeps none.
  std::uint64_t deleted_queues_retention_s = 86'400;
  std::uint64_t deleted_queues_max_size = 2'000'000'000;
  std::uint64_t deleted_queues_max_count = 10'000;
  std::vector<std::string> loopback_users = {"guest"};
  std::string default_user = "guest";
  std::string default_pass = "guest";
  // At the first start on an empty data directory, and only without a definitions file.
  std::string default_vhost = "/";
  std::vector<std::string> default_user_tags = {"administrator"};
  std::string default_permissions_configure = ".*";
  std::string default_permissions_write = ".*";
  std::string default_permissions_read = ".*";
  std::vector<std::string> auth_mechanisms = {"PLAIN", "AMQPLAIN", "ANONYMOUS"};  // and EXTERNAL
  std::uint64_t consumer_timeout_ms = 0;                                          // 0: off
  std::uint32_t consumer_max_per_channel = 0;                                     // 0: no limit
  std::uint64_t connection_max = 0;                                               // 0: no limit
  std::uint64_t vhost_max = 0;                                                    // 0: no limit
  std::uint64_t cluster_queue_limit = 0;                                          // 0: no limit
  // A timeout that is not a consumer's own cancels that consumer instead of closing its channel.
  bool consumer_timeout_notifies = false;
  // How long a drain waits for acknowledgements.
  static constexpr std::uint64_t kDrainGracePeriodMaxS = 604'800;
  std::uint64_t drain_grace_period_s = 30;
  // What a declaration with x-queue-type = quorum gets: a durable queue mirrored on a majority, or
  // a refusal (queue_types.quorum.accept = false).
  bool accept_quorum_queues = true;
  std::string default_queue_type;       // "classic", "quorum"; empty: not set
  std::uint32_t quorum_group_size = 0;  // 0: not set
  bool honor_ha_policy_argument = true;
  VhostDefaults vhost_defaults;
  PasswordRules passwords;
  AuthConfig auth;
  bool event_exchange = false;
  std::string event_vhost;               // empty: default_vhost
  std::string anonymous_user = "guest";  // empty: none
  std::string anonymous_pass = "guest";
  ClusterConfig cluster;
  // client-local, min-masters, random or balanced.
  std::string queue_master_locator = "client-local";
  std::string product = "Ringtail";   // server-properties; some clients switch on "RabbitMQ"
  std::string product_version;        // empty: that of the protocol (version.h)
  std::string cluster_name;           // empty: the node name
  std::vector<std::string> warnings;  // known keys that this node does not act on, to be logged
};

// The options of the TLS listeners of kServices[service].
const TlsConfig& tls_of_service(const Config& config, std::size_t service);

struct CommandLine {
  enum class Action { kRun, kCheck, kSayVersion, kSayHelp };
  Action action = Action::kRun;
  Config config;
  std::string text;  // what to print for kSayVersion and kSayHelp
};

// Finds what would stop a start in the files that a configuration names.
using StartCheck = Status (*)(const Config& config);

// Flags, then the file that --config names and conf.d/*.conf beside it (in the order of their
// names, a later line beats an earlier one), then defaults of this machine. An advanced.config
// that is only found beside that file applies as far as `can_start` accepts the result.
Result<CommandLine> parse_command_line(int argc, const char* const* argv,
                                       StartCheck can_start = nullptr);

// One file's lines into `config`, which stays as it was when a line is refused. Exposed for tests;
// `name` is for messages. Sets no defaults of the machine.
Status apply_config_text(Config& config, const std::string& text, const std::string& name);

// What a running node is told in place of the file: a size ("2GB", "50000000"); kInvalid says the
// rule.
Result<std::uint64_t> parse_byte_size(std::string_view text);

}  // namespace ringtail::runtime
