#!/usr/bin/env python3
"""Keeps the layers apart (docs/internals/STYLE.md, "Layers"): who may include whom, and rule L1,
that time, chance, threads, files and sockets are reached only through broker/runtime/uv/.

Prints file:line of each violation; exits 1 when there is one.
"""

import os
import re
import sys

from lint_common import (CPP_SUFFIXES, Report, line_of, read, repo_files, repo_root,
                         strip_comments, strip_comments_and_strings)

# The folders of broker/, from the top. Each may include those behind it.
BROKER_FOLDERS = ["http", "definitions", "shard", "standby", "move", "federation", "shovel",
                  "bridge", "protocol/amqp091", "protocol/amqp10", "protocol/mqtt",
                  "protocol/stomp", "protocol/stream", "protocol/websocket", "mqtt_cluster",
                  "session", "topology", "routing", "queue_client", "auth_backends", "auth",
                  "filter", "message"]

# The codecs beside that of AMQP 0-9-1, whose helpers they use.
CODECS = ["broker/codec/amqp10/", "broker/codec/mqtt/", "broker/codec/stomp/",
          "broker/codec/stream/"]

# The folders of queue/, from the bottom, and those that each may include beside queue/common/.
QUEUE_FOLDERS = {"common": ["store"], "store": [], "delivery": ["store"], "replica": ["store"],
                 "classic": ["delivery", "store"],
                 "mirror": ["classic", "replica", "delivery", "store"],
                 "stream": ["replica", "delivery", "store"],
                 "registry": ["classic", "mirror", "stream", "replica", "store"]}

# Longest prefix first: the layer of a file.
LAYERS = [
    ("broker/runtime/uv/", "runtime/uv"),
    ("broker/runtime/sim/", "runtime/sim"),
    ("broker/runtime/", "runtime"),
    ("broker/codec/amqp091/", "amqp"),
    *((folder, folder) for folder in CODECS),
    ("broker/amqp_client/", "amqp_client"),
    ("broker/http_client/", "http_client"),
    *((f"broker/{folder}/", folder) for folder in BROKER_FOLDERS),
    ("broker/", "broker"),
    ("gm/", "gm"),
    ("cluster/", "cluster"),
    *((f"queue/{folder}/", f"queue/{folder}") for folder in QUEUE_FOLDERS),
    ("tools/perf/", "tools/perf"),
    ("tools/ctl/", "tools/ctl"),
    ("tools/", "anything"),  # dump, simrun
    ("tests/", "anything"),
]

# For each layer what it may include: a path that ends in "/" stands for all below it that is not a
# layer of its own, any other path for that one header.
METADATA_READING = ["cluster/metadata/view.h", "cluster/metadata/records.h",
                    "cluster/metadata/views/queue_view.h", "cluster/metadata/removed_bindings.h",
                    "cluster/metadata/queue_options.h", "cluster/metadata/queue_type.h",
                    "cluster/metadata/vhosts/site_role.h"]
QUEUE_FOR_BROKER = ["queue/classic/features/delivered_messages.h", "queue/classic/queue_process.h",
                    "queue/common/annotations.h", "queue/common/dead_letters.h",
                    "queue/common/features.h", "queue/common/flow_facts.h",
                    "queue/common/gauged_size.h", "queue/common/letters.h",
                    "queue/common/message.h", "queue/common/waiter.h",
                    "queue/common/message_counts.h", "queue/common/queue_actor.h",
                    "queue/common/stream_batch.h", "queue/common/stream_codec.h",
                    "queue/common/stream_types.h", "queue/registry/letters_codec.h",
                    "queue/registry/queue_registry.h", "queue/registry/recovery.h",
                    "queue/store/backup_page.h", "queue/store/deleted/deleted_queues.h",
                    "queue/store/queue_store.h", "queue/store/store_shard.h",
                    "queue/common/history_page.h", "queue/common/feed.h", "queue/store/range_set.h"]
MAY_INCLUDE = {
    "runtime": ["broker/runtime/"],
    "runtime/uv": ["broker/runtime/", "broker/runtime/uv/"],
    "runtime/sim": ["broker/runtime/", "broker/runtime/sim/"],
    "amqp": ["broker/runtime/", "broker/codec/amqp091/"],
    **{folder: ["broker/runtime/", "broker/codec/amqp091/", folder] for folder in CODECS},
    "amqp_client": ["broker/runtime/", "broker/codec/amqp091/", "broker/amqp_client/"],
    "http_client": ["broker/runtime/", "broker/http_client/"],
    "gm": ["broker/runtime/", "gm/"],
    "cluster": ["broker/runtime/", "cluster/", "gm/directory.h"],
    **{f"queue/{folder}": ["broker/runtime/", "gm/", "queue/common/", *METADATA_READING,
                           *(f"queue/{below}/" for below in (folder, *others))]
       for folder, others in QUEUE_FOLDERS.items()},
    **{layer: ["broker/runtime/", "broker/codec/amqp091/", *CODECS, "cluster/", "gm/directory.h",
               "broker/" if layer == "broker" else f"broker/{layer}/", *QUEUE_FOR_BROKER,
               *(f"broker/{below}/" for below in BROKER_FOLDERS[rank:])]
       for rank, layer in enumerate(["broker", *BROKER_FOLDERS])},
    "tools/perf": ["broker/runtime/", "broker/codec/amqp091/", "broker/amqp_client/",
                   "tools/perf/"],
    "tools/ctl": ["broker/runtime/", "broker/codec/amqp091/", "broker/http_client/", "tools/ctl/",
                  "broker/codec/stream/", "broker/message/", "queue/store/", "queue/stream/",
                  "queue/common/history_page.h", "queue/common/stream_batch.h"],
}
# Single files that may include more, each with its reason.
EXTRA = {
    # They choose the real world for a program.
    "broker/app.h": ["broker/runtime/uv/"],
    "broker/app.cc": ["broker/runtime/uv/"],
    "broker/config_check.cc": ["broker/runtime/uv/"],
    "broker/node.h": ["broker/runtime/uv/"],
    "broker/node.cc": ["broker/runtime/uv/"],
    # The two places where the node is a client of another broker.
    "broker/bridge/remote_endpoint.cc": ["broker/amqp_client/"],
    "broker/standby/remote_site.cc": ["broker/amqp_client/"],
    # The one place where it calls a web service.
    "broker/auth_backends/web_service.h": ["broker/http_client/"],
    "tools/perf/main.cc": ["broker/runtime/uv/"],
    # Which queues a node that does not run has.
    "tools/ctl/commands/import_commands.cc": ["queue/mirror/cut_tails.h"],
    "tools/ctl/offline/data_directory.cc": ["cluster/offline.h",
                                            "cluster/metadata/views/queue_view.h"],
    "tools/ctl/offline/stream_contents.cc": ["queue/common/stream_batch.h"],
    # A restore must choose among policies exactly as a node does.
    "tools/ctl/backup/onward_routes.h": ["cluster/metadata/policies.h"],
    "tools/ctl/backup/onward_routes.cc": ["cluster/metadata/policy_rules.h"],
    # The table of settings says which of them RabbitMQ accepts.
    "tools/ctl/migrate/portable.cc": ["cluster/metadata/queue_settings.h"],
    # The name that keeps a node from starting after an interrupted salvage.
    "tools/ctl/commands/data_commands.cc": ["cluster/data_directory.h"],
    # The mark that such a node is to start alone.
    "tools/ctl/commands/cluster_commands.cc": ["cluster/data_directory.h"],
}

GENERATED = (".pb.h", "broker/codec/amqp091/methods.h")
ROOT_FOLDERS = ("broker/", "gm/", "cluster/", "queue/", "tools/", "tests/")
INCLUDE = re.compile(r'^[ \t]*#[ \t]*include[ \t]*([<"])([^>"\n]+)[>"]', re.MULTILINE)

FAILOVER_WORDS = re.compile(r"\b(epoch|NodeId|QueueLink|QueueClient)\b")
# Ways around the permission checks that the types of broker/session/ cannot close.
UNCHECKED_WORDS = re.compile(
    r"\b(Propose|propose_\w+|FetchRetained|WillRequest|may_all|set_user|own_queue"
    r"|queue::(Publish|Consume|Get|Purge|Delete)"
    r"|services(_|\(\))?\.(metadata|replies|recent_history))\b|(?<=[.>])forward(?=\()")
FRAME_HEADERS = re.compile(r"broker/codec/\w+/(frame_reader|frame_writer|methods)\.h\Z")

# --- L1 ---
L1_HEADERS = re.compile(
    r"(uv\.h|uv/.*|thread|mutex|shared_mutex|condition_variable|future|semaphore|latch|barrier"
    r"|stop_token|chrono|random|fstream|filesystem|ctime|csignal|time\.h|signal\.h|pthread\.h"
    r"|unistd\.h|fcntl\.h|poll\.h|netdb\.h|sys/.*|netinet/.*|arpa/.*|net/.*|linux/.*"
    r"|boost/(asio|thread|filesystem|chrono|random)(/.*|\.hpp))\Z")
L1_WORDS = [
    (re.compile(r"\b(system|steady|high_resolution|utc|file)_clock\b"), "a clock of std::chrono"),
    (re.compile(r"\b(clock_gettime|gettimeofday|uv_hrtime|uv_now)\s*\("), "a clock"),
    (re.compile(r"(?<![\w.:>])(?:std\s*::\s*|::\s*)?time\s*\(\s*(nullptr|NULL|0|&)"), "a clock"),
    (re.compile(r"\brandom_device\b|\bmt19937|\bs?rand(om)?\s*\(|\bgetrandom\s*\("), "chance"),
    (re.compile(r"\bstd\s*::\s*(jthread|thread|async|mutex|condition_variable)\b"), "a thread"),
    (re.compile(r"\bpthread_\w+\s*\("), "a thread"),
    (re.compile(r"\b(fopen|freopen|mkstemp|tmpfile)\s*\(|\b[io]?fstream\b"), "a file"),
    (re.compile(r"\bstd\s*::\s*filesystem\b"), "a file"),
    (re.compile(r"(?<![\w.:>])::\s*(open|openat|creat|read|write|close|fsync|fdatasync|unlink"
                r"|socket|bind|listen|accept4?|connect|send|recv|poll|epoll_\w+)\s*\("),
     "a system call"),
    (re.compile(r"(?<![\w.>])(socket|accept4|epoll_create1?|setsockopt|getaddrinfo)\s*\("),
     "a socket"),
    (re.compile(r"\buv_\w+\s*\("), "libuv"),
]
# OpenSSL's sessions and certificates; its hashes (openssl/evp.h, rand.h, crypto.h) are for anybody.
TLS_HEADERS = re.compile(r"openssl/(ssl|bio|pem|x509\w*|err|objects)\.h\Z")
TLS_FOLDER = "broker/runtime/tls/"
# Where L1 does not hold, with the reason. Tests may use what they need (sleeping is banned by
# lint_style.py).
L1_EXEMPT = {
    "broker/runtime/uv/": "the door to the real world",
    "broker/http/": "its library brings threads and sockets of its own",
    "broker/http_client/": "its library brings sockets",
    "broker/auth_backends/": "its libraries block, so it has threads of its own",
    "broker/app.": "the main thread takes signals while another starts and stops the node",
    "broker/runtime/config/config.cc": "parses addresses as the system does",
    "broker/runtime/config/config_file.cc": "reads the configuration file",
    "broker/runtime/os/descriptors.cc": "accepts for the loops and for the HTTP server alike",
    "broker/runtime/os/local_socket.cc": "for the HTTP server and for ringtailctl alike",
    "broker/runtime/os/machine.cc": "asks the machine for its name, cores and memory",
    "broker/runtime/log/log.cc": "writes the log",
    "broker/runtime/log/log_file.cc": "writes the log",
    "broker/runtime/log/log_writer.": "writes the log",
    "broker/runtime/os/signals_blocked.h": "for those who start threads",
    "broker/runtime/os/worker_threads.cc": "has the threads for the log and for the disk",
    "broker/runtime/os/process.cc": "writes the pid file, and looks whether a process runs",
    "broker/runtime/os/resident_memory.cc": "asks the kernel for the resident size",
    "broker/runtime/os/resolver.cc": "looks names up for an operator",
    "broker/runtime/proxy/proxy_header.cc": "parses addresses as the system does",
    "broker/runtime/os/text_file.cc": "reads the files that operators write",
    "broker/runtime/tls/tls_certificate.cc": "prints addresses as the system does",
    "broker/runtime/tls/tls_reloader.cc": "uses OpenSSL's clock, and reports to the HTTP threads",
    "tools/ctl/http_api.cc": "waits between attempts",
    "tools/ctl/migrate/system_host.cc": "takes signals, reads the clock and measures the terminal",
    "tools/ctl/migrate/streams/stream_client.cc": "limits the time that it waits for a server",
    "tools/ctl/backup/system.cc": "reads and writes backup files, and dates them",
    "tools/ctl/files.cc": "reads and writes definitions files",
    "tools/ctl/offline/data_disk.cc": "reads the files of a node that does not run",
    "tools/dump/main.cc": "reads the files it is asked for",
    "tools/packaging/openssl_defaults.cc": "looks for the certificate authorities before main()",
    "tests/": "tests",
}


def layer_of(path):
    for prefix, layer in LAYERS:
        if layer == "broker" and path.count("/") > 1:
            continue  # a new folder needs a row of its own
        if path.startswith(prefix):
            return layer
    return None


def allowed(path, layer, target):
    target_layer = layer_of(target)
    for entry in MAY_INCLUDE[layer] + EXTRA.get(path, []):
        if entry == target:
            return True
        if entry.endswith("/") and target.startswith(entry):
            # "broker/runtime/" does not open broker/runtime/uv/, nor "broker/" the rows above it.
            if target_layer == layer_of(entry):
                return True
    return False


def check_includes(root, path, text, report):
    layer = layer_of(path)
    for match in INCLUDE.finditer(strip_comments(text)):
        bracket, target = match[1], match[2]
        line = line_of(text, match.start(1))
        if not target.startswith(ROOT_FOLDERS):
            if bracket == '"':
                report.add(path, line, f'"{target}": include paths start at the repo root')
            continue
        if not target.endswith(GENERATED) and not os.path.isfile(os.path.join(root, target)):
            report.add(path, line, f"{target}: there is no such header")
        elif layer != "anything" and not allowed(path, layer, target):
            report.add(path, line, f"{layer} may not include {target}")


def check_l1(path, text, report):
    if any(path.startswith(prefix) for prefix in L1_EXEMPT):
        return
    for match in INCLUDE.finditer(strip_comments(text)):
        if L1_HEADERS.match(match[2]):
            report.add(path, line_of(text, match.start(1)),
                       f"L1: <{match[2]}> only in broker/runtime/uv/")
    code = strip_comments_and_strings(text)
    for pattern, what in L1_WORDS:
        for match in pattern.finditer(code):
            report.add(path, line_of(code, match.start()),
                       f"L1: {match[0].strip()} ({what}) only in broker/runtime/uv/")


def check_tls(path, text, report):
    if path.startswith((TLS_FOLDER, "broker/http/", "broker/auth_backends/", "tests/")):
        return
    for match in INCLUDE.finditer(strip_comments(text)):
        if TLS_HEADERS.match(match[2]):
            report.add(path, line_of(text, match.start(1)), f"<{match[2]}> only in {TLS_FOLDER}")


def check_protocol_neutral(path, text, report):
    """Protocols do not see failover or skip checks, and the layers below them do not see frames."""
    if path.startswith("broker/protocol/"):
        code = strip_comments_and_strings(text)
        for match in FAILOVER_WORDS.finditer(code):
            report.add(path, line_of(code, match.start()),
                       f"{match[0]}: protocols leave queues and nodes to broker/session/")
        for match in UNCHECKED_WORDS.finditer(code):
            report.add(path, line_of(code, match.start()),
                       f"{match[0]}: protocols use only the checked calls of broker/session/")
    elif layer_of(path) in BROKER_FOLDERS:
        for match in INCLUDE.finditer(strip_comments(text)):
            if FRAME_HEADERS.match(match[2]):
                report.add(path, line_of(text, match.start(1)),
                           f"{match[2]} only in broker/protocol/")


def check(root):
    report = Report()
    for path in repo_files(root):
        if not path.endswith(CPP_SUFFIXES):
            continue
        if layer_of(path) is None:
            report.add(path, 1, "belongs to no layer of tools/lint_layers.py")
            continue
        text = read(root, path)
        check_includes(root, path, text, report)
        check_protocol_neutral(path, text, report)
        check_l1(path, text, report)
        check_tls(path, text, report)
    return report


if __name__ == "__main__":
    sys.exit(check(repo_root(sys.argv)).finish("lint_layers"))
