#include "queue/mirror/donor.h"

#include <algorithm>
#include <utility>

#include "queue/mirror/row_sync.h"

namespace ringtail::queue {

using store::number_of;

namespace {

// To look at a message that need not be sent costs so much less.
constexpr std::size_t kLookShare = 8;

// Behind that number it has everything, and claims nothing.
std::uint64_t end_of(const Missing& question, std::uint64_t up_to) {
  const std::vector<NumberRange>& claimed = question.claimed.ranges();
  if (question.from == 0 || (!claimed.empty() && claimed.back().last >= question.from)) {
    return up_to;
  }
  return std::clamp(question.from - 1, question.above, up_to);
}

}  // namespace

Donor::Donor(MasterPort& queue, Membership& own)
    : queue_(queue), own_(own), stores_(own.services.stores), moved_([&own] { own.ask_turn(); }) {}

std::size_t Donor::portion_octets() const {
  return stores_ == nullptr ? store::StoreOptions().portion_bytes
                            : stores_->sync_share(stores_->options().portion_bytes);
}

bool Donor::Guest::lacks(std::uint64_t number) const {
  return !question->claimed.contains(number) && (question->from == 0 || number < question->from);
}

std::size_t Donor::Guest::weight_of(Position position, const Message& message) const {
  const std::size_t all = message.footprint();
  return lacks(number_of(position)) ? std::max(all, weight_min) : all / kLookShare;
}

// --- who asks -----------------------------------------------------------------------------------

void Donor::ask(std::unique_ptr<Missing> question, std::uint64_t most, std::uint64_t had_below) {
  auto guest = std::find_if(guests_.begin(), guests_.end(),
                            [&](const Guest& one) { return one.id == question->sender; });
  if (guest == guests_.end()) {
    guest = guests_.emplace(guests_.end());
    guest->id = question->sender;
    guest->reply = std::make_unique<SyncReply>(own_, guest->id.node);
    guest->walk = std::make_unique<BacklogWalk>(queue_, stores_, moved_);
  }
  const SyncReply::Request request = guest->reply->receive(question->question, question->repeated);
  if (request == SyncReply::Request::kAlreadySent) say_already_sent(*question);
  if (request != SyncReply::Request::kNew) return;
  // It goes on reading behind the last answer.
  const bool follows = guest->answer == nullptr && question->purpose == Missing::Purpose::kFetch &&
                       guest->above <= question->above;
  follows ? guest->walk->forget_list() : guest->walk->forget();
  if (question->above == 0 && question->purpose != Missing::Purpose::kRows) guest->messages = 0;
  guest->above = question->above;
  guest->answer = std::make_unique<Older>(question->ring);
  guest->answer->up_to = question->above;
  guest->had_below = had_below;
  guest->digest = {};
  guest->weight = 0;
  guest->weight_min = most == 0 ? 0 : (portion_octets() + most - 1) / most;
  guest->question = std::move(question);
}

void Donor::say_already_sent(const Missing& question) const {
  auto notice = std::make_unique<Older>(question.ring);
  notice->epoch = question.epoch;
  notice->question = question.question;
  notice->purpose = question.purpose;
  notice->already_sent = true;
  own_.post(question.sender, std::move(notice));
}

void Donor::keep(const std::function<bool(const gm::MemberId&)>& joins) {
  std::erase_if(guests_, [&](const Guest& one) { return !joins(one.id); });
}

std::uint64_t Donor::given(const gm::MemberId& id) const {
  const auto guest = std::find_if(guests_.begin(), guests_.end(),
                                  [&id](const Guest& one) { return one.id == id; });
  return guest == guests_.end() ? 0 : guest->messages;
}

// --- what it gets -------------------------------------------------------------------------------

void Donor::go_on(const Send& send) {
  for (Guest& guest : guests_) {
    guest.reply->release_if_arrived();
    if (guest.answer == nullptr) continue;
    const Part part = prepare(guest);
    if (part == Part::kLater) continue;
    const std::unique_ptr<Missing> question = std::move(guest.question);
    std::unique_ptr<Older> answer = std::move(guest.answer);
    if (part == Part::kFailed) {
      guest.walk->forget();  // it will ask again
      guest.reply->abandon();
      continue;
    }
    guest.above = answer->up_to;
    answer->digest = guest.digest.value();
    send(*question, std::move(answer));
    guest.reply->sent(guest.weight);
  }
}

Donor::Part Donor::prepare(Guest& guest) {
  const Missing::Purpose purpose = guest.question->purpose;
  if (purpose == Missing::Purpose::kListAlive) return list_alive(guest);
  const bool of_rows = purpose == Missing::Purpose::kRows;
  // An answer has at least one whole message.
  const std::size_t bytes =
      std::max<std::size_t>(portion_octets(), of_rows ? 0 : queue_.mean_body_size());
  const bool is_empty = of_rows && queue_.side_tables().empty();
  if (!is_empty && !guest.reply->reserve(bytes)) return Part::kLater;
  if (!of_rows) return put_together(guest);
  guest.weight = answer_rows(*guest.question, queue_.side_tables(), bytes, *guest.answer);
  return Part::kDone;
}

Donor::Part Donor::put_together(Guest& guest) {
  const std::uint64_t all = std::max(guest.question->above, guest.question->claimed_up_to);
  const std::uint64_t up_to = end_of(*guest.question, all);
  std::uint64_t& reached = guest.answer->up_to;
  const Part part = guest.walk->read(
      reached, up_to,
      {guest.weight, portion_octets(),
       [&guest](Position position, const Message& one) { return guest.weight_of(position, one); },
       [this, &guest](Position position, const MessageRef& one, std::uint64_t expires_at_ms) {
         add(guest, position, one, expires_at_ms);
       }});
  if (part != Part::kDone) return part;
  if (reached >= up_to) reached = std::max(reached, std::min(all, queue_.next_number() - 1));
  return Part::kDone;
}

// MR20
Donor::Part Donor::list_alive(Guest& guest) {
  const std::uint64_t up_to = std::max(guest.question->above + 1, guest.question->from) - 1;
  store::RangeSet alive;
  const Part part = guest.walk->list(guest.answer->up_to, up_to, alive);
  for (const auto& [first, last] : alive) {
    guest.answer->kept.add(NumberRange{first, last});
    guest.messages += last - first + 1;
  }
  return part;
}

void Donor::add(Guest& guest, Position position, const MessageRef& message,
                std::uint64_t expires_at_ms) {
  const std::uint64_t number = number_of(position);
  ++guest.messages;
  if (guest.lacks(number)) {
    guest.answer->messages.push_back({position, expires_at_ms, message});
    // MR17. It has removed the message, so this master's disk has forgotten a delivery.
    if (number < guest.had_below && message->traits().persistent) {
      queue_.delivered_elsewhere(number);
    }
  }
  if (!guest.question->claimed.contains(number)) return;
  guest.answer->kept.add(number);
  guest.digest.add(position, *message);
  if (expires_at_ms != kNoExpiration) guest.answer->expiries.push_back({number, expires_at_ms});
}

}  // namespace ringtail::queue
