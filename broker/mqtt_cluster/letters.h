// The letters of the MQTT services that span the cluster.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "broker/queue_client/letter_kinds.h"
#include "queue/message.h"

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

}  // namespace ringtail::broker
