// The node's listeners for clients: one exclusive accept socket per address and port. Each
// connection goes to the shard that has the fewest.
//
// Lives on shard 0, as long as the node accepts connections.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/runtime/config/config.h"
#include "broker/runtime/net.h"
#include "broker/runtime/shard.h"
#include "broker/runtime/status.h"
#include "broker/shard/listener_certificate.h"

namespace ringtail::broker {

class BrokerShard;

class Listener {
 public:
  // `broker_shard` is that of shard 0.
  Listener(BrokerShard& broker_shard, std::uint16_t shards);
  ~Listener();

  // Opens every listener of the configuration. A certificate that cannot be used is an error that
  // names the file, a port in use or a foreign address one that names it; a loopback address of a
  // protocol that this machine lacks (::1 without IPv6) is passed over as long as another address
  // works.
  runtime::Status open();

  // Accepts nobody until resume(); connections that were accepted stay.
  void suspend();
  // Opens all again, on the ports that they had, or none: the error says why. Not while the node is
  // drained.
  runtime::Status resume();
  // The node was drained or revived: one of the two, and an error is logged.
  void drain_changed();

  // Opens and closes the default listeners of services. One that cannot be opened is an error.
  runtime::Status set_plugins(runtime::PluginNames plugins);
  const runtime::PluginNames& plugins() const { return plugins_; }

  // The port of the first listener: what port 0 became.
  std::uint16_t first_port() const;
  struct Open {
    std::string protocol;             // "amqp", "amqp/ssl", "mqtt"
    std::string name;                 // "127.0.0.1:5672"
    const runtime::Service* service;  // null: AMQP
  };
  std::vector<Open> listening() const;

  // Looks now whether the certificates' files have changed, and says so in any case.
  void reload_certificate();

 private:
  struct Purpose {
    const runtime::Service* service = nullptr;  // null: AMQP
    const runtime::TlsConfig* tls = nullptr;
    bool by_plugin = false;
  };
  struct Socket {
    std::unique_ptr<runtime::Listener> listener;
    Purpose purpose;
  };

  runtime::Status load_certificate(const runtime::TlsConfig& config);
  runtime::Status open_all();
  runtime::Status open_plain();
  runtime::Status open_configured(const std::vector<runtime::ListenAddress>& addresses,
                                  Purpose purpose);
  runtime::Status open_defaults();
  // On every address of `bind`. With port 0 they share the port that the first one gets.
  runtime::Status open_bound(std::uint16_t port, Purpose purpose);
  runtime::Status open_one(const std::string& address, std::uint16_t port, Purpose purpose);
  void log_opened(std::size_t first) const;
  void accepted(std::unique_ptr<runtime::AcceptedSocket> socket, Purpose purpose);

  BrokerShard& broker_shard_;
  std::vector<std::uint32_t> connections_;  // by shard
  std::vector<Socket> listeners_;
  runtime::PluginNames plugins_;
  std::map<const runtime::TlsConfig*, ListenerCertificate> certificates_;
  std::uint16_t former_port_ = 0;  // first_port() when it was suspended
  bool suspended_ = false;
};

}  // namespace ringtail::broker
