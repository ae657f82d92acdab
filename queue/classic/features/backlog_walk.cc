#include "queue/classic/features/backlog_walk.h"

#include <algorithm>
#include <utility>

namespace ringtail::queue {

namespace {

// Of the messages in memory, for each lane.
constexpr std::size_t kListedAtOnce = std::size_t{32} * 1024;

}  // namespace

void BacklogWalk::forget() {
  reader_.reset();
  forget_list();
}

void BacklogWalk::forget_list() {
  scan_.reset();
  scanned_.clear();
}

BacklogWalk::Step BacklogWalk::list(std::uint64_t& reached, std::uint64_t up_to,
                                    store::RangeSet& alive) {
  const std::uint64_t written = std::min(queue_.written(), up_to);
  if (reached >= written) {
    const MasterPort::Portion portion{reached, up_to, kListedAtOnce,
                                      [](const Entry&) { return 1U; }};
    reached = queue_.visit_portion(portion, [&alive](const Entry& entry, Terms) {
      alive.add(store::number_of(entry.position()), store::number_of(entry.position()));
    });
    return Step::kDone;
  }
  if (scan_ == nullptr) {
    scan_ = std::make_unique<store::LiveScan>(*queue_.store(), queue_.lanes(), reached, moved_);
  }
  const store::LiveScan::Step step = scan_->step(written, scanned_);
  if (step == store::LiveScan::Step::kLater) return Step::kLater;
  if (step == store::LiveScan::Step::kFailed) return Step::kFailed;
  reached = scan_->reached();
  alive = std::move(scanned_);
  forget_list();
  return Step::kDone;
}

BacklogWalk::Step BacklogWalk::read(std::uint64_t& reached, std::uint64_t up_to,
                                    const Portion& portion) {
  while (portion.weight < portion.limit && reached < up_to) {
    const std::uint64_t written = std::min(queue_.written(), up_to);
    if (reached < written) {
      if (const Step step = read_disk(reached, written, portion); step != Step::kDone) return step;
      continue;
    }
    const MasterPort::Portion rest{
        reached, up_to, portion.limit - portion.weight,
        [&portion](const Entry& one) { return portion.weight_of(one.position(), *one.message()); }};
    reached = queue_.visit_portion(rest, [&](const Entry& entry, Terms terms) {
      const bool expires = terms.expires() && stores_ != nullptr;
      portion.weight += portion.weight_of(entry.position(), *entry.message());
      portion.take(entry.position(), entry.message(),
                   expires ? stores_->wall_of(terms.expires_at_ms()) : kNoExpiration);
    });
    break;
  }
  return Step::kDone;
}

BacklogWalk::Step BacklogWalk::read_disk(std::uint64_t& reached, std::uint64_t up_to,
                                         const Portion& portion) {
  using Next = store::BacklogReader::Next;
  if (reader_ == nullptr) reader_ = queue_.read_backlog(reached, moved_);
  reader_->skip(reached);
  while (portion.weight < portion.limit) {
    const Next next = reader_->look(up_to);
    if (next == Next::kLater) return Step::kLater;
    if (next == Next::kNever) return Step::kFailed;
    if (next == Next::kNothing) {
      reached = up_to;
      break;
    }
    const store::StoredMessage one = reader_->take();
    portion.weight += portion.weight_of(one.position, *one.message);
    portion.take(one.position, one.message, one.expires_at_ms);
    reached = store::number_of(one.position);
  }
  return Step::kDone;
}

}  // namespace ringtail::queue
