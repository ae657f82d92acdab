#include "queue/common/annotations.h"

#include <cstddef>

#include "broker/runtime/limits.h"

namespace ringtail::queue {

namespace {

// Annotations become part of a dead letter or a moved message, where a consumer can add more. In
// all, they must still fit into one frame of AMQP 0-9-1.
constexpr std::size_t kAnnotatedPropertiesBytes = std::size_t{64} * 1024;

}  // namespace

MessageRef with_annotations(const SideTables& tables, const MessageRef& message, Position position,
                            const MessageAnnotator* annotator) {
  const SideRow* const row = tables.find(SideTable::kAnnotations, position);
  if (row == nullptr || annotator == nullptr || message->body_released()) return message;
  return annotator->apply(*message, row->value);
}

std::optional<SideRow> annotations_row(const SideTables& tables, const Entry& entry,
                                       const std::string& added,
                                       const MessageAnnotator* annotator) {
  if (annotator == nullptr) return std::nullopt;
  const Message& message = *entry.message();
  const SideRow* const known = tables.find(SideTable::kAnnotations, entry.position());
  SideRow row{.table = SideTable::kAnnotations,
              .position = entry.position(),
              .persistent = message.traits().persistent,
              .value = known == nullptr ? added : annotator->merge(known->value, added)};
  const std::size_t others = tables.bytes_of(SideTable::kAnnotations) -
                             (known == nullptr ? 0 : SideTables::bytes_of(*known));
  const std::size_t own = message.properties().size() + message.blind_keys().size();
  const bool fits = row.value.size() <= runtime::kMessageAnnotationBytes &&
                    own + row.value.size() <= kAnnotatedPropertiesBytes &&
                    others + SideTables::bytes_of(row) <= runtime::kQueueAnnotationBytes;
  if (!fits) return std::nullopt;
  return row;
}

}  // namespace ringtail::queue
