// Whether a cluster would take in this node, asked of any member: before the node gives up what it
// has. Nothing changes, here or there. The node listens meanwhile as it would as a member, so that
// the cluster can see whether it is reached.
//
// On a shard of its own, with the id 0.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/lifeline.h"
#include "broker/runtime/shard.h"
#include "cluster/link/cookies.h"
#include "cluster/link/link_hub.h"
#include "cluster/membership.h"

namespace ringtail::cluster {

class JoinCheck final : private ControlReceiver {
 public:
  // `own`: as the node would join. `cookie` and `tls` as a LinkHub has them.
  JoinCheck(runtime::Shard& shard, const Cookies& cookie, const LinkTls* tls, MemberAddress own);

  // Listens on these addresses at its own port, and asks; `done` runs once. Not ok: whom it has
  // asked, and what stands against it.
  void start(const std::vector<std::string>& bind, const PeerAddress& member,
             std::function<void(const runtime::Status&)> done);

 private:
  void ask(const PeerAddress& member);
  void answered(const PeerAddress& member, const runtime::Result<ControlAnswer>& result);

  void control_received(runtime::NodeId, NodeLife, ControlKind, std::string_view,
                        std::span<const std::uint8_t>) noexcept override {}
  void control_connected(runtime::NodeId) noexcept override {}
  void control_disconnected(runtime::NodeId, LinkEnd, std::uint64_t,
                            const runtime::Status&) noexcept override {}
  void control_asked(QuestionId id, const LinkIdentity& from,
                     std::string_view question) noexcept override;

  MemberAddress own_;
  LinkHub hub_;
  std::function<void(const runtime::Status&)> done_;
  unsigned asked_ = 0;
  runtime::Lifeline lifeline_;
};

}  // namespace ringtail::cluster
