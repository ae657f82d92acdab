// Tells the stream protocol's sessions that their stream has been deleted, which a publisher would
// not learn otherwise. One per shard, on its thread. It outlives the connections.
#pragma once

#include <functional>
#include <map>
#include <utility>

#include "cluster/metadata/view.h"

namespace ringtail::broker {

class StreamDeletionWatch final : public cluster::metadata::Observer {
  using Watchers = std::multimap<runtime::Qid, std::function<void()>>;

 public:
  // Watches until it is destroyed. `on_deleted` must not add or remove entries.
  class Entry {
   public:
    Entry(StreamDeletionWatch& watch, runtime::Qid stream, std::function<void()> on_deleted)
        : watchers_(watch.watchers_), at_(watchers_.emplace(stream, std::move(on_deleted))) {}
    Entry(const Entry&) = delete;
    Entry& operator=(const Entry&) = delete;
    ~Entry() { watchers_.erase(at_); }

   private:
    Watchers& watchers_;
    const Watchers::iterator at_;
  };

  void queue_removed(const cluster::metadata::QueueRecord& record) override {
    for (auto [at, end] = watchers_.equal_range(record.qid); at != end; ++at) at->second();
  }

 private:
  Watchers watchers_;
};

}  // namespace ringtail::broker
