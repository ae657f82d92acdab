// Patterns with ${variables}, and the escaping that keeps a client's text from being syntax.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "broker/runtime/status.h"

namespace ringtail::broker {

using LdapVariables = std::map<std::string, std::string, std::less<>>;

// username, and for DOMAIN\user also ad_domain and ad_user.
LdapVariables user_variables(const std::string& user);

// What the filled pattern is used as.
enum class FilledAs : std::uint8_t { kText, kDn, kRegex };

// Values are escaped for that use. In a DN, ${user_dn} is not, nor a ${username} that is the whole
// pattern. None: a variable has no value.
std::optional<std::string> fill_ldap_pattern(std::string_view pattern,
                                             const LdapVariables& variables, FilledAs use);
// Fails if it names a variable that never has a value.
runtime::Status check_ldap_pattern(std::string_view pattern);

// "(attribute=value)", escaped as in RFC 4515.
std::string equality_filter(std::string_view attribute, std::string_view value);
// Letters, digits and "-.;" (RFC 4512).
bool is_attribute_name(std::string_view text);

}  // namespace ringtail::broker
