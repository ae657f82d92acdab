// For tests that read the log.
#pragma once

#include <unistd.h>

#include <cstdio>
#include <string>

namespace ringtail::test {

// What stderr gets while it lives.
class Captured {
 public:
  Captured() : file_(std::tmpfile()), saved_(dup(STDERR_FILENO)) {
    dup2(fileno(file_), STDERR_FILENO);
  }
  ~Captured() {
    dup2(saved_, STDERR_FILENO);
    close(saved_);
    std::fclose(file_);
  }
  std::string text() {
    std::string result;
    if (std::fseek(file_, 0, SEEK_SET) != 0) return result;
    for (int c = std::fgetc(file_); c != EOF; c = std::fgetc(file_)) {
      result += static_cast<char>(c);
    }
    return result;
  }

 private:
  std::FILE* file_;
  int saved_;
};

}  // namespace ringtail::test
