#include "cluster/metadata/service.h"

#include <algorithm>
#include <optional>
#include <span>

#include "broker/runtime/buggify.h"
#include "broker/runtime/check.h"
#include "broker/runtime/stray_letter.h"
#include "cluster/metadata/views/shared_records.h"
#include "cluster/metadata/views/sliced_command.h"

namespace ringtail::cluster::metadata {

namespace {

// The node whose failure, return or drain the command is.
std::optional<NodeId> subject_of(const Command& command) {
  if (const auto* const down = std::get_if<NodeDown>(&command)) return down->node;
  if (const auto* const up = std::get_if<NodeUp>(&command)) return up->record.id;
  if (const auto* const use = std::get_if<UseNode>(&command)) return use->node;
  return std::nullopt;
}

// The links act on these at once, so a shard must apply them before it handles later messages.
bool is_urgent_command(const Command& command) {
  return subject_of(command) || std::holds_alternative<ForgetNode>(command) ||
         std::holds_alternative<EnableFeatureLevel>(command);
}

bool is_urgent_batch(const runtime::LetterPtr& letter) {
  return letter->kind == kRestore ||
         std::ranges::any_of(*runtime::letter_cast<Apply>(*letter).commands, is_urgent_command);
}

// Simulations have few queues, so some of them apply a command to one queue at a time, slowly.
bool uses_tiny_slices() { return RT_BUGGIFY(0.9); }
constexpr std::uint64_t kTinySlicePauseMs = 20;

}  // namespace

Propose::Propose() : Letter(kPropose) {}
Propose::~Propose() = default;

Service::Service(runtime::Shard& shard, runtime::ShardId control)
    : shard_(shard),
      control_(control),
      shared_(std::make_unique<SharedRecords>(SharedRecords::reusing({}))),
      timer_(shard.env().timers().make([this] { apply_waiting(); })) {
  shard.add(kServiceActor, *this);
}

Service::~Service() { shard_.remove(kServiceActor); }

void Service::receive(runtime::LetterPtr letter) noexcept {
  switch (letter->kind) {
    case kApply:
    case kRestore:
      waiting_.push_back(std::move(letter));
      if (waiting_.size() == 1 || is_urgent_batch(waiting_.back())) apply_waiting();
      return;
    case kInForce:
      in_force_below_ = runtime::letter_cast<InForce>(*letter).below;
      return;
    default:
      runtime::report_stray(*letter, shard_.node(), "a metadata replica");
  }
}

void Service::apply_waiting() {
  for (; !waiting_.empty(); waiting_.pop_front()) {
    runtime::Letter& letter = *waiting_.front();
    if (letter.kind == kRestore) {
      auto& restore = runtime::letter_cast<Restore>(letter);
      if (!restore.replayed.empty()) replayed_ = std::move(restore.replayed);
      store_.apply_up_to(restore.log_index);
      store_.restore(*restore.saved);
      done_with(restore.batch, restore.from);
    } else if (const auto& batch = runtime::letter_cast<Apply>(letter); apply_some(batch)) {
      done_with(batch.batch, batch.from);
    } else {
      return timer_->start(uses_tiny_slices() ? kTinySlicePauseMs : 1);
    }
  }
}

bool Service::apply_some(const Apply& batch) {
  if (unfinished_ == nullptr) {
    store_.apply_up_to(batch.log_index);
    next_command_ = 0;
    *shared_ = SharedRecords::reusing({});
    if (batch.records != nullptr) *shared_ = SharedRecords::reusing(*batch.records);
  }
  for (;;) {
    if (unfinished_ != nullptr && !unfinished_->advance(slice())) return false;
    unfinished_.reset();
    if (next_command_ == batch.commands->size()) return true;
    const Command& command = (*batch.commands)[next_command_++];
    if (subject_of(command).value_or(shard_.node()) == shard_.node()) {
      store_.apply(command, shared_.get());
    } else {
      unfinished_ = std::make_unique<SlicedCommand>(store_, command, shared_.get());
    }
  }
}

// MR22. To the other nodes, a shard that takes long is one that has not yet heard of the command.
std::size_t Service::slice() const {
  const std::span commands(*runtime::letter_cast<Apply>(*waiting_.front()).commands);
  if (std::ranges::any_of(commands.subspan(next_command_), is_urgent_command) ||
      std::any_of(std::next(waiting_.begin()), waiting_.end(), is_urgent_batch)) {
    return SIZE_MAX;
  }
  return uses_tiny_slices() ? 1 : kQueuesChangedAtOnce;
}

void Service::done_with(std::uint64_t batch, const runtime::Address& from) {
  RT_CHECK(batch == last_batch_ + 1, "a batch of metadata was lost or came twice");
  last_batch_ = batch;
  if (on_applied_) on_applied_();
  auto answer = std::make_unique<Applied>();
  answer->batch = batch;
  shard_.post({shard_.node(), shard_.id(), kServiceActor}, from, std::move(answer));
}

}  // namespace ringtail::cluster::metadata
