"""Collects the metrics' help texts, labels and families by scraping a temporary node.

A metric shows its labels only if it has a sample, so the node has one object of each kind.
"""

import contextlib
import http.client
import json
import re
import socket
import subprocess
import tempfile
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

# The values of /metrics/detailed?family=, in the order of the page.
FAMILIES = """
    alarm_metrics totals node_coarse_metrics node_metrics node_persister_metrics
    auth_attempt_metrics global_counters connection_churn_metrics connection_coarse_metrics
    connection_metrics channel_metrics channel_exchange_metrics channel_queue_metrics
    channel_queue_exchange_metrics queue_coarse_metrics queue_consumer_count queue_metrics
    mirror_metrics ra_metrics stream_consumer_metrics delayed_message_metrics vhost_status
    exchange_bindings exchange_names usage_metrics standby_metrics""".split()
DEADLINE_S = 120

# The internal back end accepts the only user, so the HTTP back end is never contacted.
CONFIG = """
bind = 127.0.0.1
shards = 1
data_dir = data
amqp_port = 0
management_port = 0
metrics_port = 0
cluster_port = 0
stomp.listeners.tcp.1 = 0
listeners.ssl.1 = 0
ssl_options.certfile = cert.pem
ssl_options.keyfile = key.pem
auth_backends.1 = internal
auth_backends.2 = http
""" + "".join(f"auth_http.{check}_path = http://127.0.0.1:1/\n"
              for check in ("user", "vhost", "resource", "topic"))
OBJECTS: dict[str, dict[str, object]] = {
    "queues/%2F/q": {"arguments": {"x-queue-type": "quorum", "x-message-deduplication": True}},
    "queues/%2F/s": {"arguments": {"x-queue-type": "stream"}},
    "exchanges/%2F/d": {"type": "x-delayed-message", "arguments": {"x-delayed-type": "direct"}},
}
# STOMP is the simplest way to a connection, a channel and a message with a timestamp. The receipts
# come in order, and show that each queue is running.
FRAMES = (b"CONNECT\nlogin:guest\npasscode:guest\n\n\0"
          b"SEND\ndestination:/exchange/d/key\nx-delay:600000\nreceipt:1\n\n\0"
          b"SEND\ndestination:/amq/queue/s\nreceipt:2\n\n\0"
          b"SEND\ndestination:/amq/queue/q\ntimestamp:1\nreceipt:last\n\n\0")


@dataclass
class Metric:
    help: str
    type: str = ""
    labels: set[str] = field(default_factory=set)
    object_labels: set[str] = field(default_factory=set)  # absent from the sums of /metrics
    summed: bool = True


def parse(text: str) -> dict[str, Metric]:
    metrics: dict[str, Metric] = {}
    for line in text.splitlines():
        if line.startswith("# HELP "):
            _, _, name, help_text = line.split(" ", 3)
            metric = metrics[name.replace("_detailed_", "_", 1)] = Metric(help_text)
        elif line.startswith("# TYPE "):
            metric.type = line.split()[-1]
        else:
            metric.labels |= set(re.findall(r'[{,](\w+)="', line)) - {"le"}
    return metrics


@contextlib.contextmanager
def running_node(program: Path) -> Iterator[dict[str, int]]:
    """Yields the ports of a ready node, by the names in its log."""
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run("openssl req -x509 -newkey ed25519 -nodes -subj /CN=localhost "
                       "-keyout key.pem -out cert.pem".split(),
                       cwd=folder, check=True, capture_output=True)
        Path(folder, "node.conf").write_text(CONFIG, encoding="utf-8")
        with subprocess.Popen([program, "--config", "node.conf"], cwd=folder, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as node:
            watchdog = threading.Timer(DEADLINE_S, node.kill)
            watchdog.start()
            try:
                log = ""
                for line in node.stdout or ():
                    log += line
                    if "[node] ready" in line:
                        break
                else:
                    raise ValueError(f"the node did not start:\n{log}")
                yield {name: int(port)
                       for name, port in re.findall(r"(\w+) on 127\.0\.0\.1:(\d+)", log)}
            finally:
                watchdog.cancel()
                node.kill()


def request(port: int, method: str, path: str, body: str | None = None) -> str:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        connection.request(method, path, body, {"Authorization": "Basic Z3Vlc3Q6Z3Vlc3Q="})  # guest
        response = connection.getresponse()
        text = response.read().decode()
    if response.status >= 300:
        raise ValueError(f"{method} {path}: {response.status} {text}")
    return text


def publish(client: socket.socket) -> None:
    client.sendall(FRAMES)
    with client.makefile("rb") as replies:
        if not any(b"receipt-id:last" in line for line in replies):
            raise ValueError("the node did not accept a STOMP message")


def scrape_families(port: int) -> dict[str, dict[str, Metric]]:
    def scrape(path: str) -> dict[str, Metric]:
        return parse(request(port, "GET", "/metrics" + path))

    sums, everywhere = scrape(""), scrape("/detailed")
    families = {"": everywhere}
    for family in FAMILIES:
        families[family] = {name: metric for name, metric
                            in scrape(f"/detailed?family={family}").items()
                            if name not in everywhere}
        if not families[family]:
            raise ValueError(f"the family {family} has no metrics")
        for name, metric in families[family].items():
            metric.summed = name in sums
            if metric.summed:
                metric.object_labels = metric.labels - sums[name].labels
    if missing := {*sums, *scrape("/per-object")}.difference(*families.values()):
        raise ValueError(f"FAMILIES in {__file__} lacks the family of {sorted(missing)}")
    return families


def collect_metrics(program: Path) -> dict[str, dict[str, Metric]]:
    """Returns the metrics by family and name. The family "" has those of every response."""
    with running_node(program) as ports:
        for path, body in OBJECTS.items():
            request(ports["HTTP"], "PUT", f"/api/{path}", json.dumps({"durable": True, **body}))
        with socket.create_connection(("127.0.0.1", ports["STOMP"])) as client:
            publish(client)
            return scrape_families(ports["metrics"])
