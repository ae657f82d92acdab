#include "broker/auth_backends/issuer_names.h"

#include <fmt/format.h>

namespace ringtail::broker {

namespace {

constexpr std::string_view kEntraVersion1 = "https://sts.windows.net/";
constexpr std::string_view kEntraVersion2 = "https://login.microsoftonline.com/";

std::string_view without_final_slash(std::string_view name) {
  return name.substr(0, name.size() - (name.ends_with('/') ? 1 : 0));
}

// Empty: the name is not one of Entra ID.
std::string_view entra_tenant(std::string_view name) {
  for (const std::string_view prefix : {kEntraVersion1, kEntraVersion2}) {
    if (!name.starts_with(prefix)) continue;
    name.remove_prefix(prefix.size());
    return name.substr(0, name.find('/'));
  }
  return {};
}

}  // namespace

void IssuerNames::add(std::string_view name) {
  name = without_final_slash(name);
  if (name.empty()) return;
  names_.emplace(name);
  const std::string_view tenant = entra_tenant(name);
  if (tenant.empty()) return;
  names_.insert(fmt::format("{}{}", kEntraVersion1, tenant));
  names_.insert(fmt::format("{}{}/v2.0", kEntraVersion2, tenant));
}

bool IssuerNames::contains(std::string_view name) const {
  return names_.contains(without_final_slash(name));
}

}  // namespace ringtail::broker
