#include "broker/session/unacked.h"

#include <utility>

namespace ringtail::broker {

std::size_t Unacked::search(std::uint64_t tag) const {
  const std::size_t at =
      runtime::partition_index(entries_, [tag](const Entry& entry) { return entry.tag < tag; });
  const bool found =
      at < entries_.size() && entries_[at].tag == tag && entries_[at].link != nullptr;
  return found ? at : kNone;
}

void Unacked::squeeze() {
  for (const Entry& entry : std::exchange(entries_, {})) {
    if (entry.link != nullptr) entries_.push_back(entry);
  }
}

void Unacked::restore(const Entry& entry) {
  const std::size_t at = runtime::partition_index(
      entries_, [&entry](const Entry& other) { return other.tag < entry.tag; });
  ++count_;
  if (at == entries_.size() || entries_[at].tag != entry.tag) {
    entries_.push_back(entry);
    for (std::size_t to = entries_.size() - 1; to > at; --to) entries_[to] = entries_[to - 1];
  }
  entries_[at] = entry;
}

}  // namespace ringtail::broker
