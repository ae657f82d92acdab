// Requests of the management that other nodes answer, each for itself: connections, and what else
// happens at a node, are known there alone.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/queue_client/letter_kinds.h"
#include "broker/queue_client/peers.h"
#include "broker/runtime/letter.h"
#include "broker/runtime/shard.h"
#include "broker/runtime/timer.h"

namespace ringtail::broker {

// Longer than it takes to be declared down, shorter than clients have patience.
inline constexpr std::uint64_t kPeerAnswerMs = 5000;

// What a client has asked, as it is passed on.
struct PeerRequest {
  std::string user;
  std::string method;
  std::string target;                          // path and query, encoded
  std::map<std::string, std::string> headers;  // names in lower case
  bool local_operator = false;                 // in the place of `user`
};

struct PeerReply {
  std::uint32_t status = 0;  // HTTP's; 0: nobody has answered
  std::string body;          // gzip
};

struct PeerQuestion : runtime::Letter {
  PeerQuestion() : Letter(kPeerQuestion) {}
  std::uint64_t number = 0;
  PeerRequest request;
};
struct PeerAnswer : runtime::Letter {
  PeerAnswer() : Letter(kPeerAnswer) {}
  std::uint64_t number = 0;
  PeerReply reply;
};

// Owned by the BrokerShard, on its shard; an actor, which other nodes answer. Those of shard 0 are
// asked.
class PeerCalls final : public runtime::Actor {
 public:
  using Done = std::function<void(const PeerReply&)>;
  struct Asker {
    runtime::Address address;
    std::uint64_t number = 0;  // of the question, there
  };
  using Answerer = std::function<void(const Asker&, PeerRequest)>;

  PeerCalls(runtime::Shard& shard, const Peers& peers);
  ~PeerCalls() override;

  // `done` runs on this shard, within kPeerAnswerMs: with no answer when the node is not reached,
  // keeps silent or has nobody who answers.
  void ask(runtime::NodeId node, const PeerRequest& request, Done done);

  // Who answers others from now on, called on this shard, by answer(); null: nobody.
  void set_answerer(Answerer answerer) { answerer_ = std::move(answerer); }
  void asked(PeerQuestion& question);
  void answer(const Asker& asker, PeerReply reply);

  // Nothing comes from it any more.
  void peer_gone(runtime::NodeId node);

  void receive(runtime::LetterPtr letter) noexcept override;

 private:
  struct Waiting {
    runtime::NodeId node;
    Done done;
    std::unique_ptr<runtime::Timer> deadline;
  };
  void answered(std::uint64_t number, const PeerReply& reply);

  runtime::Shard& shard_;
  const Peers& peers_;
  const runtime::Address address_;
  std::uint64_t last_number_ = 0;
  std::map<std::uint64_t, Waiting> waiting_;
  Answerer answerer_;
};

}  // namespace ringtail::broker
