// Finds the clients of a shard that have a link to a queue, so that a change of that queue reaches
// only them. One per shard, on its thread.
#pragma once

#include <functional>
#include <map>
#include <utility>

#include "broker/runtime/ids.h"

namespace ringtail::broker {

class QueueClient;

class LinkIndex {
 public:
  // `on_added` runs inside add(), and must not call any client.
  explicit LinkIndex(std::function<void()> on_added) : on_added_(std::move(on_added)) {}

  void add(runtime::Qid qid, runtime::ActorId id, QueueClient& client) {
    clients_.insert_or_assign({qid, id}, &client);
    on_added_();
  }
  void remove(runtime::Qid qid, runtime::ActorId id) { clients_.erase({qid, id}); }

  // `visit` must not add or remove links.
  template <typename Visit>
  void for_each(runtime::Qid qid, const Visit& visit) const {
    for (auto at = clients_.lower_bound({qid, {}}); at != clients_.end() && at->first.first == qid;
         ++at) {
      visit(*at->second);
    }
  }

 private:
  const std::function<void()> on_added_;
  std::map<std::pair<runtime::Qid, runtime::ActorId>, QueueClient*> clients_;
};

}  // namespace ringtail::broker
