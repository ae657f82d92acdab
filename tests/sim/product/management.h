// The HTTP API of the simulated nodes, for use in a fiber. Requests go through the real routes.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "broker/http/router.h"
#include "tests/sim/broker_cluster.h"
#include "tests/sim/product/fibers.h"

namespace ringtail::sim::product {

class Management {
 public:
  Management(BrokerCluster& cluster, Fibers& fibers) : cluster_(cluster), fibers_(fibers) {}

  // Must be called for each node that starts, which then answers the requests of other nodes.
  void node_started(std::uint32_t number);
  std::uint64_t starts_of(std::uint32_t number) const { return starts_.at(number); }
  // `target` is below /api. A status from 500 on means that the outcome is unknown.
  broker::http::Response request(std::uint32_t number, const std::string& method,
                                 const std::string& target, const broker::Json& body = {});
  broker::http::Response request_with_bytes(std::uint32_t number, const std::string& method,
                                            const std::string& target, std::string body);

 private:
  class Server;

  BrokerCluster& cluster_;
  Fibers& fibers_;
  std::map<std::uint32_t, std::uint64_t> starts_;  // by node
};

}  // namespace ringtail::sim::product
