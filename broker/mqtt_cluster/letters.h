// The letters of the MQTT services that span the cluster.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "broker/queue_client/letter_kinds.h"
#include "queue/common/message.h"

namespace ringtail::broker {

// kClaimClientId, kEvictClientId, kClientIdFree or kReleaseClientId.
struct ClientIdLetter : runtime::Letter {
  ClientIdLetter(runtime::LetterKind what, std::string client, std::uint64_t number = 0)
      : Letter(what), key(std::move(client)), request(number) {}
  std::string key;  // the vhost, a NUL and the client id
  std::uint64_t request;
};

struct FetchRetained : runtime::Letter {
  FetchRetained() : Letter(kFetchRetained) {}
  std::uint64_t request = 0;
  std::string vhost;
  std::string filter;
  std::string after;  // only topics that sort behind this one
};

struct RetainedPage : runtime::Letter {
  RetainedPage() : Letter(kRetainedPage) {}
  std::uint64_t request = 0;
  std::string next_after;  // empty: this is the last page
  std::vector<queue::MessageRef> messages;
};

// From a WillRegistration to a WillKeeper. The values of both enums travel between nodes.
struct WillRequest : runtime::Letter {
  enum class Action : std::uint8_t {
    // These three store `will`, and differ in what happens to the will of an earlier connection.
    kStart = 1,    // it is published
    kResume = 2,   // it is published unless it has a delay
    kReplace = 3,  // it is discarded
    // These two end the sender's own will.
    kPublish = 4,
    kDiscard = 5,
  };

  WillRequest() : Letter(kWillRequest) {}
  std::uint64_t request = 0;
  Action action = Action::kStart;
  std::string vhost;
  std::string client_id;
  std::string user;        // see WillRecord
  std::uint64_t life = 0;  // of the sender's node
  std::uint32_t delay_s = 0;
  // The user may not end an earlier will that has a delay. If there is one, kStart and kResume are
  // denied, and kReplace publishes it instead of discarding it.
  bool spares_delayed = false;
  queue::MessageRef will;  // null: the client has none
};

struct WillReply : runtime::Letter {
  enum class Outcome : std::uint8_t {
    kDone = 1,
    kFull = 2,         // the earlier will is settled, but the new one is not stored
    kUnavailable = 3,  // the request may or may not have taken effect
    kDenied = 4,       // see WillRequest::spares_delayed; nothing has changed
  };

  WillReply() : Letter(kWillReply) {}
  std::uint64_t request = 0;
  Outcome outcome = Outcome::kDone;
};

}  // namespace ringtail::broker
