#include "tools/ctl/migrate/source.h"

#include <string_view>

namespace ringtail::ctl::migrate {

using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

// Of the node that sent the overview; 0 if it has no such listener.
std::uint16_t listener_port(const Json& overview, std::string_view protocol) {
  for (const Json& listener : field(overview, "listeners")) {
    if (text_at(listener, "protocol") == protocol &&
        text_at(listener, "node") == text_at(overview, "node")) {
      return static_cast<std::uint16_t>(count_at(listener, "port").value_or(0));
    }
  }
  return 0;
}

}  // namespace

Source::Source(const Settings& settings, Host& host) : settings_(settings) {
  nodes_.reserve(settings.sources.size());
  for (const Url& url : settings.sources) nodes_.push_back(host.open(url));
}

Result<Json> Source::get(const std::string& path, std::uint32_t timeout_ms) {
  std::string failures;
  for (std::size_t tried = 0; tried < nodes_.size(); ++tried) {
    Result<Json> result = request(*nodes_[current_], "GET", path, {}, timeout_ms);
    const Code code = result.status().code();
    if (result.ok() || code == Code::kInvalid || code == Code::kNotFound) return result;
    failures += (failures.empty() ? "" : "; ") + result.status().text();
    current_ = (current_ + 1) % nodes_.size();
  }
  return Status(Code::kUnavailable, "the source does not respond: " + failures +
                                        " (--from needs the management port, usually 15672)");
}

Result<Json> Source::queues() {
  // RabbitMQ asks one queue after the other, and a busy one takes its time.
  constexpr std::uint32_t kCountTimeoutMs = 120'000;
  return get("queues?disable_stats=true&enable_queue_totals=true", kCountTimeoutMs);
}

std::vector<AmqpEndpoint> Source::endpoints(const Json& overview) {
  if (!settings_.amqp.empty()) return settings_.amqp;
  std::vector<AmqpEndpoint> found;
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    // A node that is down probably has the same ports as the others.
    const Result<Json> own = request(*nodes_[i], "GET", "overview");
    const std::uint16_t plain = listener_port(own.ok() ? own.value() : overview, "amqp");
    const std::uint16_t secure = listener_port(own.ok() ? own.value() : overview, "amqp/ssl");
    const Url& url = settings_.sources[i];
    // After https the password is never sent in the clear, unless --from-amqp says so.
    if (url.tls || (plain == 0 && secure != 0)) {
      found.push_back(
          {true, url.host, secure == 0 ? std::uint16_t{5671} : secure, "?verify=verify_peer"});
    } else {
      found.push_back({false, url.host, plain == 0 ? std::uint16_t{5672} : plain});
    }
  }
  return found;
}

bool Source::accepts_connections(const AmqpEndpoint& endpoint) {
  return nodes_.front()->connects(endpoint.host, endpoint.port);
}

}  // namespace ringtail::ctl::migrate
