// Commands of RabbitMQ's tools that are not in this version, and what does instead.
#include <algorithm>
#include <array>

#include "tools/ctl/command.h"

namespace ringtail::ctl {

namespace {

constexpr std::string_view kRename =
    "a node keeps its name; let one with the new name join (join_cluster), and have the old one "
    "forgotten (forget_cluster_node)";
constexpr std::string_view kNoErlang = "there is no Erlang in the node";
constexpr std::string_view kSecrets = "a value of the configuration can be $(NAME), a variable";

constexpr std::array kAbsent = {
    Absent{"autocomplete", "'completion bash' prints what makes the shell do it"},
    Absent{"consume_event_stream", "log_tail_stream shows what happens"},
    Absent{"coordinator_status",
           "streams have no coordinator; see stream_status and cluster_status"},
    Absent{"decode", kSecrets},
    Absent{"discover_peers", "cluster_status lists the nodes"},
    Absent{"encode", kSecrets},
    Absent{"erlang_cookie_sources",
           "the tool needs no cookie; erlang_cookie_hash compares those of nodes"},
    Absent{"eval_file", kNoErlang},
    Absent{"exec", kNoErlang},
    Absent{"list_ciphers", "encode and decode are not supported; cipher_suites lists those of TLS"},
    Absent{"list_network_interfaces", "ask the machine: it has 'ip address'"},
    Absent{"observer", "runtime_thread_stats says how busy the node is, and so does its page"},
    Absent{"peek", "export_messages prints the messages of a queue whose node does not run"},
    Absent{"reclaim_quorum_memory", "the node gives free memory back by itself"},
    Absent{"remote_shell", kNoErlang},
    Absent{"rename_cluster_node", kRename},
    Absent{"reset_stats_db", "there is no such database"},
    Absent{"schema_info", kNoErlang},
    Absent{"set_stream_retention_policy", "set_policy with max-age or max-length-bytes does it"},
    Absent{"update_cluster_nodes", "reset the node, then join_cluster"},
};

}  // namespace

std::span<const Absent> absent_commands() { return kAbsent; }

std::string_view instead_of(std::string_view name) {
  const auto found = std::find_if(kAbsent.begin(), kAbsent.end(),
                                  [name](const Absent& absent) { return absent.name == name; });
  return found == kAbsent.end() ? std::string_view() : found->instead;
}

}  // namespace ringtail::ctl
