#include "broker/runtime/os/text_file.h"

#include <fmt/format.h>
#include <iconv.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "broker/runtime/os/descriptors.h"

namespace ringtail::runtime {

namespace {

constexpr std::string_view kUtf8Mark = "\xEF\xBB\xBF";

// Null: an encoding of single bytes.
const char* wide_encoding(std::string_view bytes) {
  if (bytes.starts_with(std::string_view("\xFF\xFE\0\0", 4))) return "UTF-32LE";
  if (bytes.starts_with(std::string_view("\0\0\xFE\xFF", 4))) return "UTF-32BE";
  if (bytes.starts_with("\xFF\xFE")) return "UTF-16LE";
  if (bytes.starts_with("\xFE\xFF")) return "UTF-16BE";
  if (bytes.size() < 2 || (bytes[0] == '\0') == (bytes[1] == '\0')) return nullptr;
  return bytes[0] == '\0' ? "UTF-16BE" : "UTF-16LE";
}

Result<std::string> to_utf8(std::string& bytes, const char* encoding) {
  iconv_t converter = iconv_open("UTF-8", encoding);
  if (reinterpret_cast<std::intptr_t>(converter) == -1) {
    return Status(Code::kInvalid, fmt::format("cannot convert {}: save it as UTF-8", encoding));
  }
  std::string text(bytes.size() / 2 * 3, '\0');
  char* in = bytes.data();
  char* out = text.data();
  std::size_t in_left = bytes.size();
  std::size_t out_left = text.size();
  iconv(converter, &in, &in_left, &out, &out_left);
  iconv_close(converter);
  if (in_left > 0) {
    return Status(Code::kInvalid, fmt::format("invalid {} at byte {}: save it as UTF-8", encoding,
                                              bytes.size() - in_left));
  }
  text.resize(text.size() - out_left);
  return text;
}

Status unreadable(std::string_view kind, const std::string& path, int error) {
  const std::string reason =
      error == 0 ? "it cannot be read" : std::generic_category().message(error);
  return {Code::kNotFound, fmt::format("{} '{}': {}", kind, path, reason)};
}

}  // namespace

Result<std::string> decode_text(std::string bytes) {
  if (const char* encoding = wide_encoding(bytes)) {
    Result<std::string> text = to_utf8(bytes, encoding);
    RT_TRY(text.status());
    bytes = std::move(text).value();
  }
  while (bytes.starts_with(kUtf8Mark)) bytes.erase(0, kUtf8Mark.size());
  return bytes;
}

Result<std::string> read_whole_file(const std::string& path, std::string_view kind,
                                    std::size_t limit_mib) {
  errno = 0;
  std::ifstream in(path, std::ios::binary);
  std::string text;
  std::array<char, 16384> buffer{};
  while (in) {
    in.read(buffer.data(), buffer.size());
    text.append(buffer.data(), static_cast<std::size_t>(in.gcount()));
    if (text.size() > limit_mib * 1024 * 1024) {
      return Status(Code::kInvalid,
                    fmt::format("{} '{}' is larger than {} MiB", kind, path, limit_mib));
    }
  }
  if (!in.eof() || in.bad()) return unreadable(kind, path, errno);
  return text;
}

Result<std::string> read_text_file(const std::string& path, std::string_view kind,
                                   std::size_t limit_mib) {
  Result<std::string> bytes = read_whole_file(path, kind, limit_mib);
  RT_TRY(bytes.status());
  Result<std::string> text = decode_text(std::move(bytes).value());
  if (text.ok()) return text;
  return text.status().within(fmt::format("{} '{}'", kind, path));
}

bool is_directory(const std::string& path) {
  std::error_code error;
  return std::filesystem::is_directory(path, error);
}

bool file_exists(const std::string& path) {
  std::error_code error;
  return std::filesystem::exists(path, error) && !is_directory(path);
}

bool is_same_file(const std::string& one, const std::string& other) {
  std::error_code error;
  return one == other || std::filesystem::equivalent(one, other, error);
}

Result<std::vector<std::string>> files_in(const std::string& directory, std::string_view kind) {
  std::vector<std::string> names;
  if (const int error = read_directory(directory, names); error != 0) {
    return unreadable(kind, directory, error);
  }
  std::sort(names.begin(), names.end());
  std::vector<std::string> paths;
  for (const std::string& name : names) {
    const std::filesystem::path path = std::filesystem::path(directory) / name;
    std::error_code error;
    if (!name.starts_with('.') && std::filesystem::is_regular_file(path, error)) {
      paths.push_back(path.string());
    }
  }
  return paths;
}

}  // namespace ringtail::runtime
