// Which destination node takes the place of each source node in ha-params and x-ha-policy-params.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tools/ctl/api.h"

namespace ringtail::ctl::migrate {

// The sorted names of the nodes in /api/nodes that can hold messages, whether they run or not.
std::vector<std::string> data_nodes(const Json& nodes);

class NodeMap {
 public:
  // `chosen` comes first. The other nodes are paired by host name, and then in sorted order.
  // `destination` must not be empty.
  NodeMap(const std::vector<std::string>& source, std::vector<std::string> destination,
          std::map<std::string, std::string> chosen);

  // The list with the destination's names, each once. A name that is not a source node gets the
  // destination node that the fewest names map to.
  Json translate(const Json& names);
  const std::map<std::string, std::string>& pairs() const { return pairs_; }

 private:
  const std::string& assign(const std::string& name);

  std::vector<std::string> destination_;
  std::map<std::string, std::string> pairs_;
};

}  // namespace ringtail::ctl::migrate
