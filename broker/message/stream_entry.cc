#include "broker/message/stream_entry.h"

#include <libdeflate.h>
#include <lz4frame.h>
#include <snappy-c.h>
#include <zstd.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "broker/codec/amqp10/definitions.h"
#include "broker/message/amqp10_message.h"
#include "broker/message/container.h"
#include "broker/runtime/bytes.h"

namespace ringtail::broker {

namespace {

// RabbitMQ's .NET client writes the message annotations behind the properties. Empty: the bytes are
// not a few sections.
std::string with_sections_in_order(std::string_view bytes) {
  constexpr std::size_t kHeadSectionsMax = 5;
  std::vector<amqp10::Value> head;
  for (std::string_view rest = bytes; head.size() < kHeadSectionsMax; bytes = rest) {
    amqp10::Value section;
    if (!amqp10::read_value(rest, section) ||
        section.descriptor.value_or(amqp10::kData) >= amqp10::kData) {
      break;
    }
    head.push_back(section);
  }
  if (head.size() < 2) return {};
  std::ranges::sort(head, {}, &amqp10::Value::descriptor);
  std::string ordered;
  for (const amqp10::Value& section : head) ordered += section.encoded;
  return ordered.append(bytes);
}

// Null: the bytes are not a valid message.
queue::MessageRef stream_entry_as_amqp10(std::string_view bytes, std::string_view stream) {
  amqp10::Sections sections;
  if (amqp10::read_message(bytes, sections) != nullptr) return {};
  const auto annotation = [&sections](std::string_view name, std::string_view otherwise) {
    const amqp10::Value value = amqp10::find_in_map(sections.message_annotations, name);
    return value.type == amqp10::Type::kString ? value.data : otherwise;
  };
  const std::string route =
      encode_route(annotation("x-exchange", ""), annotation("x-routing-key", stream));
  return make_amqp10_message(runtime::as_bytes(route), bytes, sections);
}

// What is left to read and to fill.
struct BatchCursor {
  void advance(std::size_t read, std::size_t written) {
    in = in.subspan(read);
    out = out.subspan(written);
  }

  std::span<const std::uint8_t> in;
  std::span<std::uint8_t> out;
};

bool copy_plain(BatchCursor& at) {
  if (at.in.size() > at.out.size()) return false;
  std::ranges::copy(at.in, at.out.begin());
  at.advance(at.in.size(), at.in.size());
  return true;
}

bool read_gzip_members(BatchCursor& at) {
  thread_local const std::unique_ptr<libdeflate_decompressor,
                                     decltype(&libdeflate_free_decompressor)>
      context(libdeflate_alloc_decompressor(), &libdeflate_free_decompressor);
  while (!at.in.empty()) {
    std::size_t read = 0;
    std::size_t written = 0;
    if (context == nullptr ||
        libdeflate_gzip_decompress_ex(context.get(), at.in.data(), at.in.size(), at.out.data(),
                                      at.out.size(), &read, &written) != LIBDEFLATE_SUCCESS) {
      return false;
    }
    at.advance(read, written);
  }
  return true;
}

bool read_snappy_block(BatchCursor& at) {
  std::size_t written = at.out.size();
  if (snappy_uncompress(reinterpret_cast<const char*>(at.in.data()), at.in.size(),
                        reinterpret_cast<char*>(at.out.data()), &written) != SNAPPY_OK) {
    return false;
  }
  at.advance(at.in.size(), written);
  return true;
}

// Snappy's framing_format.txt, or a bare block. The chunks' checksums are skipped, because the
// stream has its own.
bool read_snappy(BatchCursor& at) {
  constexpr std::string_view kIdentifier("\xFF\x06\0\0sNaPpY", 10);
  constexpr std::size_t kHeaderSize = 4;
  constexpr std::size_t kChecksumSize = 4;
  constexpr std::uint8_t kCompressed = 0;
  constexpr std::uint8_t kUncompressed = 1;
  constexpr std::uint8_t kFirstSkippable = 0x80;
  if (!runtime::as_text(at.in).starts_with(kIdentifier)) return read_snappy_block(at);
  while (at.in.size() >= kHeaderSize) {
    const std::uint8_t type = at.in[0];
    const std::size_t size = at.in[1] | std::size_t{at.in[2]} << 8 | std::size_t{at.in[3]} << 16;
    if (size > at.in.size() - kHeaderSize) return false;
    if (type < kFirstSkippable) {
      if (type > kUncompressed || size < kChecksumSize) return false;
      BatchCursor chunk{at.in.subspan(kHeaderSize + kChecksumSize, size - kChecksumSize), at.out};
      if (!(type == kCompressed ? read_snappy_block(chunk) : copy_plain(chunk))) return false;
      at.out = chunk.out;
    }
    at.advance(kHeaderSize + size, 0);
  }
  return at.in.empty();
}

// The context is not kept, because it holds two buffers of the frame's block size, up to 4 MiB.
bool read_lz4_frames(BatchCursor& at) {
  LZ4F_dctx* created = nullptr;
  if (LZ4F_isError(LZ4F_createDecompressionContext(&created, LZ4F_VERSION)) != 0) return false;
  const std::unique_ptr<LZ4F_dctx, decltype(&LZ4F_freeDecompressionContext)> context(
      created, &LZ4F_freeDecompressionContext);
  std::size_t expected = 0;  // of the current frame
  while (!at.in.empty()) {
    std::size_t read = at.in.size();
    std::size_t written = at.out.size();
    expected = LZ4F_decompress(created, at.out.data(), &written, at.in.data(), &read, nullptr);
    if (LZ4F_isError(expected) != 0 || read + written == 0) return false;
    at.advance(read, written);
  }
  return expected == 0;
}

// Decompressing a frame in one call uses the output as the window, so none is allocated.
bool read_zstd_frames(BatchCursor& at) {
  // It keeps the library's decoders of pre-1.0 formats out of reach.
  constexpr std::string_view kMagic = "\x28\xB5\x2F\xFD";
  thread_local const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(),
                                                                                  &ZSTD_freeDCtx);
  while (!at.in.empty()) {
    if (context == nullptr || !runtime::as_text(at.in).starts_with(kMagic)) return false;
    const std::size_t size = ZSTD_findFrameCompressedSize(at.in.data(), at.in.size());
    if (ZSTD_isError(size) != 0) return false;
    const std::size_t written =
        ZSTD_decompressDCtx(context.get(), at.out.data(), at.out.size(), at.in.data(), size);
    if (ZSTD_isError(written) != 0) return false;
    at.advance(size, written);
  }
  return true;
}

}  // namespace

queue::MessageRef decode_stream_message(std::span<const std::uint8_t> bytes,
                                        std::string_view stream) {
  const std::string_view text = runtime::as_text(bytes);
  queue::MessageRef message = stream_entry_as_amqp10(text, stream);
  if (!message) message = stream_entry_as_amqp10(with_sections_in_order(text), stream);
  if (message) return message;
  message = queue::MessageRef(queue::Message::create(runtime::as_bytes(encode_route("", stream)),
                                                     amqp::kNoProperties, bytes.size(), {}));
  message->append_body(bytes);
  return message;
}

bool decompress_stream_batch(std::uint8_t compression, std::span<const std::uint8_t> in,
                             std::span<std::uint8_t> out) {
  static constexpr bool (*kReaders[])(BatchCursor&) = {copy_plain, read_gzip_members, read_snappy,
                                                       read_lz4_frames, read_zstd_frames};
  // The libraries must not see a null pointer.
  std::uint8_t unused = 0;
  BatchCursor at{in, out.empty() ? std::span(&unused, 0) : out};
  return compression < std::size(kReaders) && kReaders[compression](at) && at.out.empty();
}

}  // namespace ringtail::broker
