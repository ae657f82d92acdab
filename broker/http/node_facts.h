// What routes say of the node that no shard knows: set once, before the server starts.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "broker/runtime/config/config.h"
#include "cluster/link/cookies.h"

namespace ringtail::broker::http {

// A socket that the node listens on.
struct ListenerFact {
  std::string protocol;  // "amqp", "amqp/ssl", "clustering", "http", "https"
  std::string address;   // numeric
  std::uint16_t port = 0;
};

class AppControl;
class TrafficHistory;

struct NodeFacts {
  const std::atomic<bool>* disk_failed = nullptr;             // null: the app is stopped
  const std::atomic<std::uint64_t>* clock_skew_ms = nullptr;  // likewise
  const runtime::Config* config = nullptr;                    // outlives the server
  std::vector<ListenerFact> listeners;
  // Base64 of its MD5, as RabbitMQ shows it; empty while the app is stopped.
  std::string cookie_hash = {};
  std::string cluster_id = {};
  std::uint64_t started_ms = 0;               // since 1970
  AppControl* app = nullptr;                  // outlives the server
  TrafficHistory* history = nullptr;          // the same; null: none is kept
  const cluster::Cookies* cookies = nullptr;  // null: the app is stopped
};

}  // namespace ringtail::broker::http
