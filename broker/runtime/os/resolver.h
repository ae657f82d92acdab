// How this machine turns names into addresses, for an operator who asks. The calls block: shards
// have Net::resolve().
#pragma once

#include <string>
#include <vector>

#include "broker/runtime/status.h"

struct addrinfo;

namespace ringtail::runtime {

// Numeric, in the system's order. kNotFound has the system's reason.
Result<std::vector<std::string>> addresses_of_host(const std::string& host, bool ipv6);
// Of an answer of getaddrinfo(3).
std::vector<std::string> numeric_addresses(const addrinfo* list);

inline constexpr const char* kHostsFile = "/etc/hosts";
inline constexpr const char* kResolverFile = "/etc/resolv.conf";

// What cannot be read is empty.
struct ResolverSettings {
  std::vector<std::string> lookup;  // "files", "dns"
  std::vector<std::string> name_servers;
  std::vector<std::string> search;  // domains
};
ResolverSettings resolver_settings();

}  // namespace ringtail::runtime
