#include "queue/mirror/former.h"

#include <algorithm>
#include <cstring>
#include <limits>
#include <span>
#include <utility>

#include "broker/runtime/log/log.h"
#include "queue/classic/features/row_times.h"

namespace ringtail::queue {

using store::number_of;

namespace {

// What one question claims, at most.
constexpr std::size_t kClaimedMessages = 16 * 1024;
constexpr std::size_t kClaimedRanges = 4 * 1024;

// Every bit of `word` changes about half of those of the sum (the step of MurmurHash64A).
std::uint64_t mixed(std::uint64_t sum, std::uint64_t word) {
  constexpr std::uint64_t kFactor = 0xC6A4A7935BD1E995;
  word *= kFactor;
  word ^= word >> 47;
  return (sum ^ word * kFactor) * kFactor;
}

// Octets in pieces: how they are cut makes no difference.
class OctetDigest {
 public:
  void add(std::span<const std::uint8_t> octets) {
    size_ += octets.size();
    if (used_ > 0) {
      const std::size_t part = std::min(octets.size(), sizeof(word_) - used_);
      fill(octets.first(part));
      octets = octets.subspan(part);
      if (used_ < sizeof(word_)) return;
      flush();
    }
    for (; octets.size() >= sizeof(word_); octets = octets.subspan(sizeof(word_))) {
      std::uint64_t word = 0;
      std::memcpy(&word, octets.data(), sizeof(word));
      sum_ = mixed(sum_, word);
    }
    fill(octets);
  }
  // What stands before and what stands behind are different things.
  void end_part() {
    if (used_ > 0) flush();
    sum_ = mixed(sum_, std::exchange(size_, 0));
  }
  std::uint64_t value() const { return sum_; }

 private:
  void fill(std::span<const std::uint8_t> octets) {
    if (octets.empty()) return;
    std::memcpy(reinterpret_cast<std::uint8_t*>(&word_) + used_, octets.data(), octets.size());
    used_ += octets.size();
  }
  void flush() {
    sum_ = mixed(sum_, std::exchange(word_, 0));
    used_ = 0;
  }

  std::uint64_t sum_ = 0;
  std::uint64_t word_ = 0;
  std::size_t used_ = 0;
  std::uint64_t size_ = 0;
};

}  // namespace

// --- values -------------------------------------------------------------------------------------

std::uint64_t digest_of(const Message& message) {
  OctetDigest digest;
  digest.add(message.route());
  digest.end_part();
  digest.add(message.properties());
  digest.end_part();
  digest.add(message.blind_keys());
  digest.end_part();
  if (message.body_is_inline()) {
    digest.add(message.inline_body());
  } else {
    for (const runtime::Bytes& piece : message.large_body().pieces()) digest.add(piece.span());
  }
  digest.end_part();
  const auto format = static_cast<std::uint64_t>(message.format());
  return format == 0 ? digest.value() : mixed(digest.value(), format);
}

void Digest::add(Position position, const Message& message) {
  sum_ = mixed(mixed(sum_, position), digest_of(message));
}

// Each replica has a row's times by its own clock.
void Digest::add(const SideRow& row) {
  SideRow timeless = row;
  translate_times(timeless, [](std::uint64_t) { return 1; });
  OctetDigest value;
  value.add(runtime::as_bytes(timeless.value));
  value.end_part();
  for (const std::uint64_t word :
       {static_cast<std::uint64_t>(row.table), row.position, row.revision,
        static_cast<std::uint64_t>(row.persistent), value.value()}) {
    sum_ = mixed(sum_, word);
  }
}

void NumberRanges::add(std::uint64_t number) {
  ++count_;
  if (!ranges_.empty() && ranges_.back().last + 1 == number) {
    ranges_.back().last = number;
  } else {
    ranges_.push_back({number, number});
  }
}

bool NumberRanges::add(NumberRange range) {
  if (range.last < range.first) return false;
  if (!ranges_.empty() && range.first <= ranges_.back().last) return false;
  ranges_.push_back(range);
  count_ += range.last - range.first + 1;
  return true;
}

bool NumberRanges::contains(std::uint64_t number) const {
  const auto behind = std::upper_bound(
      ranges_.begin(), ranges_.end(), number,
      [](std::uint64_t one, const NumberRange& range) { return one < range.first; });
  return behind != ranges_.begin() && number <= std::prev(behind)->last;
}

// --- what there is ------------------------------------------------------------------------------

Former::~Former() {
  // Before the stores that they read.
  for (Source& source : sources_) source.reader.reset();
}

void Former::add(std::unique_ptr<Contents> contents) {
  if (!messages_.empty()) {
    Source& window = sources_.emplace_front();
    window.messages = std::exchange(messages_, {});
  }
  octets_ = 0;
  last_ = 0;
  Source& source = sources_.emplace_front();
  source.on_disk_up_to = contents->on_disk().up_to;
  const std::uint64_t up_to = contents->stored_up_to();
  contents->drain([&](KeptMessage& one) {
    if (number_of(one.position) <= up_to) source.messages.push_back(std::move(one));
  });
  if (contents->store() == nullptr) return;
  contents->store()->step_aside();
  if (contents->on_disk().count > 0) {
    source.reader = std::make_unique<store::BacklogReader>(*contents->store(), contents->lanes(), 0,
                                                           [this] { owner_.former_moved(); });
  }
  source.contents = std::move(contents);
}

void Former::read(Contents& contents) {
  Source& source = sources_.emplace_front();
  source.on_disk_up_to = contents.on_disk().up_to;
  contents.visit_above(0, [&source](const Entry& entry, Terms terms, Whereabouts) {
    source.messages.push_back({entry.message(), entry.position(), terms});
    return true;
  });
  if (contents.on_disk().count == 0) return;
  source.reader = std::make_unique<store::BacklogReader>(*contents.store(), contents.lanes(), 0,
                                                         [this] { owner_.former_moved(); });
}

bool Former::go_on() {
  using Next = store::BacklogReader::Next;
  // More comes to memory at once than one answer speaks of.
  const std::size_t at_once = stores_ == nullptr
                                  ? 8 * store::StoreOptions().load_bytes
                                  : stores_->sync_share(8 * stores_->options().load_bytes);
  while (octets_ < at_once && messages_.size() < kClaimedMessages && !sources_.empty()) {
    Source& source = sources_.front();
    const Next next =
        source.reader == nullptr ? Next::kNothing : source.reader->look(source.on_disk_up_to);
    if (next == Next::kLater) return false;
    if (next == Next::kMessage) {
      store::StoredMessage one = source.reader->take();
      // When it expires, the master says.
      put({std::move(one.message), one.position, {}});
    } else if (source.contents != nullptr) {
      end_reading(source);
    } else if (!source.messages.empty()) {
      put(std::move(source.messages.front()));
      source.messages.pop_front();
    } else {
      sources_.pop_front();
    }
  }
  return true;
}

void Former::put(KeptMessage message) {
  if (number_of(message.position) <= last_) return;
  last_ = number_of(message.position);
  octets_ += message.message->footprint();
  messages_.push_back(std::move(message));
}

KeptMessage Former::pop() {
  KeptMessage first = std::move(messages_.front());
  messages_.pop_front();
  octets_ -= first.message->footprint();
  return first;
}

void Former::end_reading(Source& source) {
  source.reader.reset();
  source.contents->erase();
  source.contents.reset();
}

void Former::erase() {
  for (Source& source : sources_) {
    if (source.contents != nullptr) end_reading(source);
  }
  sources_.clear();
  messages_.clear();
  doubted_.clear();
}

// --- what of it the master has ------------------------------------------------------------------

Former::Claim Former::claim() {
  Claim claim;
  claim.up_to = sources_.empty() ? std::numeric_limits<std::uint64_t>::max() : last_;
  std::uint64_t last = 0;
  for (const KeptMessage& one : messages_) {
    const std::uint64_t number = number_of(one.position);
    if (claim.numbers.count() == kClaimedMessages ||
        (claim.numbers.ranges().size() == kClaimedRanges && number != last + 1)) {
      claim.up_to = last;
      break;
    }
    claim.numbers.add(last = number);
  }
  return claim;
}

bool Former::agrees(const NumberRanges& numbers, std::uint64_t digest) {
  Digest own;
  std::uint64_t found = 0;
  for (const KeptMessage& one : messages_) {
    if (found == numbers.count()) break;
    if (!numbers.contains(number_of(one.position))) continue;
    own.add(one.position, *one.message);
    ++found;
  }
  return found == numbers.count() && own.value() == digest;
}

void Former::take_up_to(std::uint64_t up_to, const NumberRanges& numbers,
                        const std::function<void(KeptMessage&)>& leave,
                        const std::function<void(KeptMessage&)>& take) {
  while (!messages_.empty() && number_of(messages_.front().position) <= up_to) {
    KeptMessage first = pop();
    (numbers.contains(number_of(first.position)) ? take : leave)(first);
  }
}

void Former::doubt_up_to(std::uint64_t up_to) {
  while (!messages_.empty() && number_of(messages_.front().position) <= up_to) {
    doubted_.push_back(pop());
  }
}

std::vector<KeptMessage> Former::take_strangers(
    std::uint64_t up_to, const std::function<bool(const KeptMessage&)>& is_known) {
  std::vector<KeptMessage> strangers;
  while (!doubted_.empty() && number_of(doubted_.front().position) <= up_to) {
    if (!is_known(doubted_.front())) strangers.push_back(std::move(doubted_.front()));
    doubted_.pop_front();
  }
  return strangers;
}

std::vector<KeptMessage> Former::take_rest() {
  std::vector<KeptMessage> rest;
  while (!messages_.empty()) rest.push_back(pop());
  return rest;
}

}  // namespace ringtail::queue
