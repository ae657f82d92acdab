#include "broker/auth_backends/ldap_servers.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace ringtail::broker {

LdapServers::LdapServers(const runtime::LdapConfig& config)
    : config_(config), idle_(std::chrono::milliseconds(config.idle_timeout_ms)) {
  for (const auto& [key, host] : config.servers) hosts_.push_back(host);
}

runtime::Result<BackendReply> LdapServers::run(Deadline deadline, const Work& work) {
  Link link = take_kept();
  bool kept = link.connection != nullptr;
  bool timed_out = false;  // while connecting
  for (std::size_t left = hosts_.size();;) {
    runtime::Status fault =
        link.connection ? runtime::Status() : connect(link, deadline, left == 1);
    timed_out = timed_out || fault.code() == runtime::Code::kTimeout;
    Link next{(link.server + 1) % hosts_.size()};
    if (fault.ok()) {
      link.connection->begin_request(deadline, [&] {
        Link substitute = find_substitute(link, deadline);
        if (substitute.connection) next = std::move(substitute);
        return next.connection != nullptr;
      });
      auto reply = work(*link.connection);
      link.connection->end_request(reply.ok());
      if (link.connection->usable()) {
        if (link.connection->has_answered()) preferred_ = link.server;
        idle_.give(std::make_unique<Link>(std::move(link)));
        return reply;
      }
      idle_.clear();
      fault = reply.status();
    }
    // The loss of an old connection says nothing about its server.
    if (std::exchange(kept, false) && fault.code() == runtime::Code::kUnavailable &&
        !next.connection) {
      next.server = link.server;
    } else {
      --left;
    }
    preferred_ = next.server;
    if (left == 0 || BackendClock::now() >= deadline) {
      if (timed_out) all_slow_ = true;
      return fault;
    }
    link = std::move(next);
  }
}

// Without a connection if none is kept. One that has input has been closed by its server.
LdapServers::Link LdapServers::take_kept() {
  while (const std::unique_ptr<Link> kept = idle_.take()) {
    if (!kept->connection->has_input()) return std::move(*kept);
  }
  return {preferred_.load()};
}

runtime::Status LdapServers::connect(Link& link, Deadline deadline, bool is_last) {
  const Deadline half = BackendClock::now() + time_until(deadline) / 2;
  auto opened =
      LdapConnection::open(config_, hosts_[link.server], is_last || all_slow_ ? deadline : half);
  RT_TRY(opened.status());
  all_slow_ = BackendClock::now() > half;
  link.connection = std::move(opened).value();
  return {};
}

// Without a connection unless the server answers promptly. No password is sent.
LdapServers::Link LdapServers::probe(std::size_t server, Deadline deadline) const {
  const Deadline soon =
      std::min(deadline, BackendClock::now() + std::chrono::milliseconds(config_.timeout_ms / 10));
  auto opened = LdapConnection::open(config_, hosts_[server], soon);
  if (!opened.ok() || !opened.value()->probe().ok()) return {};
  return {server, std::move(opened).value()};
}

// A server is given up only if it ignores a second connection too, while another server answers.
LdapServers::Link LdapServers::find_substitute(const Link& silent, Deadline deadline) const {
  if (hosts_.size() == 1 || probe(silent.server, deadline).connection) return {};
  Link other;
  for (std::size_t step = 1; !silent.connection->has_input(); ++step) {
    if (other.connection || step == hosts_.size() || BackendClock::now() >= deadline) return other;
    other = probe((silent.server + step) % hosts_.size(), deadline);
  }
  return {};
}

}  // namespace ringtail::broker
