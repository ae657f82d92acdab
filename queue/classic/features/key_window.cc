#include "queue/classic/features/key_window.h"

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

const KeyWindow::Key* KeyWindow::find(const KeyDigest& digest, std::uint64_t now_ms) const {
  const std::uint64_t serial = serials_.find(digest.prefix());
  if (serial == 0) return nullptr;
  const Key& key = keys_[serial - first_serial_];
  return key.digest == digest && !key.expired(now_ms) ? &key : nullptr;
}

void KeyWindow::add(const Key& key) {
  serials_.set(key.digest.prefix(), first_serial_ + keys_.size());
  keys_.push_back(key);
  memory_.add(sizeof(Key));
}

std::uint64_t KeyWindow::trim(std::uint64_t size_max, std::uint64_t now_ms) {
  std::uint64_t early = 0;
  for (; !empty() && (size() > size_max || oldest().expired(now_ms)); ++first_serial_) {
    const Key& key = oldest();
    if (key.expires_at_ms > now_ms) ++early;
    if (serials_.find(key.digest.prefix()) == first_serial_) serials_.erase(key.digest.prefix());
    keys_.pop_front();
    memory_.subtract(sizeof(Key));
  }
  return early;
}

}  // namespace ringtail::queue
