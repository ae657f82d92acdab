#include "broker/auth_backends/ldap_text.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <array>

#include "broker/auth/access_control.h"

namespace ringtail::broker {

namespace {

// RFC 4514, 2.4.
void append_dn_value(std::string& out, std::string_view value) {
  for (std::size_t at = 0; at < value.size(); ++at) {
    const char c = value[at];
    const bool at_edge =
        (at == 0 && (c == ' ' || c == '#')) || (at + 1 == value.size() && c == ' ');
    if (static_cast<unsigned char>(c) < ' ') {
      out += fmt::format("\\{:02x}", static_cast<unsigned>(c));
      continue;
    }
    if (at_edge || std::string_view("\"+,;<=>\\").find(c) != std::string_view::npos) out += '\\';
    out += c;
  }
}

}  // namespace

LdapVariables user_variables(const std::string& user) {
  LdapVariables variables = {{"username", user}};
  if (const std::size_t slash = user.find('\\'); slash != std::string::npos) {
    variables["ad_domain"] = user.substr(0, slash);
    variables["ad_user"] = user.substr(slash + 1);
  }
  return variables;
}

std::optional<std::string> fill_ldap_pattern(std::string_view pattern,
                                             const LdapVariables& variables, FilledAs use) {
  if (use == FilledAs::kDn && pattern == "${username}") use = FilledAs::kText;
  std::string out;
  while (true) {
    const std::size_t begin = pattern.find("${");
    out += pattern.substr(0, begin);
    if (begin == std::string_view::npos) return out;
    const std::size_t end = pattern.find('}', begin);
    if (end == std::string_view::npos) return std::nullopt;
    const auto found = variables.find(pattern.substr(begin + 2, end - begin - 2));
    if (found == variables.end()) return std::nullopt;
    if (use == FilledAs::kRegex) {
      append_quoted(out, found->second);
    } else if (use == FilledAs::kDn && found->first != "user_dn") {
      append_dn_value(out, found->second);
    } else {
      out += found->second;
    }
    pattern.remove_prefix(end + 1);
  }
}

runtime::Status check_ldap_pattern(std::string_view pattern) {
  constexpr std::array kNames = {"username",
                                 "user_dn",
                                 "ad_domain",
                                 "ad_user",
                                 "vhost",
                                 "resource",
                                 "name",
                                 "permission",
                                 "routing_key",
                                 "variable_map.username",
                                 "variable_map.vhost",
                                 "client_id",
                                 "variable_map.client_id"};
  LdapVariables all;
  for (const char* name : kNames) all.emplace(name, "");
  if (fill_ldap_pattern(pattern, all, FilledAs::kText)) return {};
  return {runtime::Code::kInvalid, fmt::format("'{}' has an unknown variable; the variables are {}",
                                               pattern, fmt::join(kNames, ", "))};
}

std::string equality_filter(std::string_view attribute, std::string_view value) {
  std::string filter = fmt::format("({}=", attribute);
  for (const char c : value) {
    const bool special = c == '\0' || c == '*' || c == '(' || c == ')' || c == '\\' ||
                         static_cast<unsigned char>(c) > '~';
    filter += special ? fmt::format("\\{:02x}", static_cast<unsigned char>(c)) : std::string(1, c);
  }
  return filter + ')';
}

bool is_attribute_name(std::string_view text) {
  return !text.empty() &&
         text.find_first_not_of(
             "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-.;") ==
             std::string_view::npos;
}

}  // namespace ringtail::broker
