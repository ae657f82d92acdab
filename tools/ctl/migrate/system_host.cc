#include <sys/ioctl.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "tools/ctl/http_api.h"
#include "tools/ctl/migrate/host.h"

namespace ringtail::ctl::migrate {

namespace {

volatile std::sig_atomic_t interrupt_count = 0;

void count_interrupt(int signal) {
  interrupt_count = interrupt_count + 1;
  if (interrupt_count >= 3) ::_exit(128 + signal);
}

class SystemHost final : public Host {
 public:
  std::unique_ptr<Api> open(const Url& url) override {
    Ways ways;
    ways.url = url;
    return make_http_api(ways, 0);
  }

  std::uint64_t now_ms() override {
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(
        std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
  }

  void catch_interrupts() override {
    struct sigaction action {};
    action.sa_handler = count_interrupt;
    action.sa_flags = SA_RESTART;
    ::sigaction(SIGINT, &action, nullptr);
    ::sigaction(SIGTERM, &action, nullptr);
  }

  int interrupts() override { return interrupt_count; }

  std::size_t terminal_width() override {
    winsize size{};
    if (::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0) return 0;
    return size.ws_col == 0 ? 80 : size.ws_col;
  }
};

}  // namespace

Host& system_host() {
  static SystemHost host;
  return host;
}

}  // namespace ringtail::ctl::migrate
