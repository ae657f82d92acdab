#include "queue/annotation_table.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/limits.h"
#include "queue/store/message_codec.h"

namespace ringtail::queue {

namespace {

// Annotations become part of a dead letter or a moved message, where a consumer can add more. In
// all, they must still fit into one frame of AMQP 0-9-1.
constexpr std::size_t kAnnotatedPropertiesBytes = 64 * 1024;

std::size_t counted_size(const Annotated& annotated) {
  return runtime::kAnnotationOverheadBytes + annotated.encoded.size();
}

}  // namespace

void put_annotated(store::ByteBuffer& out, const Annotated& annotated) {
  out.put(store::lane_of(annotated.position));
  out.put_varint(store::number_of(annotated.position));
  out.put_varint(annotated.revision);
  out.put(static_cast<std::uint8_t>(annotated.persistent));
  out.put_varint(annotated.encoded.size());
  out.append(annotated.encoded);
}

bool take_annotated(store::ByteReader& in, Annotated& annotated) {
  const std::uint8_t lane = in.get_octet();
  const std::uint64_t number = in.get_varint();
  annotated.revision = in.get_varint();
  const std::uint8_t persistent = in.get_octet();
  const std::uint64_t size = in.get_varint();
  if (!in.ok() || number > store::kNumberMask || persistent > 1 || size > in.left()) return false;
  annotated.position = store::position_at(lane, number);
  annotated.persistent = persistent == 1;
  annotated.encoded = runtime::as_text(in.take(size));
  return true;
}

const Annotated* AnnotationTable::find(Position position) const {
  const auto found = by_number_.find(store::number_of(position));
  return found == by_number_.end() ? nullptr : &found->second;
}

MessageRef AnnotationTable::apply(const MessageRef& message, Position position,
                                  const MessageAnnotator* annotator) const {
  const Annotated* const known = find(position);
  if (known == nullptr || annotator == nullptr) return message;
  return annotator->apply(*message, known->encoded);
}

const Annotated* AnnotationTable::add(const Entry& entry, const std::string& added,
                                      const MessageAnnotator* annotator) {
  if (annotator == nullptr) return nullptr;
  const Annotated* const known = find(entry.position());
  Annotated wanted{.position = entry.position(),
                   .persistent = entry.message()->traits().persistent,
                   .encoded = known == nullptr ? added : annotator->merge(known->encoded, added)};
  const std::size_t others = bytes_ - (known == nullptr ? 0 : counted_size(*known));
  const std::size_t own =
      entry.message()->properties().size() + entry.message()->blind_keys().size();
  const bool fits = wanted.encoded.size() <= runtime::kMessageAnnotationBytes &&
                    own + wanted.encoded.size() <= kAnnotatedPropertiesBytes &&
                    others + counted_size(wanted) <= runtime::kQueueAnnotationBytes;
  return fits ? &replace(std::move(wanted)) : nullptr;
}

const Annotated& AnnotationTable::replace(Annotated annotated) {
  const auto [at, added] = by_number_.try_emplace(store::number_of(annotated.position));
  Annotated& known = at->second;
  if (!added) {
    annotated.revision = std::max(annotated.revision, known.revision + 1);
    bytes_ -= counted_size(known);
  }
  bytes_ += counted_size(annotated);
  return known = std::move(annotated);
}

void AnnotationTable::merge(Annotated annotated) {
  const Annotated* const known = find(annotated.position);
  if (known == nullptr || known->revision < annotated.revision) replace(std::move(annotated));
}

void AnnotationTable::erase(Position position) {
  erase_numbers(store::number_of(position), store::number_of(position));
}

void AnnotationTable::erase_numbers(std::uint64_t first, std::uint64_t last) {
  for (auto at = by_number_.lower_bound(first); at != by_number_.end() && at->first <= last;) {
    at = erase(at);
  }
}

AnnotationTable::ByNumber::iterator AnnotationTable::erase(ByNumber::iterator at) {
  bytes_ -= counted_size(at->second);
  return by_number_.erase(at);
}

}  // namespace ringtail::queue
