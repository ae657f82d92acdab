#include "queue/store/parts/body_linker.h"

#include <string>
#include <utility>

namespace ringtail::queue::store {

bool BodyLinker::may_share(const StoredMessage& one) const {
  return !one.message->body_is_inline() && one.message->traits().persistent && core_.durable &&
         !core_.left_journal && core_.shared.journal().shares_bodies();
}

bool BodyLinker::plan(SegmentWrite& write, std::function<void()> retry) {
  std::vector<StoredMessage>& messages = write.messages;
  if (!messages.empty() && is_recovered(messages.front())) journal_recovered(messages);
  drop_unused_link(write);
  for (std::size_t at = 0; at < messages.size(); ++at) {
    const Step step = may_share(messages[at]) ? plan_message(write, at) : Step::kNext;
    if (step == Step::kWait) {
      retry_ = std::move(retry);
      return false;
    }
    if (step == Step::kEndBefore) {
      write.up_to = number_of(messages[at].position) - 1;
      messages.resize(at);
    }
  }
  return true;
}

// A body from the last batch of an earlier run's file, or from another shard's, cannot be linked.
// Writing it to this run's journal costs the same as a segment, and is done once for all queues.
void BodyLinker::journal_recovered(const std::vector<StoredMessage>& messages) {
  std::vector<StoredMessage> missing;
  std::uint64_t bytes = 0;
  for (const StoredMessage& one : messages) {
    if (!is_recovered(one) || !may_share(one)) continue;
    if (core_.shared.journal().find_body(core_.qid, *one.message, 0)) continue;
    missing.push_back(one);
    bytes += one.message->body_size();
  }
  if (!missing.empty() && bytes >= core_.shared.options().link_bytes) {
    journal_.rewrite_messages(missing);
  }
}

// Its message may have left the queue while the link was made.
void BodyLinker::drop_unused_link(const SegmentWrite& write) {
  if (link_ == nullptr) return;
  if (!write.messages.empty()) {
    const StoredMessage& first = write.messages.front();
    if (may_share(first) && lane_of(first.position) == link_lane_) {
      const auto found = core_.shared.journal().find_body(core_.qid, *first.message, link_->file());
      if (found && found->file->id() == link_->file() && found->file->is_kept(*found->body)) return;
    }
  }
  core_.files.remove_segment(std::exchange(link_, nullptr)->segment());
}

std::uint64_t BodyLinker::file_of(std::uint8_t lane) {
  if (link_ != nullptr && link_lane_ == lane) return link_->file();
  const Segment* open = core_.segments.open(lane);
  const bool has_room =
      open != nullptr && open->full_bytes() < core_.shared.options().segment_bytes;
  return has_room ? open->state.body_file : 0;
}

bool BodyLinker::pays(const SegmentWrite& write, std::size_t at, const JournaledBody& found) const {
  const std::uint64_t least = core_.shared.options().link_bytes;
  if (found.former == nullptr) {
    return is_recovered(write.messages[at]) ||
           found.file->is_worth_linking(core_.qid, *found.body, least);
  }
  std::uint64_t bytes = 0;
  for (const StoredMessage& one : write.messages) {
    if (may_share(one)) bytes += one.message->body_size();
  }
  return bytes >= least;
}

BodyLinker::Step BodyLinker::plan_message(SegmentWrite& write, std::size_t at) {
  const StoredMessage& one = write.messages[at];
  const std::uint8_t lane = lane_of(one.position);
  const std::uint64_t current = file_of(lane);
  const auto found = core_.shared.journal().find_body(core_.qid, *one.message, current);
  if (!found) return Step::kNext;
  const FileBodies& file = *found->file;
  const bool needs_link = file.id() != current;
  if (needs_link && (file.refuses_links() || !pays(write, at, *found))) return Step::kNext;
  const bool is_kept = file.is_kept(*found->body);
  if (!needs_link && is_kept) {
    write.bodies.resize(write.messages.size());
    write.bodies[at] = found->body->place(*one.message);
    return Step::kNext;
  }
  if (at > 0) return Step::kEndBefore;
  if (is_kept) {
    begin_link(*found, lane);
  } else {
    awaits_journal_ = true;
    journal_.await();
  }
  return Step::kWait;
}

void BodyLinker::begin_link(const JournaledBody& found, std::uint8_t lane) {
  found.file->link_begins();
  link_lane_ = lane;
  const FormerJournalFile* const former = found.former;
  link_ = std::make_unique<BodyFiles::Link>(core_.shared.body_files(), found.file->id(),
                                            former != nullptr ? former->bytes : 0, holder_,
                                            core_.segments.take_number());
  std::string path =
      former != nullptr
          ? former->path
          : journal_path(core_.shared.journals(), core_.shared.shard().id().value, found.number);
  core_.files.link_bodies(link_->segment(), std::move(path), [this](const runtime::Status& status) {
    if (!status.ok()) {
      if (FileBodies* const file = core_.shared.journal().bodies_of(link_->file()))
        file->link_failed();
      core_.shared.body_files().note_link_failure(status);
      link_.reset();
    }
    std::exchange(retry_, nullptr)();
  });
}

void BodyLinker::journal_kept() {
  if (stop_waiting()) std::exchange(retry_, nullptr)();
}

void BodyLinker::restore(Segment& segment, std::uint64_t file_bytes) {
  segment.link =
      std::make_unique<BodyFiles::Link>(core_.shared.body_files(), segment.state.body_file,
                                        file_bytes, holder_, segment.state.number);
  segment.link->set_live_bytes(segment.state.live_bytes);
}

}  // namespace ringtail::queue::store
