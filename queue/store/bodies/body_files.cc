#include "queue/store/bodies/body_files.h"

#include <utility>

#include "broker/runtime/log/log.h"

namespace ringtail::queue::store {

namespace {

// Lets consumers finish a file before anything is copied, and spaces out attempts that fail.
constexpr std::uint64_t kReclaimDelayMs = 500;
// From the end of one copy to the next. A shard makes one at a time.
constexpr std::uint64_t kReclaimStepMs = 2;
constexpr int kReclaimAttempts = 64;

}  // namespace

BodyFiles::Link::Link(BodyFiles& files, std::uint64_t file, std::uint64_t file_bytes,
                      Holder& holder, std::uint64_t segment)
    : files_(files), file_(file), holder_(holder), segment_(segment) {
  File& linked = files_.files_[file_];
  linked.links.push_back(*this);
  if (file_bytes > linked.bytes) files_.update(file_, linked, file_bytes, linked.live_bytes);
}

BodyFiles::Link::~Link() {
  File& file = files_.files_.find(file_)->second;
  file.links.erase(file.links.iterator_to(*this));
  const bool is_last = file.links.empty();
  files_.update(file_, file, is_last ? 0 : file.bytes, file.live_bytes - live_bytes_);
  if (is_last) files_.files_.erase(file_);
  if (std::exchange(files_.copying_, false) && files_.planned_)
    files_.timer_->start(kReclaimStepMs);
}

void BodyFiles::Link::set_live_bytes(std::uint64_t bytes) {
  File& file = files_.files_.at(file_);
  files_.update(file_, file, file.bytes,
                file.live_bytes - std::exchange(live_bytes_, bytes) + bytes);
}

BodyFiles::BodyFiles(runtime::Timers& timers, std::uint64_t slack_bytes)
    : slack_bytes_(slack_bytes), timer_(timers.make([this] { reclaim(); })) {}

void BodyFiles::set_slack(std::uint64_t bytes) {
  slack_bytes_ = bytes;
  plan_reclaim();
}

void BodyFiles::note_link_failure(const runtime::Status& why) {
  if (why.code() == runtime::Code::kNotFound || std::exchange(link_failure_logged_, true)) return;
  runtime::log(runtime::LogLevel::kWarning, "journal",
               "large bodies are copied to each queue instead of shared: {}", why.text());
}

void BodyFiles::left_journal(std::uint64_t file, std::uint64_t bytes) {
  const auto at = files_.find(file);
  if (at != files_.end()) update(file, at->second, bytes, at->second.live_bytes);
}

void BodyFiles::update(std::uint64_t id, File& file, std::uint64_t bytes,
                       std::uint64_t live_bytes) {
  const std::uint64_t before = file.wasted();
  file.bytes = bytes;
  file.live_bytes = live_bytes;
  const std::uint64_t after = file.wasted();
  wasted_bytes_ = wasted_bytes_ - before + after;
  if (before == 0 && after != 0) sparse_.insert(id);
  if (before != 0 && after == 0) sparse_.erase(id);
  plan_reclaim();
}

void BodyFiles::plan_reclaim() {
  if (wasted_bytes_ > slack_bytes_ && !std::exchange(planned_, true)) {
    timer_->start(kReclaimDelayMs);
  }
}

// Finishes one file before it begins the next, because only the last link frees anything. Links and
// files take turns, so that a store that cannot copy does not hold up the others.
void BodyFiles::reclaim() {
  planned_ = false;
  std::size_t tried = 0;  // links of the current file
  for (int attempt = 0; attempt < kReclaimAttempts && wasted_bytes_ > slack_bytes_; ++attempt) {
    if (!sparse_.contains(current_) || tried >= files_.at(current_).links.size()) {
      const auto next = sparse_.upper_bound(current_);
      current_ = next == sparse_.end() ? *sparse_.begin() : *next;
      tried = 0;
    }
    auto& links = files_.at(current_).links;
    Link& link = links.front();
    links.splice(links.end(), links, links.begin());
    ++tried;
    if (link.holder_.copy_bodies_out(link.segment_)) {
      copying_ = true;
      break;
    }
  }
  plan_reclaim();
}

}  // namespace ringtail::queue::store
