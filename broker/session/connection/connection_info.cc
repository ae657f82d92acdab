#include "broker/session/connection/connection_info.h"

#include <charconv>

namespace ringtail::broker {

HostPort split_host_port(const std::string& address) {
  HostPort out;
  const std::size_t colon = address.rfind(':');
  if (colon == std::string::npos) return {address, 0};
  out.host = address.substr(0, colon);
  if (out.host.size() >= 2 && out.host.front() == '[' && out.host.back() == ']') {
    out.host = out.host.substr(1, out.host.size() - 2);
  }
  std::from_chars(address.data() + colon + 1, address.data() + address.size(), out.port);
  return out;
}

}  // namespace ringtail::broker
