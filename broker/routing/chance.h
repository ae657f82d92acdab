// The values of Routable::chance: a cheap sequence with a random start. One per shard.
#pragma once

#include <cstdint>

namespace ringtail::broker {

class Chance {
 public:
  explicit Chance(std::uint64_t seed) : state_(seed) {}
  std::uint64_t next() { return state_ += 0x9E3779B97F4A7C15ULL; }

 private:
  std::uint64_t state_;
};

}  // namespace ringtail::broker
