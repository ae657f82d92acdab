// The progress display. On a terminal it redraws one line; elsewhere it adds a line now and then.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <iosfwd>
#include <set>
#include <string>
#include <utility>

#include "tools/ctl/migrate/host.h"

namespace ringtail::ctl::migrate {

struct Totals {
  std::uint64_t moved = 0;
  std::uint64_t remaining = 0;
  std::size_t queues = 0;
  std::size_t queues_done = 0;
};

class Progress {
 public:
  Progress(std::ostream& out, Host& host, bool quiet) : out_(out), host_(host), quiet_(quiet) {}
  ~Progress() { end_line(); }
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  void update(const Totals& totals);
  // A line that stays.
  void say(const std::string& text);
  // The same, unless this topic has come up before.
  void say_once(const std::string& topic, const std::string& text);
  void end_line();

 private:
  std::uint64_t rate_per_s(std::uint64_t now_ms, std::uint64_t moved);

  std::ostream& out_;
  Host& host_;
  const bool quiet_;
  std::deque<std::pair<std::uint64_t, std::uint64_t>> samples_;  // time and messages moved
  std::set<std::string> topics_;
  std::string last_line_;
  std::uint64_t last_line_ms_ = 0;
  bool line_open_ = false;
};

}  // namespace ringtail::ctl::migrate
