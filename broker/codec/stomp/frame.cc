#include "broker/codec/stomp/frame.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/runtime/text/parse_number.h"

namespace ringtail::stomp {

namespace {

constexpr std::size_t kNotFound = std::string_view::npos;
constexpr std::size_t kQuotedMax = 100;

std::string_view take_line(std::string_view& text) {
  std::string_view line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(line.size() + 1, text.size()));
  if (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

// STOMP 1.0 has no escapes, but RabbitMQ's clients use them there too.
bool unescape(std::string_view& text, Version version, Frame& frame) {
  if (text.find('\\') == kNotFound) return true;
  std::string& plain = frame.unescaped.emplace_back();
  for (std::size_t at = 0; at < text.size(); ++at) {
    const bool escape = text[at] == '\\';
    const std::size_t known =
        escape && at + 1 < text.size() ? std::string_view("nrc\\").find(text[at + 1]) : kNotFound;
    if (escape && known == kNotFound && version != Version::kV10) return false;
    plain += known == kNotFound ? text[at] : "\n\r:\\"[known];
    if (known != kNotFound) ++at;
  }
  text = plain;
  return true;
}

std::string read_head(std::string_view head, Version version, Frame& frame) {
  frame.headers.clear();
  frame.unescaped.clear();
  if (head.find('\0') != kNotFound) return "the head of a frame contains a NUL";
  frame.command = take_line(head);
  const bool escaped = frame.command != "CONNECT" && frame.command != "STOMP";
  std::size_t count = 0;
  for (std::string_view line = take_line(head); !line.empty(); line = take_line(head)) {
    const std::size_t colon = line.find(':');
    if (colon == kNotFound)
      return fmt::format("header '{}' has no colon", line.substr(0, kQuotedMax));
    if (++count > kHeadersMax) return fmt::format("a frame has more than {} headers", kHeadersMax);
    std::string_view name = line.substr(0, colon);
    std::string_view value = line.substr(colon + 1);
    if (escaped && (!unescape(name, version, frame) || !unescape(value, version, frame))) {
      return fmt::format("header '{}' has an undefined escape", line.substr(0, kQuotedMax));
    }
    while (escaped && version == Version::kV10 && value.starts_with(' ')) value.remove_prefix(1);
    if (!frame.find(name)) frame.headers.emplace_back(name, value);
  }
  return {};
}

void append_escaped(std::string& out, std::string_view text, Version version, bool is_name) {
  for (const char c : text) {
    if (c == '\n') {
      out += "\\n";
    } else if (c == '\r' && version != Version::kV11) {
      out += "\\r";
    } else if (c == ':' && (is_name || version != Version::kV10)) {
      out += "\\c";
    } else if (c == '\\' && version != Version::kV10) {
      out += "\\\\";
    } else {
      out += c == '\0' ? '?' : c;  // a NUL would end the frame
    }
  }
}

}  // namespace

std::optional<bool> Frame::flag(std::string_view name) const {
  const std::optional<std::string_view> value = find(name);
  if (value == "true" || value == "True") return true;
  if (value == "false" || value == "False") return false;
  return std::nullopt;
}

std::size_t FrameReader::leading_blanks(std::string_view input) {
  return std::min(input.find_first_not_of(std::string_view("\n\r\0", 3)), input.size());
}

// 0: the empty line has not arrived.
std::size_t FrameReader::find_head_end(std::string_view input) {
  for (std::size_t at = input.find('\n', searched_); at != kNotFound;
       at = input.find('\n', at + 1)) {
    const std::string_view before = input.substr(0, at);
    if (before.ends_with('\n') || before.ends_with("\n\r")) return at + 1;
  }
  searched_ = input.size();
  return 0;
}

FrameReader::Result FrameReader::find_frame_end(std::string_view input, std::size_t size_max) {
  const std::size_t end = content_length_ ? head_size_ + std::min(*content_length_, size_max)
                                          : std::min(input.find('\0', searched_), input.size());
  searched_ = std::min(end, input.size());
  if (end >= size_max)
    return {0, fmt::format("a frame is larger than the limit of {} bytes", size_max)};
  if (end >= input.size()) return {};
  if (input[end] != '\0') return {0, "no NUL follows the body that content-length announced"};
  return {end + 1};
}

FrameReader::Result FrameReader::read(std::string_view input, Version version, std::size_t size_max,
                                      Frame& frame, std::size_t head_size_max) {
  const bool resumed = head_size_ != 0;
  if (!resumed) {
    const std::size_t limit = std::min(head_size_max, size_max);
    const std::size_t searched = searched_;
    head_size_ = find_head_end(input.substr(0, limit));
    if (head_size_ == 0) {
      if (input.find('\0', searched) != kNotFound) return {0, "no empty line follows the headers"};
      if (input.size() < limit) return {};
      return {0, fmt::format("the head of a frame is larger than the limit of {} bytes", limit)};
    }
    searched_ = head_size_;
    std::string fault = read_head(input.substr(0, head_size_), version, frame);
    if (!fault.empty()) return {0, std::move(fault)};
    // Some clients put the header on frames that have no body.
    if (const auto length = frame.command == "SEND" ? frame.find("content-length") : std::nullopt;
        length && !runtime::parse_number(*length, content_length_.emplace())) {
      return {0, fmt::format("content-length '{}' is not a number", length->substr(0, kQuotedMax))};
    }
  }
  Result result = find_frame_end(input, size_max);
  if (result.size == 0) return result;
  if (resumed) read_head(input.substr(0, head_size_), version, frame);  // the input has moved
  frame.body = input.substr(head_size_, result.size - 1 - head_size_);
  *this = {};
  return result;
}

void append_header(std::string& out, std::string_view name, std::string_view value,
                   Version version) {
  append_escaped(out, name, version, true);
  out += ':';
  append_escaped(out, value, version, false);
  out += '\n';
}

std::size_t first_frame_size(std::string_view output) {
  constexpr std::string_view kLength = "\ncontent-length:";
  if (output.starts_with('\n')) return 1;
  const std::size_t head_end = output.find("\n\n");
  if (head_end == kNotFound) return output.size();
  std::size_t length = 0;
  if (const std::size_t at = output.substr(0, head_end).rfind(kLength); at != kNotFound) {
    std::string_view rest = output.substr(at + kLength.size());
    runtime::parse_number(take_line(rest), length);
  }
  return std::min(head_end + 2 + length + 2, output.size());  // a NUL and a line feed end it
}

}  // namespace ringtail::stomp
