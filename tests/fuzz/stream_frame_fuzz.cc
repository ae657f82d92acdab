// Frames of the stream protocol. A command borrows only from its frame and stays within the limits,
// and the published entries that a connection accepts make a batch that a stream can read.
#include <cstdint>
#include <span>
#include <string_view>

#include "broker/codec/stream/command.h"
#include "broker/codec/stream/writer.h"
#include "broker/runtime/check.h"
#include "queue/common/stream_batch.h"

namespace {

void check_published_entries(const ringtail::stream::Command& command) {
  using namespace ringtail;
  const bool has_filter = command.version == 2;
  std::span<const std::uint8_t> rest = runtime::as_bytes(command.data);
  queue::PublishedEntry one;
  while (!rest.empty()) {
    const std::size_t before = rest.size();
    if (!queue::take_published_entry(rest, has_filter, one) || queue::fault_of(one.entry)) return;
    RT_CHECK(rest.size() < before && one.entry.records > 0, "an entry is empty");
  }
  const queue::MessageRef batch =
      queue::make_stream_batch("name", has_filter, runtime::as_bytes(command.data));
  RT_CHECK(queue::read_stream_batch(*batch) && batch->copy_body() == command.data,
           "the batch differs from its frame");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ringtail;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (!stream::peek_size(input) || !stream::peek_key(input)) return 0;
  const std::string_view frame = input.substr(stream::kSizeFieldBytes);
  stream::Command command;
  if (stream::read_command(frame, command) != nullptr) return 0;
  const auto check_borrowed = [frame](std::string_view text) {
    RT_CHECK(text.empty() || (text.begin() >= frame.begin() && text.end() <= frame.end()),
             "a field lies outside its frame");
  };
  for (const std::string_view text : {command.stream, command.name, command.data})
    check_borrowed(text);
  for (const std::string_view text : command.streams) check_borrowed(text);
  for (const std::string_view text : command.binding_keys) check_borrowed(text);
  RT_CHECK(command.streams.size() <= stream::kNamesMax &&
               command.properties.size() <= stream::kPropertiesMax,
           "a list is too long");
  if (command.key == stream::Key::kPublish) check_published_entries(command);

  stream::Writer writer = stream::Writer::command(stream::Key::kCreate);
  const std::string_view written = writer.u32(command.correlation)
                                       .string(command.stream)
                                       .properties(command.properties)
                                       .finish();
  stream::Command again;
  RT_CHECK(stream::peek_size(written) == written.size() - stream::kSizeFieldBytes &&
               stream::read_command(written.substr(stream::kSizeFieldBytes), again) == nullptr &&
               again.stream == command.stream && again.properties == command.properties,
           "what was written reads differently");
  return 0;
}
