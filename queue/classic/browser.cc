#include "queue/classic/browser.h"

#include <algorithm>
#include <limits>
#include <map>
#include <span>

#include "broker/runtime/log/log.h"

namespace ringtail::queue {

namespace {

// These bound the work for one request. The reply says how far it got.
constexpr std::uint64_t kBrowseSkipMax = 20'000;
constexpr std::size_t kBrowseReadsMax = 64;
constexpr std::size_t kBrowsePageBytes = 4 * 1024 * 1024;
constexpr std::size_t kBrowseRequestsMax = 64;
// Smaller, because a backup's pages share the links between nodes with confirms for a long time.
constexpr std::size_t kBackupPageBytes = 1024 * 1024;

MessageRef truncated_copy(const MessageRef& message, std::uint64_t body_limit) {
  if (message->body_released() || message->body_size() <= body_limit) return message;
  MessageRef copy(Message::create(message->route(), message->properties(), body_limit,
                                  message->traits(), message->blind_keys()));
  const auto append = [&copy](std::span<const std::uint8_t> part) {
    part = part.first(std::min<std::uint64_t>(part.size(), copy->body_missing()));
    if (!part.empty()) copy->append_body(part);
  };
  if (message->body_is_inline()) {
    append(message->inline_body());
  } else {
    for (const runtime::Bytes& piece : message->large_body().pieces()) append(piece.span());
  }
  return copy;
}

}  // namespace

void Browser::browse(const Browse& letter) {
  auto reply = std::make_unique<Browsed>(letter.qid);
  reply->request = letter.request;
  reply->page.last = letter.range.after;
  if (requests_.size() >= kBrowseRequestsMax) reply->answer = Answer::kInUse;
  if (letter.range.everything) {
    if (!owner_.holds_lease()) reply->answer = Answer::kUnavailable;
    reply->page.up_to = letter.range.up_to != 0 ? letter.range.up_to : state_.next_number() - 1;
  }
  if (reply->answer != Answer::kOk) return owner_.reply(letter.from, std::move(reply));
  requests_.push_back({letter.from, letter.range, std::move(reply)});
  resume();
}

void Browser::refuse_all(Answer answer) {
  reader_.reset();
  while (!requests_.empty()) finish_first(answer);
}

void Browser::resume() {
  while (reader_ == nullptr && !requests_.empty()) {
    Request& request = requests_.front();
    const bool listed = request.range.everything ? list_everything(request)
                                                 : list(request) && read_released(request);
    if (listed) finish_first(Answer::kOk);
  }
}

void Browser::finish_first(Answer answer) {
  Request request = std::move(requests_.front());
  requests_.pop_front();
  request.reply->answer = answer;
  const ParkedMessages* const parked = owner_.parked();
  request.reply->page.messages_ready = state_.ready() + (parked == nullptr ? 0 : parked->size());
  if (request.range.everything) request.reply->page.forwarded_up_to = owner_.forwarded_up_to();
  if (answer != Answer::kOk) request.reply->page = {};
  owner_.reply(request.from, std::move(request.reply));
}

// A lane consists of requeued and parked messages, the head, what is paged out, and the tail.
bool Browser::list(Request& request) {
  BrowsePage& page = request.reply->page;
  const auto visit = [&](const Entry& entry, Terms terms) { return add(request, entry, terms); };
  for (std::size_t at = store::lane_of(page.last); at < state_.lanes() && !request.listed; ++at) {
    const auto lane = static_cast<std::uint8_t>(at);
    page.last = std::max(page.last, store::position_at(lane, 0));
    list_head(request);
    if (!page.more && !list_paged(request, lane)) return false;
    if (!page.more) state_.visit_tail(page.last, visit);
    if (page.more) break;
  }
  request.listed = true;
  return true;
}

void Browser::list_head(Request& request) const {
  const BrowsePage& page = request.reply->page;
  const ParkedMessages* const parked = owner_.parked();
  const auto list_parked_before = [&](Position end) {
    if (parked == nullptr || page.more) return;
    parked->visit_behind(page.last, [&](const Entry& entry, Terms terms) {
      return entry.position() < end && add(request, entry, terms);
    });
  };
  const std::size_t wanted = std::min(request.range.skip, kBrowseSkipMax) + request.range.count + 1;
  state_.visit_head(page.last, wanted, [&](const Entry& entry, Terms terms) {
    list_parked_before(entry.position());
    return !page.more && add(request, entry, terms);
  });
  list_parked_before(std::numeric_limits<Position>::max());
}

bool Browser::list_paged(Request& request, std::uint8_t lane) {
  if (state_.paged(lane) == 0) return true;
  BrowsePage& page = request.reply->page;
  const store::QueueStore& files = *owner_.store();
  const std::uint64_t first =
      std::max(store::number_of(page.last) + 1, files.loader().next_to_load(lane).value_or(0));
  std::uint64_t last = files.written();
  state_.visit_tail(store::position_at(lane, 0), [&last](const Entry& entry, Terms) {
    last = std::min(last, store::number_of(entry.position()) - 1);
    return false;
  });
  if (first > last) return true;
  if (++request.reads > kBrowseReadsMax) {
    page.more = true;
    return true;
  }
  return !read(store::position_at(lane, first), last, [=, this, &request](auto& messages) {
    if (messages.empty()) request.reply->page.last = store::position_at(lane, last);
    for (store::StoredMessage& one : messages) {
      const Terms terms = owner_.terms_of(one);
      request.listed = !add(request, {std::move(one.message), one.position, one.delivered}, terms);
      if (request.listed) break;
    }
  });
}

bool Browser::add(Request& request, const Entry& entry, Terms terms) const {
  BrowsePage& page = request.reply->page;
  const bool skips = page.skipped < request.range.skip;
  page.more =
      skips ? page.skipped >= kBrowseSkipMax
            : page.messages.size() >= request.range.count || request.bytes >= kBrowsePageBytes;
  if (page.more) return false;
  page.last = entry.position();
  BrowsedMessage one{.position = entry.position(),
                     .body_size = entry.message()->body_size(),
                     .redelivered = entry.redelivered()};
  if (!owner_.describe(one, terms)) return true;
  if (skips) {
    ++page.skipped;
    return true;
  }
  one.message = truncated_copy(entry.message(), request.range.body_limit);
  request.bytes += entry.message()->footprint() - one.body_size +
                   std::min(one.body_size, request.range.body_limit);
  page.messages.push_back(std::move(one));
  return true;
}

// A requeued message may have only its stand-in in memory. One that has left since is dropped.
bool Browser::read_released(Request& request) {
  std::vector<BrowsedMessage>& listed = request.reply->page.messages;
  for (BrowsedMessage& one : listed) {
    if (!one.message || !one.message->body_released()) continue;
    one.message = {};
    const auto take = [&one, limit = request.range.body_limit](auto& messages) {
      if (!messages.empty()) one.message = truncated_copy(messages.front().message, limit);
    };
    if (read(one.position, store::number_of(one.position), take)) return false;
  }
  std::erase_if(listed, [](const BrowsedMessage& one) { return !one.message; });
  return true;
}

// Every message up to the store's written() is in a segment, and every other one is in memory.
bool Browser::list_everything(Request& request) {
  BrowsePage& page = request.reply->page;
  const std::uint64_t above = std::min(request.range.above, store::kNumberMask);
  for (std::size_t at = store::lane_of(page.last); at < state_.lanes() && !page.more; ++at) {
    page.last = std::max(page.last, store::position_at(static_cast<std::uint8_t>(at), above));
    const store::QueueStore* const files = owner_.store();
    const std::uint64_t written = std::min(files == nullptr ? 0 : files->written(), page.up_to);
    if (!list_written(request, written)) return false;
    if (!page.more) list_unwritten(request);
  }
  return true;
}

bool Browser::list_written(Request& request, std::uint64_t last) {
  BrowsePage& page = request.reply->page;
  if (store::number_of(page.last) >= last) return true;
  if (request.reads >= kBrowseReadsMax || request.bytes >= kBackupPageBytes / 2) {
    page.more = true;
    return true;
  }
  const Position end = store::position_at(store::lane_of(page.last), last);
  const auto take = [this, &request, end](std::vector<store::StoredMessage>& messages) {
    if (messages.empty()) request.reply->page.last = end;
    for (store::StoredMessage& one : messages) {
      const Terms terms = owner_.terms_of(one);
      if (!add_whole(request, {std::move(one.message), one.position}, terms)) break;
    }
  };
  if (read(page.last + 1, last, take)) {
    ++request.reads;
    return false;
  }
  page.last = end;
  return true;
}

void Browser::list_unwritten(Request& request) const {
  const BrowsePage& page = request.reply->page;
  const Position after = page.last;
  if (store::number_of(after) >= page.up_to) return;
  // One more than fits, so that add_whole() finds out whether the lane goes on.
  const std::size_t wanted = request.range.count - page.messages.size() + 1;
  std::map<Position, std::pair<MessageRef, Terms>> first;
  owner_.visit_above(store::number_of(after), [&](const Entry& entry, Terms terms, Whereabouts) {
    const Position position = entry.position();
    if (store::lane_of(position) != store::lane_of(after) ||
        store::number_of(position) > page.up_to ||
        (first.size() == wanted && position > first.rbegin()->first)) {
      return false;
    }
    first.try_emplace(position, entry.message(), terms);
    if (first.size() > wanted) first.erase(std::prev(first.end()));
    return true;
  });
  for (auto& [position, found] : first) {
    if (!add_whole(request, {std::move(found.first), position}, found.second)) return;
  }
}

bool Browser::add_whole(Request& request, const Entry& entry, Terms terms) const {
  BrowsePage& page = request.reply->page;
  page.more = page.messages.size() >= request.range.count || request.bytes >= kBackupPageBytes;
  if (page.more) return false;
  page.last = entry.position();
  BrowsedMessage one{.position = entry.position(),
                     .body_size = entry.message()->body_size(),
                     .message = entry.message()};
  if (terms.expires()) {
    one.expires_in_ms = terms.expires_at_ms() - std::min(terms.expires_at_ms(), owner_.now_ms());
  }
  request.bytes += entry.message()->footprint();
  page.messages.push_back(std::move(one));
  return true;
}

bool Browser::read(Position first, std::uint64_t last,
                   std::function<void(std::vector<store::StoredMessage>&)> take) {
  reader_ = std::make_unique<store::RangeReader>(
      *owner_.store(), first, last,
      [this, take = std::move(take)](const runtime::Status& status, auto& messages) {
        reader_.reset();
        if (status.ok()) {
          take(messages);
        } else {
          runtime::log(runtime::LogLevel::kError, "storage", "cannot browse a queue: {}",
                       status.text());
          finish_first(Answer::kDamaged);
        }
        resume();
      });
  if (!reader_->start()) reader_.reset();
  return reader_ != nullptr;
}

}  // namespace ringtail::queue
