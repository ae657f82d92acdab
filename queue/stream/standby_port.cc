#include "queue/stream/standby_port.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "queue/common/history_page.h"

namespace ringtail::queue::stream {

namespace {

// The log keeps what a queue has in its StandbyRow as the numbers of two producers.
enum class StandbyMark : std::uint8_t { kFed = 2, kLossEpoch };

Producer producer_of_mark(StandbyMark mark) {
  Producer producer = Producer::of_queue(Qid{kBackupSourceBit});
  producer.process = static_cast<std::uint64_t>(mark);
  return producer;
}

std::uint64_t standby_mark(const Sealer& sealer, StandbyMark mark) {
  return sealer.producer(producer_of_mark(mark)).value_or(0);
}

void set_standby_mark(Sealer& sealer, StandbyMark mark, std::uint64_t value) {
  if (value != standby_mark(sealer, mark)) sealer.set_producer(producer_of_mark(mark), value);
}

void put_stream_names(const NameTable& table, queue::wire::StreamNames& to) {
  for (const auto& [name, row] : table.rows()) {
    queue::wire::StreamNames::Row& one = *to.add_rows();
    one.set_name(name);
    one.set_value(row.value);
  }
}

bool are_valid_names(const queue::wire::StreamNames& names) {
  return std::ranges::all_of(names.rows(), [](const queue::wire::StreamNames::Row& row) {
    return !row.name().empty() && row.name().size() <= kStreamNameMax;
  });
}

}  // namespace

void StandbyPort::handle(const FeedRequest& request) {
  queue::wire::FeedCall call;
  const char* refused = read_feed_call(request, call)
                            ? refuse_feed_call(own_.services.view, *own_.record, call)
                            : "the call is malformed";
  if (refused == nullptr && pending_) refused = "it is waiting for its disk or its replicas";
  if (refused != nullptr) {
    return links_.reply(request.from,
                        make_feed_reply(request.qid, request.request, feed_failure(refused)));
  }
  pending_ = {request.from, request.request};
  pending_->result.set_outcome(queue::wire::FeedResult::OK);
  if (call.what() == queue::wire::FeedCall::OPEN) return open(call);
  call.what() == queue::wire::FeedCall::READ ? begin_read(call) : apply(call);
}

bool StandbyPort::has_lost() const {
  return has_new_loss(*own_.record, standby_mark(writer_.sealer(), StandbyMark::kLossEpoch));
}

// --- at the primary -----------------------------------------------------------------------------

void StandbyPort::begin_read(const queue::wire::FeedCall& call) {
  Sealer& sealer = writer_.sealer();
  const std::uint64_t next = sealer.next_offset();
  const std::uint64_t fed = standby_mark(sealer, StandbyMark::kFed);
  if (call.after() != 0 && has_lost()) {
    return reply(feed_failure("it reports that it may have lost confirmed messages",
                              queue::wire::FeedResult::DIVERGED));
  }
  if (call.after() > std::min(fed, next)) {
    return reply(
        feed_failure("it has gone back to an earlier state", queue::wire::FeedResult::DIVERGED));
  }
  set_standby_mark(sealer, StandbyMark::kLossEpoch, loss_epoch_of(*own_.record));
  set_standby_mark(sealer, StandbyMark::kFed, std::max(fed, next));
  const LogState& state = sealer.seal();
  Pending& read = *pending_;
  read.up_to = next;
  read.bytes = call.bytes();
  read.result.set_position(state.end);
  if (call.sequence() == 0 || call.position() != state.end) {
    put_stream_names(state.publishers, *read.page.mutable_publishers());
    put_stream_names(state.offsets, *read.result.mutable_removals()->mutable_offsets());
  }
  const auto mode = vhost_mode_of(own_.services.view, *own_.record);
  read.result.set_current(!call.final() || mode == cluster::metadata::VhostMode::kFrozen);
  writer_.when(Writer::Until::kCurrent, [this, after = call.after()] {
    if (!pending_) return;
    if (writer_.has_failed()) return reply(feed_failure("its disk has failed"));
    const std::uint64_t from = std::max(after, log_.first().offset);
    pending_->result.set_skipped(from != after);
    pending_->exporter.emplace(log_.seek_offset(from), from, pending_->up_to, pending_->bytes);
    pending_->exporter->include_publishers();
  });
}

bool StandbyPort::read(Source& source) {
  if (!is_reading()) return false;
  Pending& read = *pending_;
  Exporter& exporter = *read.exporter;
  const Cursor::Stop reason = exporter.read(source);
  if (reason == Cursor::Stop::kLoading) return false;
  if (reason == Cursor::Stop::kPaused && exporter.wants_more()) return true;
  if (reason == Cursor::Stop::kDamaged) {
    reply(feed_failure("its files cannot be read"));
    return false;
  }
  const bool is_whole = reason == Cursor::Stop::kEnd || exporter.offset() >= read.up_to;
  std::string history = exporter.text();
  if (!is_whole) {
    // A publishing id must not arrive before its message, or it would drop the resend.
    read.page.clear_publishers();
    read.result.clear_removals();
    read.result.set_position(0);
    read.result.set_current(false);
  } else if (read.page.has_publishers()) {
    append_history_item(history, {.kind = HistoryItem::Kind::kEnd, .offset = read.up_to});
  }
  read.page.set_history(std::move(history));
  read.result.set_page(read.page.SerializeAsString());
  reply(read.result);
  return false;
}

// --- at the standby -----------------------------------------------------------------------------

void StandbyPort::open(const queue::wire::FeedCall& call) {
  if (has_lost())
    return reply(feed_failure("it has lost messages", queue::wire::FeedResult::DIVERGED));
  session_ = call.session();
  reply_when_safe();
}

void StandbyPort::apply(const queue::wire::FeedCall& call) {
  if (session_ != call.session() || has_lost()) return reply(feed_failure("its session has ended"));
  queue::wire::StreamPage page;
  const bool is_page = page.ParseFromString(call.page());
  const auto items = read_history_page(page.history());
  if (!is_page || !items.ok() || !are_valid_names(page.publishers()) ||
      !are_valid_names(call.removals().offsets())) {
    return reply(feed_failure("the page is malformed"));
  }
  if (!append(items.value())) {
    return reply(feed_failure("the page overlaps its log", queue::wire::FeedResult::DIVERGED));
  }
  if (page.has_publishers()) replace_names(Names::kPublishers, page.publishers());
  if (call.removals().has_offsets()) replace_names(Names::kOffsets, call.removals().offsets());
  reply_when_safe();
}

bool StandbyPort::append(const std::vector<HistoryItem>& items) {
  Sealer& sealer = writer_.sealer();
  std::vector<const HistoryItem*> before;
  for (const HistoryItem& item : items) {
    if (item.kind == HistoryItem::Kind::kPublisher) before.push_back(&item);
    if (item.is_name()) continue;
    const std::vector<const HistoryItem*> publishers = std::exchange(before, {});
    if (item.end() <= sealer.next_offset()) continue;
    if (item.offset < sealer.next_offset()) return false;
    writer_.flush_if_full();
    if (item.offset > sealer.next_offset()) {
      sealer.leave_gap(item.offset);
      set_standby_mark(sealer, StandbyMark::kFed, item.offset);
      sealer.seal();
    }
    if (item.is_chunk()) sealer.add_chunk(item);
    // In the chunk's record, or a publisher would send its messages again after a promotion.
    for (const HistoryItem* one : publishers)
      sealer.set_name(Names::kPublishers, one->name, one->value);
    set_standby_mark(sealer, StandbyMark::kFed, item.end());
    sealer.seal();
  }
  return true;
}

void StandbyPort::replace_names(Names which, const queue::wire::StreamNames& names) {
  Sealer& sealer = writer_.sealer();
  std::set<std::string, std::less<>> gone;
  for (const auto& [name, row] : sealer.seal().names(which).rows()) gone.insert(name);
  for (const queue::wire::StreamNames::Row& row : names.rows()) {
    gone.erase(row.name());
    if (sealer.name(which, row.name()) != row.value()) {
      sealer.set_name(which, row.name(), row.value());
    }
  }
  for (const std::string& name : gone) sealer.set_name(which, name, std::nullopt);
}

// --- replies ------------------------------------------------------------------------------------

void StandbyPort::reply_when_safe() {
  pending_->result.set_last(writer_.sealer().next_offset());
  writer_.when(Writer::Until::kCurrent, [this] {
    if (!pending_) return;
    reply(writer_.has_failed() ? feed_failure("its disk has failed") : pending_->result);
  });
}

void StandbyPort::refuse() {
  if (pending_) reply(feed_failure("it has been deleted"));
}

void StandbyPort::reply(const queue::wire::FeedResult& result) {
  links_.reply(pending_->from, make_feed_reply(own_.record->qid, pending_->request, result));
  pending_.reset();
}

}  // namespace ringtail::queue::stream
