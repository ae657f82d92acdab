// The frames of STOMP 1.0 to 1.2: reading them, and writing their heads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace ringtail::stomp {

enum class Version : std::uint8_t { kV10, kV11, kV12 };

inline constexpr std::size_t kHeadersMax = 1000;
inline constexpr std::size_t kHeadSizeMax = 64 * 1024;
// CONNECT has room for a token of 64 KiB.
inline constexpr std::size_t kConnectSizeMax = 72 * 1024;

// It slices the input, except for texts that had escapes.
struct Frame {
  using Header = std::pair<std::string_view, std::string_view>;

  std::optional<std::string_view> find(std::string_view name) const {
    for (const Header& header : headers) {
      if (header.first == name) return header.second;
    }
    return std::nullopt;
  }
  // None unless the value is true or false.
  std::optional<bool> flag(std::string_view name) const;

  std::string_view command;
  std::vector<Header> headers;  // of repeated ones, the first
  std::string_view body;
  std::list<std::string> unescaped;
};

// Reads one frame after another. Each call gets the input from the start of the frame.
class FrameReader {
 public:
  struct Result {
    std::size_t size = 0;  // 0: the frame is incomplete or invalid
    std::string fault = {};
  };

  // The line ends and NULs between frames, which are heartbeats.
  static std::size_t leading_blanks(std::string_view input);
  // `input` does not begin with those.
  Result read(std::string_view input, Version version, std::size_t size_max, Frame& frame,
              std::size_t head_size_max = kHeadSizeMax);

 private:
  std::size_t find_head_end(std::string_view input);
  Result find_frame_end(std::string_view input, std::size_t size_max);

  // Of the frame that is incomplete, so that no byte is searched twice.
  std::size_t searched_ = 0;
  std::size_t head_size_ = 0;
  std::optional<std::size_t> content_length_;
};

void append_header(std::string& out, std::string_view name, std::string_view value,
                   Version version);

// The size of the first of the complete frames and heartbeats that a server has written.
std::size_t first_frame_size(std::string_view output);

}  // namespace ringtail::stomp
