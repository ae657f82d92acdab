// Logins over AMQP since an operator last reset their count, and, while he wants it, who tried from
// where. Each BrokerShard owns one; whoever shows them adds them up.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

namespace ringtail::broker {

struct LoginAttempts {
  // Strangers choose the names. Sources beyond these count in the total alone.
  static constexpr std::size_t kSourcesMax = 1000;
  static constexpr std::size_t kUserBytesMax = 255;

  struct Counts {
    std::uint64_t succeeded = 0;
    std::uint64_t failed = 0;

    void add(const Counts& other) {
      succeeded += other.succeeded;
      failed += other.failed;
    }
  };
  using Source = std::pair<std::string, std::string>;  // address and user

  Counts total;
  bool tracks_sources = false;
  std::map<Source, Counts> sources;

  void count(std::string_view address, std::string_view user, bool succeeded) {
    const Counts one = succeeded ? Counts{.succeeded = 1} : Counts{.failed = 1};
    total.add(one);
    if (!tracks_sources) return;
    const Source source(address, user.substr(0, kUserBytesMax));
    if (sources.size() < kSourcesMax || sources.contains(source)) sources[source].add(one);
  }
};

}  // namespace ringtail::broker
