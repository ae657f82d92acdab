#include "tools/ctl/migrate/progress.h"

#include <fmt/format.h>

#include <algorithm>
#include <ostream>

#include "tools/ctl/migrate/management.h"

namespace ringtail::ctl::migrate {

namespace {

constexpr std::uint64_t kRateWindowMs = 10'000;
constexpr std::uint64_t kPlainIntervalMs = 5000;
constexpr std::size_t kBarWidth = 20;
constexpr char kClearLine[] = "\r\x1b[K";

std::string duration_text(std::uint64_t seconds) {
  if (seconds < 120) return fmt::format("{} s", seconds);
  return seconds < 7200 ? fmt::format("{} min", seconds / 60) : fmt::format("{} h", seconds / 3600);
}

}  // namespace

std::uint64_t Progress::rate_per_s(std::uint64_t now_ms, std::uint64_t moved) {
  samples_.emplace_back(now_ms, moved);
  while (samples_.size() > 2 && now_ms - samples_.front().first > kRateWindowMs) {
    samples_.pop_front();
  }
  const auto [then_ms, moved_then] = samples_.front();
  return now_ms == then_ms ? 0 : (moved - moved_then) * 1000 / (now_ms - then_ms);
}

void Progress::update(const Totals& totals) {
  if (quiet_) return;
  const std::uint64_t now_ms = host_.now_ms();
  const std::uint64_t rate = rate_per_s(now_ms, totals.moved);
  const std::uint64_t all = totals.moved + totals.remaining;
  const std::uint64_t percent = all == 0 ? 100 : totals.moved * 100 / all;
  std::string line =
      fmt::format("{}%: {} moved, {} left, {} of {} empty", percent, grouped(totals.moved),
                  grouped(totals.remaining), totals.queues_done, counted(totals.queues, "queue"));
  if (rate > 0 && totals.remaining > 0) {
    line += fmt::format(", {}/s, {}", grouped(rate), duration_text(totals.remaining / rate + 1));
  }
  if (const std::size_t width = host_.terminal_width(); width > 0) {
    const std::size_t bar = std::min(kBarWidth, width - std::min(width, line.size() + 4));
    const std::size_t filled = bar * percent / 100;
    if (bar >= kBarWidth / 2) {
      line = fmt::format("[{:#<{}}{:.<{}}] {}", "", filled, "", bar - filled, line);
    }
    out_ << kClearLine << line.substr(0, width - 1) << std::flush;
    line_open_ = true;
    return;
  }
  const bool completed = percent == 100 && !last_line_.starts_with("100%");
  if (line == last_line_) return;
  if (!last_line_.empty() && !completed && now_ms - last_line_ms_ < kPlainIntervalMs) return;
  out_ << line << '\n' << std::flush;
  last_line_ = line;
  last_line_ms_ = now_ms;
}

void Progress::say(const std::string& text) {
  if (quiet_) return;
  out_ << (std::exchange(line_open_, false) ? kClearLine : "") << text << '\n' << std::flush;
}

void Progress::say_once(const std::string& topic, const std::string& text) {
  if (topics_.insert(topic).second) say(text);
}

void Progress::end_line() {
  if (std::exchange(line_open_, false)) out_ << '\n' << std::flush;
}

}  // namespace ringtail::ctl::migrate
