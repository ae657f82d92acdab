// Commands of RabbitMQ's tools that are not in this version, and what does instead.
#include <algorithm>
#include <array>

#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

struct Absent {
  std::string_view name;
  std::string_view instead;
};

constexpr std::string_view kRename =
    "a node keeps its name; let one with the new name join (join_cluster), and have the old one "
    "forgotten (forget_cluster_node)";
constexpr std::string_view kNoErlang = "there is no Erlang in the node";
constexpr std::string_view kLog = "the node logs to its standard error; see where that goes";
constexpr std::string_view kSecrets = "a value of the configuration can be $(NAME), a variable";
constexpr std::string_view kMachine = "ask the machine: it has 'ip address' and 'getent hosts'";
constexpr std::string_view kCopies = "a policy says how many copies a queue has, and where";
constexpr std::string_view kListeners =
    "stop_app closes all listeners but HTTP's, start_app opens them again";

constexpr std::array kAbsent = {
    Absent{"add_member", kCopies},
    Absent{"autocomplete", "'completion bash' prints what makes the shell do it"},
    Absent{"certificates", "GET /api/health/checks/certificate-expiration/WITHIN/UNIT"},
    Absent{"change_cluster_node_type", "every node keeps its metadata on disk"},
    Absent{"cipher_suites", "see 'openssl ciphers -v'; ssl_options.ciphers chooses"},
    Absent{"command_line_arguments", "environment shows what the node runs with"},
    Absent{"consume_event_stream", "the log says what happens"},
    Absent{"decode", kSecrets},
    Absent{"delete_member", kCopies},
    Absent{"disable_auth_attempt_source_tracking", "the log has every login that failed"},
    Absent{"discover_peers", "cluster_status lists the nodes"},
    Absent{"enable_auth_attempt_source_tracking", "the log has every login that failed"},
    Absent{"encode", kSecrets},
    Absent{"erlang_cookie_hash", kNoErlang},
    Absent{"erlang_cookie_sources", kNoErlang},
    Absent{"eval_file", kNoErlang},
    Absent{"exec", kNoErlang},
    Absent{"grow", kCopies},
    Absent{"list_ciphers", "see 'openssl ciphers -v'; ssl_options.ciphers chooses"},
    Absent{"list_deprecated_features", "there are none"},
    Absent{"list_network_interfaces", kMachine},
    Absent{"list_node_auth_attempt_stats", "the log has every login that failed"},
    Absent{"log_tail", kLog},
    Absent{"log_tail_stream", kLog},
    Absent{"maybe_stuck", kNoErlang},
    Absent{"observer", kNoErlang},
    Absent{"os_env", "environment shows what the node runs with"},
    Absent{"peek", "export_messages prints the messages of a queue whose node does not run"},
    Absent{"quorum_status", "list_queues shows master and slaves of a queue"},
    Absent{"reclaim_quorum_memory", "the node gives free memory back by itself"},
    Absent{"remote_shell", kNoErlang},
    Absent{"rename_cluster_node", kRename},
    Absent{"reset_stats_db", "there is no such database"},
    Absent{"resolve_hostname", kMachine},
    Absent{"resolver_info", kMachine},
    Absent{"resume_listeners", kListeners},
    Absent{"rotate_logs", "the node logs to its standard error; whoever takes that rotates it"},
    Absent{"runtime_thread_stats", kNoErlang},
    Absent{"schema_info", kNoErlang},
    Absent{"shrink", kCopies},
    Absent{"stream_status", "there are no streams"},
    Absent{"suspend_listeners", kListeners},
    Absent{"update_cluster_nodes", "reset the node, then join_cluster"},
};

}  // namespace

std::string_view instead_of(std::string_view name) {
  const auto found = std::find_if(kAbsent.begin(), kAbsent.end(),
                                  [name](const Absent& absent) { return absent.name == name; });
  return found == kAbsent.end() ? std::string_view() : found->instead;
}

}  // namespace ringtail::ctl
