// Files that operators write: configuration, definitions, certificates.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/status.h"

namespace ringtail::runtime {

// Converts to UTF-8 without a byte order mark. UTF-16 and UTF-32 are recognised by their mark, or
// by the zero bytes of a first character in ASCII. An error names the encoding.
Result<std::string> decode_text(std::string bytes);

// Blocks. An error begins with "<kind> '<path>'".
Result<std::string> read_whole_file(const std::string& path, std::string_view kind,
                                    std::size_t limit_mib);
// The same, followed by decode_text().
Result<std::string> read_text_file(const std::string& path, std::string_view kind,
                                   std::size_t limit_mib);

bool is_directory(const std::string& path);
// A directory does not count: a container engine mounts one in place of a missing file.
bool file_exists(const std::string& path);
bool is_same_file(const std::string& one, const std::string& other);
// The paths of the regular files in a directory, sorted. Hidden files are skipped.
Result<std::vector<std::string>> files_in(const std::string& directory, std::string_view kind);

}  // namespace ringtail::runtime
