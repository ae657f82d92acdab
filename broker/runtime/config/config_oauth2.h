// What the keys of OAuth 2 and of the management UI's login share.
#pragma once

#include <string>
#include <string_view>

#include "broker/runtime/config/config_settings.h"

namespace ringtail::runtime {

// A URL of an identity provider: https://, or http:// on this machine.
std::string apply_provider_url(std::string& target, std::string_view value);

// Gives each resource server its defaults and its provider.
Status oauth2_done(ConfigDraft& draft);
// After oauth2_done(): decides which logins the UI offers.
Status browser_login_done(ConfigDraft& draft);

}  // namespace ringtail::runtime
