// Where requests that other nodes pass on are answered.
#pragma once

#include <condition_variable>
#include <deque>
#include <mutex>
#include <utility>

#include "broker/http/gateway.h"
#include "broker/http/router.h"
#include "broker/shard/peer_calls.h"

namespace ringtail::broker::http {

// Made and ended by the server. work() is called on kPeerThreads threads of its own.
class PeerDesk {
 public:
  // Both outlive it.
  PeerDesk(Gateway& gateway, Router& router) : gateway_(gateway), router_(router) {}

  // Takes questions from now on.
  runtime::Status open();
  // Answers them until close().
  void work();
  void close();

 private:
  using Question = std::pair<PeerCalls::Asker, PeerRequest>;

  bool take(const PeerCalls::Asker& asker, PeerRequest request);
  bool next(Question& question);

  Gateway& gateway_;
  Router& router_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Question> waiting_;  // guarded by mutex_, as the next
  bool closed_ = false;
};

}  // namespace ringtail::broker::http
