#include "queue/classic/features/deduplicator.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <string_view>
#include <utility>

#include "queue/store/backup_page.h"

namespace ringtail::queue {

namespace {

// A row is dropped only as a whole, so a small window keeps at most this much beyond its size.
constexpr std::size_t kWindowRowBytes = 8 * 1024;
// Expired keys are never matched. Their memory is freed at most this often.
constexpr std::uint64_t kWindowTrimMs = 1000;
// Long-lived keys that are moved at one trim, and that are added to one row.
constexpr std::size_t kKeyMovesPerTrim = 32 * 1024;
constexpr std::size_t kMovedKeysPerRow = 256;
// The memory of the rows that one page of a backup lists.
constexpr std::size_t kWindowPageBytes = 128 * 1024;
static_assert(KeyDigest::kSize == store::kCarriedDigestSize);
constexpr std::uint64_t kKeyLifeMaxMs = std::uint64_t{100} * 365 * 24 * 3600 * 1000;

}  // namespace

Deduplicator::Deduplicator(QueueCore& core, QueueBacking& backing,
                           const DeadLetterSource& dead_letters)
    : core_(core),
      backing_(backing),
      dead_letters_(dead_letters),
      timer_(core.shard.env().timers().make([this] { drop_unneeded_rows(); })) {}

void Deduplicator::configure(const std::optional<DeduplicationSettings>& settings) {
  const auto before = std::exchange(settings_, settings);
  if (!before || !settings || before->window != settings->window) return reload();
  if (window_) window_->trim(settings->size, core_.now_ms());
  watch();
}

void Deduplicator::reload() {
  window_.reset();
  rewritten_in_ = 0;
  core_.queued_keys.reset();
  const std::uint64_t seed = core_.shard.env().rng().next();
  if (settings_ && settings_->window) {
    KeyWindow& window = window_.emplace(seed);
    core_.tables.snapshot([&](const SideRow& row) {
      if (row.table == SideTable::kWindowKeys) load_row(row, window);
    });
    window.trim(settings_->size, core_.now_ms());
  } else if (settings_) {
    core_.queued_keys = std::make_unique<QueuedKeys>(seed);
    load_queued_keys(*core_.queued_keys);
  }
  watch();
}

// A dead letter in transit still has its row, but has given up its key.
void Deduplicator::load_queued_keys(QueuedKeys& keys) const {
  core_.tables.snapshot([&](const SideRow& row) {
    if (row.table != SideTable::kQueuedKeys || dead_letters_.has(row.position)) return;
    keys.add(KeyDigest::from_bytes(row.value), row.position);
  });
  dead_letters_.visit(
      [&](const Entry& entry, Terms) { keys.message_removed(core_.tables, entry.position()); });
  dead_letters_.visit_paged(
      [&](const store::CountedMessage& one) { keys.message_removed(core_.tables, one.position); });
}

void Deduplicator::load_row(const SideRow& row, KeyWindow& window) const {
  const std::uint64_t now_ms = core_.now_ms();
  const std::uint64_t now_wall_ms = wall_ms();
  visit_window_row(row, [&](const KeyDigest& digest, std::uint64_t expires_at_ms) {
    if (expires_at_ms != 0 && expires_at_ms <= now_wall_ms) return;
    window.add({digest, row.persistent,
                expires_at_ms == 0 ? 0 : now_ms + (expires_at_ms - now_wall_ms),
                store::number_of(row.position)});
  });
}

// --- publishes ----------------------------------------------------------------------------------

// A message that comes from another queue, or is moved, has no other copy and may well have been
// here before. It is never a duplicate. A backup brings the keys of a window in carriers, because
// its messages no longer tell which keys had left the window.
Deduplicator::Verdict Deduplicator::check(const Publish& letter, const Message& message) {
  checked_.reset();
  checked_carrier_ = false;
  if (!settings_ || backing_.refuses_writes()) return Verdict::kNew;
  if (letter.source != Qid{}) {
    checked_carrier_ = letter.is_from_backup() && store::is_key_carrier(message);
    if (window_ || !letter.is_from_backup()) return Verdict::kNew;
  }
  const std::string_view key =
      core_.feature_source()->header_of(message, settings_->header, header_buffer_);
  if (key.empty()) return Verdict::kNew;
  const KeyDigest digest = KeyDigest::of(key);
  const bool known = knows(digest, message);
  const bool is_full = !window_ && core_.queued_keys->size() >= runtime::kDeduplicationKeysMax;
  if ((letter.moved || letter.is_from_backup()) && (known || is_full)) return Verdict::kNew;
  if (known) {
    ++totals_.duplicates;
    return window_ ? Verdict::kInWindow : Verdict::kInQueue;
  }
  if (is_full) {
    ++totals_.keys_refused;
    return Verdict::kOverLimit;
  }
  checked_ = digest;
  return Verdict::kNew;
}

// A transient message cannot stand in for a persistent one, whose confirm promises more.
bool Deduplicator::knows(const KeyDigest& digest, const Message& message) const {
  if (!window_) return core_.queued_keys->contains(digest);
  const KeyWindow::Key* const key = window_->find(digest, core_.now_ms());
  return key != nullptr && (key->persistent || !core_.is_kept(message));
}

void Deduplicator::accept(const Message& message, Position position) {
  if (checked_carrier_) [[unlikely]]
    return accept_carrier(message, position);
  if (!checked_ || !settings_) return;
  const KeyDigest digest = *checked_;
  const bool persistent = message.traits().persistent;
  if (!window_) {
    core_.queued_keys->add(digest, position);
    rows_.push_back({SideTable::kQueuedKeys, position, 0, persistent, std::string(digest.text())});
    return;
  }
  add_to_window(digest, persistent, time_to_live_of(message, settings_->ttl_ms), position);
}

void Deduplicator::accept_carrier(const Message& carrier, Position position) {
  if (!window_) return;
  store::visit_carried_keys(carrier.copy_body(), [&](std::string_view text, std::uint64_t ttl_ms) {
    const KeyDigest digest = KeyDigest::from_bytes(text);
    if (!knows(digest, carrier))
      add_to_window(digest, carrier.traits().persistent, ttl_ms, position);
  });
}

void Deduplicator::add_to_window(const KeyDigest& digest, bool persistent, std::uint64_t ttl_ms,
                                 Position position) {
  if (!window_ || !settings_) return;
  const std::uint64_t now_ms = core_.now_ms();
  ttl_ms = std::min(ttl_ms, kKeyLifeMaxMs);
  const KeyWindow::Key key{digest, persistent, ttl_ms == 0 ? 0 : now_ms + ttl_ms,
                           store::number_of(position)};
  window_->add(key);
  totals_.keys_evicted += window_->trim(settings_->size, now_ms);
  // A message has one row at most, however many keys it carries.
  if (rows_.empty() || rows_.back().persistent != persistent ||
      (rows_.back().value.size() >= kWindowRowBytes && rows_.back().position != key.number)) {
    rows_.push_back({.table = SideTable::kWindowKeys, .persistent = persistent});
  }
  rows_.back().position = key.number;
  append_to_window_row(rows_.back().value, digest, ttl_ms == 0 ? 0 : wall_ms() + ttl_ms);
  if (window_->has_moved_keys(persistent)) [[unlikely]]
    add_moved_keys(rows_.back());
}

// Only a new message's row is sure to reach every replica, also one that is catching up.
void Deduplicator::add_moved_keys(SideRow& row) {
  if (rewritten_in_ >= core_.state.next_number()) return;
  rewritten_from_ = window_->first_number();
  rewritten_in_ = UINT64_MAX;  // until take_rows()
  const std::uint64_t now_ms = core_.now_ms();
  const std::uint64_t now_wall_ms = wall_ms();
  window_->take_moved_keys(
      row.persistent, kMovedKeysPerRow, now_ms, [&](const KeyWindow::Key& key) {
        append_to_window_row(
            row.value, key.digest,
            key.expires_at_ms == 0 ? 0 : now_wall_ms + (key.expires_at_ms - now_ms));
      });
}

std::uint64_t Deduplicator::time_to_live_of(const Message& message, std::uint64_t default_ms) {
  const std::string_view text =
      core_.feature_source()->header_of(message, "x-cache-ttl", header_buffer_);
  if (text.empty()) return default_ms;
  std::uint64_t own_ms = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), own_ms);
  const bool valid = error == std::errc() && end == text.data() + text.size() && own_ms > 0;
  return valid ? own_ms : default_ms;
}

std::vector<SideRow> Deduplicator::take_rows() {
  // Later keys may have joined the row with the moved ones, which moves it to their message.
  if (rewritten_in_ == UINT64_MAX) rewritten_in_ = rows_.empty() ? 0 : rows_.back().position;
  for (SideRow& row : rows_) {
    if (row.table != SideTable::kWindowKeys) continue;
    row.revision = std::min(row.position, first_needed_number());
    row.value.shrink_to_fit();
  }
  return std::exchange(rows_, {});
}

void Deduplicator::store(std::vector<SideRow> rows) {
  for (SideRow& row : rows) backing_.keep_row(std::move(row));
  watch();
}

// --- the end of keys ----------------------------------------------------------------------------

std::uint64_t Deduplicator::first_needed_number() const {
  const std::uint64_t next = core_.state.next_number();
  if (!window_ || window_->empty()) return next;
  return std::min(window_->first_number(), rewritten_in_ >= next ? rewritten_from_ : UINT64_MAX);
}

void Deduplicator::watch() {
  if (core_.services.stores != nullptr) core_.services.stores->usage_changed(core_.qid);
  const std::uint64_t first_row = core_.tables.first_window_number();
  if (first_row == 0) return;
  std::uint64_t wait_ms = kWindowTrimMs;
  if (window_ && !window_->empty() && first_row >= first_needed_number() &&
      !window_->expires_out_of_order() && rewritten_in_ < core_.state.next_number()) {
    const std::uint64_t expires_at_ms = window_->oldest().expires_at_ms;
    if (expires_at_ms == 0) return;
    wait_ms = std::max(wait_ms, expires_at_ms - std::min(expires_at_ms, core_.now_ms()));
  }
  const std::uint64_t due_ms = core_.now_ms() + wait_ms;
  if (timer_due_ms_ <= due_ms) return;
  timer_due_ms_ = due_ms;
  timer_->start(wait_ms);
}

void Deduplicator::drop_unneeded_rows() {
  timer_due_ms_ = Rules::kNone;
  if (!core_.held && !core_.going && !core_.is_suspended()) {
    if (window_ && settings_) {
      window_->trim(settings_->size, core_.now_ms());
      window_->free_expired(kKeyMovesPerTrim, core_.now_ms());
    }
    const std::uint64_t first_row = core_.tables.first_window_number();
    const std::uint64_t needed = std::min(first_needed_number(), core_.state.next_number());
    if (first_row != 0 && first_row < needed) {
      backing_.write_row({.table = SideTable::kWindowKeys, .revision = needed, .persistent = true});
    }
  }
  watch();
}

// Rows still hold keys that have left the window, which are not listed.
void Deduplicator::list_window(const BrowseRange& range, BrowsePage& page) const {
  if (!window_) return;
  std::string body;
  bool persistent = false;
  const auto end_carrier = [&] {
    if (body.empty()) return;
    page.messages.push_back(
        {.body_size = body.size(), .message = store::make_key_carrier(body, persistent)});
    body.clear();
  };
  const std::uint64_t now_ms = core_.now_ms();
  const auto list_row = [&](const SideRow& row) {
    if (row.table != SideTable::kWindowKeys) return;
    if (row.persistent != persistent) end_carrier();
    persistent = row.persistent;
    // A key that was evicted and added again may be in one row twice. Its last place counts.
    std::map<std::string, std::size_t> left;
    visit_window_row(
        row, [&](const KeyDigest& digest, std::uint64_t) { ++left[std::string(digest.text())]; });
    visit_window_row(row, [&](const KeyDigest& digest, std::uint64_t) {
      const KeyWindow::Key* const key = window_->find(digest, now_ms);
      if (--left[std::string(digest.text())] > 0 || key == nullptr) return;
      // A key that a later message has added again is listed in that message's row.
      if (key->number > store::number_of(row.position) && !window_->awaits_row(digest)) return;
      if (body.size() >= kWindowRowBytes) end_carrier();
      store::append_carried_key(body, digest.text(),
                                key->expires_at_ms == 0 ? 0 : key->expires_at_ms - now_ms);
    });
  };
  page.last = core_.tables.visit_range(range.after, page.up_to + 1, kWindowPageBytes, list_row);
  page.more = page.last <= page.up_to;
  end_carrier();
}

std::size_t Deduplicator::index_bytes() const {
  if (window_) return window_->bytes();
  return core_.queued_keys == nullptr ? 0 : core_.queued_keys->bytes();
}

void Deduplicator::describe(FeatureStats& stats) const {
  if (window_) stats.deduplication_keys = window_->size();
  if (core_.queued_keys != nullptr) stats.deduplication_keys = core_.queued_keys->size();
  stats.duplicates = totals_.duplicates;
  stats.keys_evicted = totals_.keys_evicted;
  stats.keys_refused = totals_.keys_refused;
}

}  // namespace ringtail::queue
