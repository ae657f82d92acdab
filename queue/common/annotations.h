// The annotations that consumers have added to messages which are still in a queue. A stored
// message never changes, so its annotations are a row of the side tables, and are applied whenever
// it is read.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "queue/common/entry.h"
#include "queue/common/side_tables.h"

namespace ringtail::queue {

// Implemented by the broker, since the queue layer cannot read a message.
class MessageAnnotator {
 public:
  virtual std::string merge(std::string_view earlier, std::string_view added) const = 0;
  virtual MessageRef apply(const Message& message, std::string_view annotations) const = 0;

 protected:
  ~MessageAnnotator() = default;
};

// The message with its annotations, if it has any.
MessageRef with_annotations(const SideTables& tables, const MessageRef& message, Position position,
                            const MessageAnnotator* annotator);

// The message's row with a consumer's annotations merged in. None: they would exceed a limit, or
// there is no annotator.
std::optional<SideRow> annotations_row(const SideTables& tables, const Entry& entry,
                                       const std::string& added, const MessageAnnotator* annotator);

}  // namespace ringtail::queue
