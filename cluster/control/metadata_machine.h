// Presents the metadata to Raft as its state machine.
#pragma once

#include <functional>
#include <string_view>
#include <utility>

#include "cluster/metadata/owner.h"
#include "cluster/raft/raft_node.h"

namespace ringtail::cluster {

// Owned by the ControlPlane, on the control shard.
class MetadataMachine final : public raft::RaftMachine {
 public:
  // `fail` runs when an entry cannot be applied.
  MetadataMachine(metadata::Owner& owner, std::function<void(const runtime::Status&)> fail)
      : owner_(owner), fail_(std::move(fail)) {}

  void apply(raft::Index index, raft::Term term, std::string_view payload) override {
    const runtime::Status status =
        index > owner_.index() ? owner_.commit(index, term, payload)
                               : runtime::Status(runtime::Code::kCorrupt,
                                                 "the snapshot before it claims to contain it");
    if (!status.ok())
      fail_(status.within("entry " + std::to_string(index) + " of the metadata's log"));
  }

  void snapshot(std::function<void(runtime::BytesChain)> done) override { done(owner_.snapshot()); }

  runtime::Status restore(std::string_view bytes) override { return owner_.restore(bytes); }

 private:
  metadata::Owner& owner_;
  const std::function<void(const runtime::Status&)> fail_;
};

}  // namespace ringtail::cluster
