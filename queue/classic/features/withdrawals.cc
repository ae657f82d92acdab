#include "queue/classic/features/withdrawals.h"

#include <algorithm>
#include <utility>

#include "queue/classic/pager.h"
#include "queue/common/requests.h"

namespace ringtail::queue {

namespace {

constexpr std::size_t kWithdrawRequestsMax = 64;
// Paged-out messages are read, for their sizes and times, in portions of at most this much.
constexpr std::uint64_t kWithdrawReadBytes = std::uint64_t{4} * 1024 * 1024;
constexpr std::uint64_t kWithdrawReadMessages = 32;
// Records of the index that one turn searches: about a millisecond.
constexpr std::size_t kWithdrawSearchStep = std::size_t{64} * 1024;

}  // namespace

void Withdrawals::add(const Withdraw& letter) {
  auto reply = reply_to<Withdrawn>(letter);
  reply->answer = requests_.size() >= kWithdrawRequestsMax ? Answer::kInUse : fault();
  if (reply->answer != Answer::kOk) return core_.links.reply(letter.from, std::move(reply));
  requests_.push_back({letter.from, letter.positions, std::move(reply)});
  core_.ask_turn();
}

Answer Withdrawals::fault() const {
  if (core_.going || !core_.state.by_time()) return Answer::kNotFound;
  const store::QueueStore* const files = backing_.store();
  const bool failed = files != nullptr && (!files->failure().ok() || !files->damage().ok());
  return failed || backing_.is_unreadable() ? Answer::kDamaged : Answer::kOk;
}

void Withdrawals::refuse_all(Answer answer) {
  reader_.reset();
  while (!requests_.empty()) finish_first(answer);
}

Withdrawals::AwaitedEntry* Withdrawals::awaited_entry() {
  if (requests_.empty() || requests_.front().step != Step::kAwaitReplicas) return nullptr;
  return &requests_.front().entry;
}

void Withdrawals::finish_first(Answer answer) {
  Request request = std::move(requests_.front());
  requests_.pop_front();
  request.reply->answer = answer;
  if (answer != Answer::kOk) request.reply->positions.clear();
  std::sort(request.reply->positions.begin(), request.reply->positions.end());
  core_.links.reply(request.from, std::move(request.reply));
  if (!requests_.empty()) core_.ask_turn();
}

void Withdrawals::resume() {
  if (requests_.empty()) return;
  if (const Answer answer = fault(); answer != Answer::kOk) return refuse_all(answer);
  // After a restart or a promotion the schedule is incomplete until the segments are surveyed.
  if (reader_ != nullptr || !core_.state.knows_all()) return;
  while (advance(requests_.front())) {
  }
}

bool Withdrawals::advance(Request& request) {
  store::QueueStore* const files = backing_.store();
  switch (request.step) {
    case Step::kLookUp:
      if (!look_up(request)) return false;
      request.step = Step::kSearch;
      return true;
    case Step::kSearch:
      if (!search(request)) return false;
      if (files != nullptr && files->durable()) {
        files->end_turn();
        request.written = files->appended();
      }
      request.step = Step::kAwaitDisk;
      return true;
    case Step::kAwaitDisk:
      if (files != nullptr && files->kept() < request.written) {
        files->await();
        return false;
      }
      request.step = Step::kAwaitReplicas;
      if (core_.ring != nullptr) core_.ring->disk_kept();
      return true;
    case Step::kAwaitReplicas:
      if (core_.ring == nullptr) finish_first(Answer::kOk);
      return false;
  }
  return false;
}

bool Withdrawals::look_up(Request& request) {
  const Schedule& schedule = core_.state.schedule();
  const std::uint64_t portion = std::clamp<std::uint64_t>(
      kWithdrawReadBytes / mean_ready_size(core_.state), 1, kWithdrawReadMessages);
  std::vector<Position> stored;
  while (request.looked_up < request.positions.size() && stored.size() < portion) {
    // A delay queue has one lane, so a position is the message's number.
    const std::uint64_t number = request.positions[request.looked_up++];
    if (const Schedule::Kept* const kept = schedule.find_here(number)) {
      remove(request, Schedule::due_of(*kept),
             store::facts_of(*kept->entry.message(), kept->terms));
    } else if (core_.state.paged() > 0 && number <= backing_.written()) {
      stored.push_back(number);
    }
  }
  if (stored.empty()) return true;
  reader_ = std::make_unique<store::ScatteredReader>(*backing_.store());
  reader_->read(std::move(stored), [this](std::vector<store::StoredMessage>& messages) {
    take_stored(messages);
    reader_.reset();
    core_.ask_turn();
  });
  return false;
}

void Withdrawals::take_stored(std::vector<store::StoredMessage>& messages) {
  Request& request = requests_.front();
  for (const store::StoredMessage& one : messages) {
    const Terms terms = backing_.terms_of(one);
    const store::MessageFacts facts = store::facts_of(*one.message, terms);
    const Due stored =
        Due::of(terms.expires() ? terms.expires_at_ms() : 0, one.position, facts.body_size);
    if (const std::optional<Due> due = core_.state.schedule().find_near(stored)) {
      remove(request, *due, facts);
    } else {
      request.unplaced.emplace(one.position, facts);
    }
  }
}

bool Withdrawals::search(Request& request) {
  if (request.unplaced.empty()) return true;
  std::vector<Due> found;
  std::size_t left = kWithdrawSearchStep;
  bool more = false;
  core_.state.schedule().visit_from(request.searched_up_to, [&](Due due) {
    request.searched_up_to = due;
    more = left-- == 0;
    if (!more && request.unplaced.contains(due.number)) found.push_back(due);
    return !more;
  });
  for (const Due due : found) remove(request, due, request.unplaced.extract(due.number).mapped());
  if (!more || request.unplaced.empty()) return true;
  core_.ask_turn();
  return false;
}

void Withdrawals::remove(Request& request, Due due, const store::MessageFacts& facts) {
  core_.state.withdraw(due, facts.body_size, facts.expires);
  backing_.removed({due.number, facts});
  request.reply->positions.push_back(due.number);
}

}  // namespace ringtail::queue
