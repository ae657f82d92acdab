#include "queue/classic/features/key_window.h"

#include <algorithm>
#include <array>

#include "queue/store/format_parts.h"

namespace ringtail::queue {

void append_to_window_row(std::string& value, const KeyDigest& digest,
                          std::uint64_t expires_at_ms) {
  std::array<std::uint8_t, store::ByteBuffer::kVarintMax> bytes{};
  const std::uint8_t* const end = store::write_varint(bytes.data(), expires_at_ms);
  value.append(digest.text());
  value.append(runtime::as_text({bytes.data(), static_cast<std::size_t>(end - bytes.data())}));
}

void visit_window_row(const SideRow& row,
                      const std::function<void(const KeyDigest&, std::uint64_t)>& visit) {
  store::ByteReader in(runtime::as_bytes(row.value));
  while (in.left() > KeyDigest::kSize) {
    const KeyDigest digest = KeyDigest::from_bytes(runtime::as_text(in.take(KeyDigest::kSize)));
    const std::uint64_t expires_at_ms = in.get_varint();
    if (!in.ok()) return;
    visit(digest, expires_at_ms);
  }
}

bool window_rows_are_full(const SideTables& tables, std::uint64_t size, bool keys_expire) {
  constexpr std::size_t kTimeBytes = 6;
  return tables.window_value_bytes() / (KeyDigest::kSize + (keys_expire ? kTimeBytes : 1)) >= size;
}

std::uint64_t KeyWindow::first_number() const {
  std::uint64_t first = oldest().number;
  for (const std::deque<Key>& moved : moved_) {
    if (!moved.empty()) first = std::min(first, moved.front().number);
  }
  return first;
}

const KeyWindow::Key* KeyWindow::find(const KeyDigest& digest, std::uint64_t now_ms) const {
  const std::uint64_t serial = serials_.find(digest.prefix()) & kSerialMask;
  if (serial == 0) return nullptr;
  const Key& key = keys_[serial - first_serial_];
  return key.digest == digest && !key.expired(now_ms) ? &key : nullptr;
}

void KeyWindow::add(const Key& key) { push(key, 0); }

void KeyWindow::push(const Key& key, std::uint64_t flags) {
  const std::uint64_t expiry_ms = key.expires_at_ms == 0 ? UINT64_MAX : key.expires_at_ms;
  if (empty() || expiry_ms >= latest_expiry_ms_) {
    latest_expiry_ms_ = expiry_ms;
  } else {
    out_of_order_until_ms_ = std::max(out_of_order_until_ms_, expiry_ms);
  }
  if (moved_count_ > 0 && (serials_.find(key.digest.prefix()) & kWasMoved) != 0) --moved_count_;
  if ((flags & kWasMoved) != 0) ++moved_count_;
  serials_.set(key.digest.prefix(), (first_serial_ + keys_.size()) | flags);
  keys_.push_back(key);
  memory_.add(sizeof(Key));
}

std::uint64_t KeyWindow::pop() {
  const std::uint64_t prefix = oldest().digest.prefix();
  const bool is_newest = (serials_.find(prefix) & kSerialMask) == first_serial_;
  const std::uint64_t entry = is_newest ? serials_.erase(prefix) : 0;
  if ((entry & kWasMoved) != 0) --moved_count_;
  keys_.pop_front();
  ++first_serial_;
  memory_.subtract(sizeof(Key));
  return entry;
}

void KeyWindow::pop_moved(std::deque<Key>& moved) {
  moved.pop_front();
  memory_.subtract(sizeof(Key));
}

// Moved keys do not count for the size, or they would evict newer keys early.
std::uint64_t KeyWindow::trim(std::uint64_t size_max, std::uint64_t now_ms) {
  std::uint64_t early = 0;
  while (!empty() && (size() - moved_count_ > size_max || oldest().expired(now_ms))) {
    if (oldest().expires_at_ms > now_ms) ++early;
    pop();
  }
  for (std::deque<Key>& moved : moved_) {
    while (!moved.empty() && find(moved.front().digest, now_ms) == nullptr) pop_moved(moved);
  }
  return early;
}

bool KeyWindow::is_mostly_expired(std::uint64_t now_ms) const {
  constexpr std::size_t kSamples = 32;
  std::size_t expired = 0;
  for (std::size_t i = 0; i < kSamples && !empty(); ++i) {
    if (keys_[size() * (2 * i + 1) / (2 * kSamples)].expired(now_ms)) ++expired;
  }
  return expired >= kSamples / 2;
}

void KeyWindow::move_oldest() {
  Key key = oldest();
  const std::uint64_t last_number = keys_.back().number;
  const std::uint64_t entry = pop();
  if (entry == 0) return;
  if ((entry & kAwaitsRow) == 0) {
    moved_[key.persistent ? 1 : 0].push_back(key);
    memory_.add(sizeof(Key));
  }
  key.number = last_number;
  push(key, kWasMoved | kAwaitsRow);
}

bool KeyWindow::free_expired(std::size_t moves_max, std::uint64_t now_ms) {
  while (is_mostly_expired(now_ms)) {
    for (; !oldest().expired(now_ms); --moves_max) {
      if (moves_max == 0) return false;
      move_oldest();
    }
    trim(UINT64_MAX, now_ms);
  }
  if (now_ms >= out_of_order_until_ms_) out_of_order_until_ms_ = 0;
  return true;
}

void KeyWindow::take_moved_keys(bool persistent, std::size_t count, std::uint64_t now_ms,
                                const std::function<void(const Key&)>& visit) {
  std::deque<Key>& moved = moved_[persistent ? 1 : 0];
  for (; count > 0 && !moved.empty(); --count, pop_moved(moved)) {
    const KeyDigest& digest = moved.front().digest;
    const Key* const key = find(digest, now_ms);
    const std::uint64_t entry = serials_.find(digest.prefix());
    // A newer key may have replaced it.
    if (key == nullptr || key->persistent != persistent || (entry & kAwaitsRow) == 0) continue;
    serials_.set(digest.prefix(), entry & ~kAwaitsRow);
    visit(*key);
  }
}

}  // namespace ringtail::queue
