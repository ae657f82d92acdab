// The values of the claim `iss` that stand for one identity provider.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>

namespace ringtail::broker {

// Names are compared exactly, except for a final slash.
class IssuerNames {
 public:
  // Adds nothing for an empty name. For a tenant of Entra ID it adds both of its names: the
  // application's manifest, not the endpoint, decides which one a token has.
  void add(std::string_view name);
  bool contains(std::string_view name) const;

 private:
  std::set<std::string, std::less<>> names_;
};

}  // namespace ringtail::broker
