// The annotations that consumers have added to messages which are still in a queue. A stored
// message never changes, so its annotations are kept beside it and applied whenever it is read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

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

// Implemented by the broker, since the queue layer cannot read a message.
class MessageAnnotator {
 public:
  virtual std::string merge(std::string_view earlier, std::string_view added) const = 0;
  virtual MessageRef apply(const Message& message, std::string_view annotations) const = 0;

 protected:
  ~MessageAnnotator() = default;
};

class AnnotationTable {
 public:
  using ByNumber = std::map<std::uint64_t, Annotated>;

  bool empty() const { return by_number_.empty(); }
  const ByNumber& all() const { return by_number_; }
  // The message with its annotations, if it has any.
  MessageRef apply(const MessageRef& message, Position position,
                   const MessageAnnotator* annotator) const;

  // Merges a consumer's annotations into those of the message. Null: they would exceed a limit, or
  // there is no annotator, and nothing has changed.
  const Annotated* add(const Entry& entry, const std::string& added,
                       const MessageAnnotator* annotator);
  // Replaces those of the message, and raises the revision above theirs.
  const Annotated& replace(Annotated annotated);
  // Takes them only if their revision is the highest known.
  void merge(Annotated annotated);
  void erase(Position position);
  // By message number, both ends included.
  void erase_numbers(std::uint64_t first, std::uint64_t last);
  template <typename Predicate>
  void erase_if(const Predicate& predicate) {
    for (auto at = by_number_.begin(); at != by_number_.end();) {
      at = predicate(at->second) ? erase(at) : std::next(at);
    }
  }

 private:
  const Annotated* find(Position position) const;
  ByNumber::iterator erase(ByNumber::iterator at);

  ByNumber by_number_;
  std::size_t bytes_ = 0;
};

}  // namespace ringtail::queue
