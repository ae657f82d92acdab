// The secrets with which a node authenticates links: one, or two during a rotation.
#pragma once

#include <string>
#include <utility>

namespace ringtail::cluster {

struct Cookies {
  Cookies() = default;
  // Implicit, because a single cookie is the usual case.
  Cookies(const char* only) : current(only) {}
  Cookies(std::string first, std::string second = {})
      : current(std::move(first)), previous(std::move(second)) {}

  std::string current;
  std::string previous;  // empty: none
};

}  // namespace ringtail::cluster
