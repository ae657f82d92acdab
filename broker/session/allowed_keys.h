// The routing keys that a back end has allowed for one topic exchange.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_set>

#include "broker/routing/exchange.h"

namespace ringtail::broker {

class AllowedKeys {
 public:
  bool contains(std::string_view key) const {
    // A comparison is cheaper than a hash, and many publishers use one key.
    return keys_.size() == 1 ? *keys_.begin() == key : keys_.contains(key);
  }

  void add(std::string_view key) {
    if (keys_.size() < kKeysMax) keys_.emplace(key);
  }

 private:
  static constexpr std::size_t kKeysMax = 128;

  std::unordered_set<std::string, TextHash, std::equal_to<>> keys_;
};

}  // namespace ringtail::broker
