// Holds Raft's messages back while the term or vote that they depend on is being written.
#pragma once

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "cluster/raft/raft_log_store.h"
#include "cluster/raft/transport.h"

namespace ringtail::cluster::raft {

// Owned by a RaftEngine. The store and the transport outlive it.
class BallotGate final : public Transport {
 public:
  BallotGate(RaftLogStore& store, Transport& transport) : store_(store), transport_(transport) {
    store_.on_ballot_kept([this] {
      for (Held& one : std::exchange(held_, {})) {
        send(one.to, std::move(one.header), std::move(one.body));
      }
    });
  }

  void send(runtime::NodeId to, std::string header, runtime::Bytes body) override {
    if (store_.ballot_is_kept()) return transport_.send(to, std::move(header), std::move(body));
    // The disk may hang, and Raft tolerates lost messages.
    if (held_.size() < kHeldMax) held_.push_back({to, std::move(header), std::move(body)});
  }
  bool is_transferring(runtime::NodeId to) const override { return transport_.is_transferring(to); }

 private:
  static constexpr std::size_t kHeldMax = 64;
  struct Held {
    runtime::NodeId to;
    std::string header;
    runtime::Bytes body;
  };

  RaftLogStore& store_;
  Transport& transport_;
  std::vector<Held> held_;
};

}  // namespace ringtail::cluster::raft
