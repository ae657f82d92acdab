// The annotations that consumers have added to messages which are still in a queue. A stored
// message never changes, so its annotations are kept beside it and applied whenever it is read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "queue/entry.h"
#include "queue/store/byte_buffer.h"

namespace ringtail::queue {

// All annotations of one message. Only the broker can read `encoded` (MessageAnnotator).
struct Annotated {
  Position position = 0;
  std::uint64_t revision = 0;  // the highest one is current
  bool persistent = false;     // of the message
  std::string encoded = {};
  friend bool operator==(const Annotated&, const Annotated&) = default;
};

// The form in the journal and between replicas. False: it is cut off or invalid.
void put_annotated(store::ByteBuffer& out, const Annotated& annotated);
bool take_annotated(store::ByteReader& in, Annotated& annotated);

class AnnotationTable {
 public:
  using ByNumber = std::map<std::uint64_t, Annotated>;

  bool empty() const { return by_number_.empty(); }
  const ByNumber& all() const { return by_number_; }
  // Null: the message has none.
  const Annotated* find(Position position) const;
  // Whether these annotations would keep the message and the queue within their limits.
  bool has_room_for(const Annotated& annotated) const;

  // Replaces those of the message, and raises the revision above theirs.
  const Annotated& replace(Annotated annotated);
  // Takes them only if their revision is the highest known.
  void merge(Annotated annotated);
  // By message number, both ends included.
  void erase(std::uint64_t first, std::uint64_t last);
  template <typename Predicate>
  void erase_if(const Predicate& predicate) {
    for (auto at = by_number_.begin(); at != by_number_.end();) {
      at = predicate(at->second) ? erase(at) : std::next(at);
    }
  }

 private:
  ByNumber::iterator erase(ByNumber::iterator at);

  ByNumber by_number_;
  std::size_t bytes_ = 0;
};

}  // namespace ringtail::queue
