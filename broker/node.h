// A node: its shards, what runs on each, its listeners; started in order, stopped in reverse.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/http/shard_gateway.h"
#include "broker/runtime/config/config.h"
#include "broker/runtime/mailbox.h"
#include "broker/runtime/status.h"

namespace ringtail::runtime {
class UvShard;
}

namespace ringtail::cluster {
class ControlPlane;
}

namespace ringtail::broker::http {
class AppControl;
class HttpServer;
struct NodeFacts;
class TrafficHistory;
}  // namespace ringtail::broker::http

namespace ringtail::broker {

class BackendWorkers;
class Boot;
class DiskMonitor;
class Listener;
class MemoryMonitor;

// Owned and used by the App (app.h), on one thread at a time.
class Node {
 public:
  // `app`: for its management interface, or null.
  explicit Node(runtime::Config config, http::AppControl* app = nullptr);
  ~Node();

  // The steps of a start, each of which may fail; then stop() follows. Reads who it is from the
  // data directory, and starts the shards.
  runtime::Status start();
  // Comes to its cluster (cluster/control_plane.h), however long others let it wait. Later the
  // process ends, with exit code 74, when the disk does not keep the metadata any more.
  runtime::Status come_to_cluster();
  // Brings its queues back (boot.h), then opens the listeners.
  runtime::Status serve();
  // Opens the management interface and the port for metrics, if there are to be any, and answers
  // what other nodes ask for theirs.
  runtime::Status serve_http();

  // Between start() and the end of come_to_cluster(), from any thread: for which others it waits,
  // for people (empty: for none); and has it fail instead.
  std::string awaited();
  void give_up();

  // start() has failed because the configuration does not fit the data directory: no other start
  // with both will go better.
  bool misconfigured() const { return misconfigured_; }
  // Looks whether the certificate files of TLS have changed. From any thread, while it runs.
  void reload_certificate();
  // Has others lead the mirrored queues that this node leads; not longer than kHandOverTimeoutMs.
  // While it runs.
  void hand_over();
  // Stops the HTTP server, closes the listeners, says connection.close 320 to every client and
  // waits for them, not longer than kShutDownTimeoutMs; then runs `done` (on shard 0's thread).
  // From any thread.
  void shut_down(std::function<void()> done);
  // Ends the shards and waits for their threads.
  void stop();

  // Of the node that a data directory belongs to, which does not run: its cluster, if it has one,
  // forgets it. kTimeout: nobody there has agreed to that.
  static runtime::Status leave_cluster(const runtime::Config& config);
  // Of such a node: whether that member's cluster would take it in. Nothing changes.
  static runtime::Status could_join(const runtime::Config& config,
                                    const runtime::PeerAddress& member);

 private:
  runtime::Status read_data_directory();
  void serve_metrics(http::NodeFacts& facts);
  void stop_http();
  runtime::Status make_auth_backends();
  void make_shards();

  struct PerShard;
  struct Shared;

  const runtime::Config config_;
  http::AppControl* const app_;
  const std::uint16_t shard_count_;
  runtime::Mailboxes mailboxes_;
  std::vector<PerShard> per_shard_;       // each touched by its shard's thread alone
  std::vector<runtime::UvShard> shards_;  // the control shard is the last
  const std::unique_ptr<Shared> shared_;
  std::atomic<bool> disk_failed_ = false;
  std::atomic<std::uint64_t> clock_skew_ms_ = 0;
  std::unique_ptr<BackendWorkers> auth_backends_;
  std::unique_ptr<cluster::ControlPlane> control_;  // on the control shard
  // On shard 0.
  std::unique_ptr<Boot> boot_;
  std::unique_ptr<Listener> listener_;
  std::unique_ptr<MemoryMonitor> memory_monitor_;
  std::unique_ptr<DiskMonitor> disk_monitor_;
  // Used by the server's threads too.
  http::ShardGateway gateway_;
  std::unique_ptr<http::TrafficHistory> history_;
  std::unique_ptr<http::HttpServer> metrics_server_;
  std::unique_ptr<http::HttpServer> http_server_;
  bool running_ = false;
  bool misconfigured_ = false;
  bool empty_ = false;   // its cluster has just begun
  bool booted_ = false;  // stores were opened, or tried to: they have to be closed
};

}  // namespace ringtail::broker
