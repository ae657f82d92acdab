#include "broker/queue_client/departures.h"

#include <algorithm>

#include "broker/runtime/log/log.h"

namespace ringtail::broker {

using cluster::metadata::QueueRecord;
using runtime::ActorId;
using runtime::NodeId;
using runtime::Qid;

namespace {

// For each shard. A client could otherwise leave one publish window behind with every channel.
constexpr std::uint64_t kDepartedBytesMax = std::uint64_t{64} * 1024 * 1024;
constexpr std::uint64_t kDepartedLineBytes = 1024;

// Its queue only has to forget the numbers of the channel's publishes, which nobody waits for.
bool may_depart_later(const QueueLink& link) {
  return link.idle() && link.received == 0 && link.kept.empty() && !link.claims.has_settlements() &&
         !link.claims.are_due();
}

}  // namespace

Departures::Departures(runtime::Shard& shard, const cluster::metadata::View& view,
                       const Peers& peers)
    : shard_(shard),
      view_(view),
      peers_(peers),
      pacer_(shard,
             [this](const auto& departure, auto ticket) { begin_deferred(departure, ticket); }) {}

Departures::~Departures() {
  for (const auto& [id, channel] : channels_) shard_.remove(id);
}

bool Departures::is_full() const { return held_bytes_ >= kDepartedBytesMax; }

void Departures::take(const runtime::Address& address, const std::vector<QueueLink*>& lines,
                      bool has_requests, const runtime::Address* notify, queue::RequestId request) {
  std::vector<const QueueLink*> begun;
  for (QueueLink* link : lines) {
    const bool is_paced = !has_requests && may_depart_later(*link);
    const DeparturePacer::Ticket ticket =
        is_paced ? pacer_.admit({link->record, address.actor}) : 0;
    if (is_paced && ticket == 0) continue;
    begun.push_back(link);
    const Key key{link->record->qid, address.actor};
    Line& line = add_line(key, link->record);
    line.ticket = ticket;
    line.kept = std::move(link->kept);
    line.claims = std::exchange(link->claims, {});
    if (link->holds_unreported()) line.held_bytes = kDepartedLineBytes + link->bytes.outstanding();
    held_bytes_ += line.held_bytes;
    line.wants_notice = notify != nullptr && !link->idle();
    if (line.wants_notice) line.notify = *notify;
    line.request = request;
    line.waits = link->waiting();
    if (!line.waits) say_gone(key, line);
  }
  // What its channel was told of and has not looked at.
  for (const QueueLink* link : begun) {
    follow({link->record->qid, address.actor}, current(*link->record));
  }
}

Departures::Line& Departures::add_line(const Key& key, std::shared_ptr<const QueueRecord> record) {
  std::unique_ptr<Departed>& channel = channels_[key.second];
  if (channel == nullptr) {
    channel = std::make_unique<Departed>(*this, key.second);
    shard_.add(key.second, *channel);
  }
  ++channel->lines;
  Line& line = lines_[key];
  line.record = std::move(record);
  return line;
}

// A deferred departure has followed no changes, so it begins with the queue as it is now.
void Departures::begin_deferred(const DeparturePacer::Departure& departure,
                                DeparturePacer::Ticket ticket) {
  const std::shared_ptr<const QueueRecord> now = current(*departure.queue);
  if (now == nullptr || (now->view == nullptr && !peers_.is_up(now->home)))
    return pacer_.finish(ticket);
  const Key key{now->qid, departure.channel};
  Line& line = add_line(key, now);
  line.ticket = ticket;
  line.waits = now->vacant() || !peers_.is_up(now->home);
  if (!line.waits) say_gone(key, line);
  follow(key, now);
}

// --- what queues say ----------------------------------------------------------------------------

void Departures::receive(ActorId channel, runtime::Letter& letter) {
  if (letter.kind != queue::kSettled && letter.kind != queue::kChannelForgotten &&
      letter.kind != queue::kSettlementsCommitted)
    return;
  const Key key{static_cast<const queue::QueueLetter&>(letter).qid, channel};
  const auto line = lines_.find(key);
  if (line == lines_.end()) return;
  if (letter.kind == queue::kSettled) {
    line->second.kept.release(runtime::letter_cast<queue::Settled>(letter).up_to);
    return;
  }
  if (static_cast<const queue::QueueLetter&>(letter).epoch != line->second.epoch) return;
  if (letter.kind == queue::kChannelForgotten) {
    forgotten(key, line->second);
  } else {
    line->second.claims.committed(runtime::letter_cast<queue::SettlementsCommitted>(letter));
  }
  if (line->second.forgotten && !line->second.claims.has_settlements()) done(key);
}

// All is committed. Who has kept something has the queue forget its numbers now, and not before: it
// might have had to send it again.
void Departures::forgotten(const Key& key, Line& line) {
  line.forgotten = true;
  line.kept.clear();
  give_notice(key, line);
  if (line.may_repeat) say_gone(key, line);
}

// --- news ---------------------------------------------------------------------------------------

void Departures::queue_changed(const QueueRecord& record) {
  for (const Key& key : keys_of(record.qid)) follow(key, current(record));
}

void Departures::queue_removed(Qid qid) {
  for (const Key& key : keys_of(qid)) done(key);
}

void Departures::peer_changed(NodeId peer, bool up) {
  for (const Key& key : keys_at(peer)) {
    Line& line = lines_.at(key);
    if (up) {
      if (line.waits && !line.record->vacant()) send(key, line);
    } else if (line.record->view == nullptr) {
      done(key);
    } else {
      line.waits = true;
    }
  }
}

void Departures::peer_unreached(NodeId peer) {
  for (const Key& key : keys_at(peer)) stall(key);
}

// --- lines --------------------------------------------------------------------------------------

void Departures::follow(const Key& key, std::shared_ptr<const QueueRecord> now) {
  if (now == nullptr) return done(key);
  Line& line = lines_.at(key);
  const auto former = std::exchange(line.record, std::move(now));
  line.claims.observe(line.record);
  if (line.claims.outlive(route(key, *former))) {
    line.claims.leave(former->epoch());
  } else if (line.record->epoch() != former->epoch()) {
    line.claims.forget_settlements();
  }
  if (line.record->vacant()) {
    if (line.kept.has_sent()) drop_publishes(line);
    line.waits = true;
    return stall(key);
  }
  if (line.record->epoch() == former->epoch() && !former->vacant()) {
    if (peers_.is_unreached(line.record->home)) stall(key);
    return;
  }
  // A queue without mirrors would not recognise them either.
  if (former->view == nullptr) line.kept.clear();
  if (line.kept.has_sent() && may_have_forgotten_publishes(*former, *line.record))
    drop_publishes(line);
  // The same master, which may have been the only copy before, or may be it now.
  const bool stays = line.record->address() == former->address() &&
                     (former->view == nullptr || line.record->view == nullptr);
  if (stays && !line.waits) return say_gone(key, line);
  line.waits = true;
  if (peers_.is_up(line.record->home)) {
    send(key, line);
  } else if (line.record->view == nullptr || peers_.is_unreached(line.record->home)) {
    stall(key);
  }
}

// The client does not wait for a queue that is out of reach.
void Departures::stall(const Key& key) {
  Line& line = lines_.at(key);
  if (line.record->view == nullptr) drop_publishes(line);
  line.held_bytes == 0 || line.kept.empty() ? done(key) : give_notice(key, line);
}

void Departures::drop_publishes(Line& line) {
  if (line.held_bytes != 0 && !line.kept.empty()) {
    runtime::log(runtime::LogLevel::kWarning, "channel",
                 "queue '{}' in vhost '{}' has lost its master, and may lack {} messages that a "
                 "closed channel published without confirms",
                 line.record->name, line.record->vhost, line.kept.size());
  }
  line.kept.clear();
  held_bytes_ -= std::exchange(line.held_bytes, 0);
}

void Departures::send(const Key& key, Line& line) {
  line.waits = false;
  if (line.claims.are_due()) line.claims.send(route(key, *line.record), {});
  line.kept.resend(shard_, address_of(key.second), line.record->address(), key.first,
                   line.record->epoch());
  say_gone(key, line);
}

void Departures::say_gone(const Key& key, Line& line) {
  line.epoch = line.record->epoch();
  line.forgotten = false;
  line.may_repeat = !line.kept.empty();
  auto gone = std::make_unique<queue::ChannelGone>(key.first);
  gone->epoch = line.epoch;
  gone->may_repeat = line.may_repeat;
  gone->wants_notice = true;
  gone->notify = address_of(key.second);
  shard_.post(address_of(key.second), line.record->address(), std::move(gone));
  line.claims.commit(route(key, *line.record));
}

void Departures::give_notice(const Key& key, Line& line) {
  if (!std::exchange(line.wants_notice, false)) return;
  auto notice = std::make_unique<queue::ChannelForgotten>(key.first);
  notice->request = line.request;
  shard_.post(address_of(key.second), line.notify, std::move(notice));
}

void Departures::done(const Key& key) {
  const auto at = lines_.find(key);
  give_notice(key, at->second);
  held_bytes_ -= at->second.held_bytes;
  pacer_.finish(at->second.ticket);
  lines_.erase(at);
  const auto channel = channels_.find(key.second);
  if (--channel->second->lines > 0) return;
  shard_.remove(key.second);
  buried_.push_back(std::move(channel->second));
  channels_.erase(channel);
  shard_.flush_batches_at_turn_end(*this);
}

std::shared_ptr<const QueueRecord> Departures::current(const QueueRecord& record) const {
  auto found = view_.queue(record.vhost, record.name);
  return found != nullptr && found->qid == record.qid ? std::move(found) : nullptr;
}

std::vector<Departures::Key> Departures::keys_of(Qid qid) const {
  std::vector<Key> keys;
  for (auto at = lines_.lower_bound({qid, {}}); at != lines_.end() && at->first.first == qid;
       ++at) {
    keys.push_back(at->first);
  }
  return keys;
}

std::vector<Departures::Key> Departures::keys_at(NodeId peer) const {
  std::vector<Key> keys;
  for (const auto& [key, line] : lines_) {
    if (line.record->home == peer) keys.push_back(key);
  }
  return keys;
}

}  // namespace ringtail::broker
