#include "broker/runtime/text/gzip.h"

#include <libdeflate.h>

#include <cstdint>
#include <memory>

#include "broker/runtime/check.h"

namespace ringtail::broker {

using runtime::Code;
using runtime::Status;

namespace {

// The fastest: JSON shrinks to a tenth by it, and what is better costs several times as much.
constexpr int kLevel = 1;
// The smallest file, and its last field: the size of what is in it.
constexpr std::size_t kSmallest = 18;
constexpr std::size_t kSizeField = 4;

std::size_t size_inside(std::string_view packed) {
  std::size_t size = 0;
  for (std::size_t i = 1; i <= kSizeField; ++i) {
    size = size << 8 | static_cast<std::uint8_t>(packed[packed.size() - i]);
  }
  return size;
}

}  // namespace

std::string gzip(std::string_view text) {
  const std::unique_ptr<libdeflate_compressor, decltype(&libdeflate_free_compressor)> compressor(
      libdeflate_alloc_compressor(kLevel), &libdeflate_free_compressor);
  RT_CHECK(compressor != nullptr, "out of memory for gzip compression");
  std::string packed(libdeflate_gzip_compress_bound(compressor.get(), text.size()), '\0');
  packed.resize(libdeflate_gzip_compress(compressor.get(), text.data(), text.size(), packed.data(),
                                         packed.size()));
  return packed;
}

runtime::Result<std::string> gunzip(std::string_view packed, std::size_t size_max) {
  if (packed.size() < kSmallest || size_inside(packed) > size_max) {
    return Status(Code::kCorrupt, "invalid gzip data: too short or too long");
  }
  const std::unique_ptr<libdeflate_decompressor, decltype(&libdeflate_free_decompressor)>
      decompressor(libdeflate_alloc_decompressor(), &libdeflate_free_decompressor);
  RT_CHECK(decompressor != nullptr, "out of memory for gzip decompression");
  std::string text(size_inside(packed), '\0');
  std::size_t size = 0;
  const auto result = libdeflate_gzip_decompress(decompressor.get(), packed.data(), packed.size(),
                                                 text.data(), text.size(), &size);
  if (result != LIBDEFLATE_SUCCESS || size != text.size()) {
    return Status(Code::kCorrupt, "invalid gzip data");
  }
  return text;
}

}  // namespace ringtail::broker
