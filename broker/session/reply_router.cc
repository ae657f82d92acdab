#include "broker/session/reply_router.h"

#include <memory>
#include <utility>

namespace ringtail::broker {

std::string ReplyRouter::add(const runtime::Address& session) {
  std::string name = make_reply_name(shard_);
  sessions_[name] = session;
  return name;
}

// The number of another node's shards is unknown here. That node drops replies for shards it lacks.
std::optional<ReplyPlace> ReplyRouter::reachable_place(std::string_view name) const {
  const std::optional<ReplyPlace> place = place_of_reply_name(name);
  if (!place) return std::nullopt;
  const bool reachable = place->node == shard_.node()
                             ? place->shard.value < shards_
                             : peers_.knows(place->node) && peers_.is_up(place->node);
  return reachable ? place : std::nullopt;
}

bool ReplyRouter::send(const runtime::Address& from, const queue::MessageRef& message) {
  const std::optional<ReplyPlace> place = reachable_place(message->routing_key());
  if (!place) return false;
  auto letter = std::make_unique<DirectReply>();
  letter->name = std::string(message->routing_key());
  letter->message = message;
  shard_.post(from, broker_address(place->node, place->shard), std::move(letter));
  return true;
}

// On another node, shard 0 is asked: it knows whether the name's shard exists.
std::optional<runtime::Address> ReplyRouter::probe_address(std::string_view name) const {
  const std::optional<ReplyPlace> place = reachable_place(name);
  if (!place) return std::nullopt;
  const bool local = place->node == shard_.node();
  return broker_address(place->node, local ? place->shard : runtime::ShardId{0});
}

void ReplyRouter::forward(runtime::LetterPtr reply) {
  const auto found = sessions_.find(runtime::letter_cast<DirectReply>(*reply).name);
  if (found == sessions_.end()) return;
  shard_.post(broker_address(shard_.node(), shard_.id()), found->second, std::move(reply));
}

void ReplyRouter::answer(runtime::LetterPtr probe) {
  const auto& request = runtime::letter_cast<ProbeReply>(*probe);
  const runtime::Address from = probe->from;
  const std::optional<ReplyPlace> place = place_of_reply_name(request.name);
  if (place && place->shard != shard_.id() && place->shard.value < shards_) {
    return shard_.post(from, broker_address(shard_.node(), place->shard), std::move(probe));
  }
  auto reply = std::make_unique<ReplyProbed>();
  reply->request = request.request;
  reply->exists = sessions_.contains(request.name);
  shard_.post(broker_address(shard_.node(), shard_.id()), from, std::move(reply));
}

}  // namespace ringtail::broker
