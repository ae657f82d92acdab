#include "broker/runtime/text/percent.h"

namespace ringtail::runtime {

namespace {

constexpr std::string_view kPercentDigits = "0123456789ABCDEF";

int percent_digit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

bool unreserved(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
         c == '_' || c == '.' || c == '~';
}

// Appends to `decoded`. False: a '%' lacked its two digits, and was copied.
bool append_percent_decoded(std::string_view text, std::string& decoded) {
  bool valid = true;
  decoded.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool escape = text[i] == '%' && i + 2 < text.size();
    const int high = escape ? percent_digit(text[i + 1]) : -1;
    const int low = escape ? percent_digit(text[i + 2]) : -1;
    if (high >= 0 && low >= 0) {
      decoded += static_cast<char>(high * 16 + low);
      i += 2;
    } else {
      valid = valid && text[i] != '%';
      decoded += text[i];
    }
  }
  return valid;
}

}  // namespace

std::optional<std::string> percent_decode(std::string_view text) {
  std::string decoded;
  if (!append_percent_decoded(text, decoded)) return std::nullopt;
  return decoded;
}

std::string percent_decode_leniently(std::string_view text) {
  std::string decoded;
  append_percent_decoded(text, decoded);
  return decoded;
}

std::string percent_encode(std::string_view text) {
  std::string encoded;
  for (const char c : text) {
    if (unreserved(c)) {
      encoded += c;
      continue;
    }
    const auto byte = static_cast<unsigned char>(c);
    encoded += '%';
    encoded += kPercentDigits[byte >> 4];
    encoded += kPercentDigits[byte & 15];
  }
  return encoded;
}

}  // namespace ringtail::runtime
