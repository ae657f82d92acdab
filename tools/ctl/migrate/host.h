// What a migration needs from the machine that it runs on. Tests replace it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "tools/ctl/api.h"
#include "tools/ctl/url.h"

namespace ringtail::ctl::migrate {

class Host {
 public:
  virtual ~Host() = default;

  // A client for a management API. It connects at its first request.
  virtual std::unique_ptr<Api> open(const Url& url) = 0;
  // A monotonic clock.
  virtual std::uint64_t now_ms() = 0;
  // From now on SIGINT and SIGTERM are counted. Only the third ends the process.
  virtual void catch_interrupts() = 0;
  virtual int interrupts() = 0;
  // The columns of the terminal behind standard error; 0 if that is not a terminal.
  virtual std::size_t terminal_width() = 0;
};

Host& system_host();

}  // namespace ringtail::ctl::migrate
