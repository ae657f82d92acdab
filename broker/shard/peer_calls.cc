#include "broker/shard/peer_calls.h"

#include <utility>

#include "broker/queue_client/letter_kinds.h"

namespace ringtail::broker {

PeerCalls::PeerCalls(runtime::Shard& shard, const Peers& peers)
    : shard_(shard), peers_(peers), address_(shard.add(*this)) {}

PeerCalls::~PeerCalls() { shard_.remove(address_.actor); }

void PeerCalls::ask(runtime::NodeId node, const PeerRequest& request, Done done) {
  if (!peers_.is_up(node)) return done({});
  const std::uint64_t number = ++last_number_;
  auto deadline = shard_.env().timers().make([this, number] { answered(number, {}); });
  deadline->start(kPeerAnswerMs);
  waiting_[number] = {node, std::move(done), std::move(deadline)};
  auto letter = std::make_unique<PeerQuestion>();
  letter->number = number;
  letter->request = request;
  shard_.post(address_, broker_address(node, runtime::ShardId{0}), std::move(letter));
}

void PeerCalls::asked(PeerQuestion& question) {
  const Asker asker{question.from, question.number};
  if (!answerer_) return answer(asker, {});
  answerer_(asker, std::move(question.request));
}

void PeerCalls::answer(const Asker& asker, PeerReply reply) {
  auto letter = std::make_unique<PeerAnswer>();
  letter->number = asker.number;
  letter->reply = std::move(reply);
  shard_.post(address_, asker.address, std::move(letter));
}

void PeerCalls::peer_gone(runtime::NodeId node) {
  std::vector<std::uint64_t> lost;
  for (const auto& [number, waiting] : waiting_) {
    if (waiting.node == node) lost.push_back(number);
  }
  for (const std::uint64_t number : lost) answered(number, {});
}

void PeerCalls::receive(runtime::LetterPtr letter) noexcept {
  if (letter->kind != kPeerAnswer) return;
  const auto& answer = runtime::letter_cast<PeerAnswer>(*letter);
  answered(answer.number, answer.reply);
}

void PeerCalls::answered(std::uint64_t number, const PeerReply& reply) {
  const auto waiting = waiting_.extract(number);
  if (!waiting.empty()) waiting.mapped().done(reply);
}

}  // namespace ringtail::broker
