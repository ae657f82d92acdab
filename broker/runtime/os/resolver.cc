#include "broker/runtime/os/resolver.h"

#include <netdb.h>

#include <algorithm>
#include <fstream>
#include <sstream>

namespace ringtail::runtime {

namespace {

// What stands behind that first word, in all lines of the file.
std::vector<std::string> words_behind(const char* path, std::string_view first) {
  std::ifstream file(path);
  std::vector<std::string> found;
  for (std::string line; std::getline(file, line);) {
    std::istringstream words(line.substr(0, line.find_first_of("#;")));
    std::string word;
    if (!(words >> word) || word != first) continue;
    while (words >> word) found.push_back(word);
  }
  return found;
}

}  // namespace

std::vector<std::string> numeric_addresses(const addrinfo* list) {
  std::vector<std::string> addresses;
  for (; list != nullptr; list = list->ai_next) {
    char text[NI_MAXHOST] = {};
    if (::getnameinfo(list->ai_addr, list->ai_addrlen, text, sizeof text, nullptr, 0,
                      NI_NUMERICHOST) == 0) {
      addresses.emplace_back(text);
    }
  }
  return addresses;
}

Result<std::vector<std::string>> addresses_of_host(const std::string& host, bool ipv6) {
  addrinfo hints{};
  hints.ai_family = ipv6 ? AF_INET6 : AF_INET;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  const int error = ::getaddrinfo(host.c_str(), nullptr, &hints, &list);
  if (error != 0) return Status(Code::kNotFound, ::gai_strerror(error));
  std::vector<std::string> addresses = numeric_addresses(list);
  ::freeaddrinfo(list);
  addresses.erase(std::unique(addresses.begin(), addresses.end()), addresses.end());
  return addresses;
}

ResolverSettings resolver_settings() {
  return {words_behind("/etc/nsswitch.conf", "hosts:"), words_behind(kResolverFile, "nameserver"),
          words_behind(kResolverFile, "search")};
}

}  // namespace ringtail::runtime
