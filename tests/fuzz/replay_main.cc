// Runs a fuzz target over the files given, or over all files of the directories given, in the order
// of their names: with any compiler, without libFuzzer. Prints how many inputs it ran; an input
// that fails ends the program.
//   fuzz_replay NAME_fuzz FILE...
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <system_error>
#include <vector>

#include "tests/fuzz/replay_targets.h"

namespace {

bool collect(const std::filesystem::path& path, std::vector<std::filesystem::path>& files) {
  std::error_code error;
  if (!std::filesystem::is_directory(path, error)) {
    files.push_back(path);
    return std::filesystem::is_regular_file(path, error);
  }
  std::filesystem::directory_iterator entry(path, error);
  while (!error && entry != std::filesystem::directory_iterator()) {
    if (entry->is_regular_file(error)) files.push_back(entry->path());
    entry.increment(error);
  }
  return !error;
}

bool run(ringtail::fuzz::Target target, const std::filesystem::path& file) {
  std::ifstream stream(file, std::ios::binary);
  if (!stream) return false;
  const std::string text((std::istreambuf_iterator<char>(stream)),
                         std::istreambuf_iterator<char>());
  // Exactly as large as the input, so that AddressSanitizer sees a read behind it.
  const std::vector<std::uint8_t> bytes(text.begin(), text.end());
  target(bytes.data(), bytes.size());
  return true;
}

}  // namespace

int main(int argc, char** argv) {
  const auto targets = ringtail::fuzz::replay_targets();
  const auto target = targets.find(argc > 2 ? argv[1] : "");
  if (target == targets.end()) {
    std::fputs("usage: fuzz_replay NAME_fuzz FILE...\n", stderr);
    return 2;
  }
  std::vector<std::filesystem::path> files;
  for (int i = 2; i < argc; ++i) {
    if (!collect(argv[i], files)) {
      std::fprintf(stderr, "cannot read %s\n", argv[i]);
      return 1;
    }
  }
  std::sort(files.begin(), files.end());
  for (const std::filesystem::path& file : files) {
    if (!run(target->second, file)) {
      std::fprintf(stderr, "cannot read %s\n", file.c_str());
      return 1;
    }
  }
  std::printf("%zu inputs\n", files.size());
  return 0;
}
