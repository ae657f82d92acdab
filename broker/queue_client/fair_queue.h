// Orders flows that wait for a shared resource: fairly among their groups, then fairly within each
// group. Both levels use self-clocked fair queueing (Golestani, INFOCOM 1994), so a small request
// goes before a large one that arrived at the same time, and no request waits for ever.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "broker/runtime/check.h"

namespace ringtail::broker {

// `Flow` identifies a flow. A flow has at most one request in the queue.
template <typename Flow>
class FairQueue {
 public:
  bool empty() const { return groups_.empty(); }
  bool contains(const Flow& flow) const { return places_.contains(flow); }

  void push(std::string_view group_name, const Flow& flow, std::uint64_t cost) {
    RT_DCHECK(!contains(flow), "a flow waits twice");
    const auto [group, is_new] = groups_.try_emplace(std::string(group_name));
    Group& members = group->second;
    const auto request = members.requests.emplace(members.clock + cost, Request{flow, cost});
    places_.emplace(flow, Place{group, request});
    if (is_new) schedule(group);
  }

  // Only if it is not empty.
  Flow pop() {
    clock_ = order_.begin()->first;
    const auto group = groups_.find(order_.begin()->second);
    order_.erase(order_.begin());
    Group& members = group->second;
    const auto request = members.requests.extract(members.requests.begin());
    members.clock = request.key();
    places_.erase(request.mapped().flow);
    if (members.requests.empty()) {
      groups_.erase(group);
    } else {
      schedule(group);
    }
    return request.mapped().flow;
  }

  // Does nothing if the flow does not wait.
  void erase(const Flow& flow) {
    const auto place = places_.extract(flow);
    if (place.empty()) return;
    Group& members = place.mapped().group->second;
    members.requests.erase(place.mapped().request);
    if (!members.requests.empty()) return;
    order_.erase(members.turn);
    groups_.erase(place.mapped().group);
  }

 private:
  struct Request {
    Flow flow;
    std::uint64_t cost;
  };
  // The keys of both are virtual finishing times.
  using Requests = std::multimap<std::uint64_t, Request>;
  using Order = std::multimap<std::uint64_t, std::string_view>;
  struct Group {
    Requests requests;
    std::uint64_t clock = 0;
    Order::iterator turn;
  };
  using Groups = std::map<std::string, Group, std::less<>>;
  struct Place {
    typename Groups::iterator group;
    typename Requests::iterator request;
  };

  void schedule(typename Groups::iterator group) {
    Group& members = group->second;
    members.turn = order_.emplace(clock_ + members.requests.begin()->second.cost, group->first);
  }

  Groups groups_;
  Order order_;
  std::map<Flow, Place> places_;
  std::uint64_t clock_ = 0;
};

}  // namespace ringtail::broker
