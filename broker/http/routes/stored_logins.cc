#include "broker/http/routes/stored_logins.h"

#include <fmt/format.h>

#include <string_view>
#include <vector>

#include "broker/shovel/shovel_definition.h"

namespace ringtail::broker::http {

namespace {

// Stands for the user and the password. A URI that has it cannot be stored, so a client that writes
// back what it has read does not destroy a login.
constexpr std::string_view kHiddenLogin = "[hidden]";
// The shovels of `ringtailctl migrate` log in as an administrator of the source.
constexpr std::string_view kMigrationShovelPrefix = "migrate-";

// A URI without a host needs no login, so the caller's own access must cover it.
std::string local_uri_fault(const Call& call, const cluster::metadata::View& view,
                            const AmqpUri& uri) {
  if (call.may_see(view, uri.vhost) && !view.has_vhost(uri.vhost)) {
    return fmt::format("vhost '{}' does not exist", uri.vhost);
  }
  if (!call.may_enter(view, uri.vhost)) {
    return fmt::format("user '{}' may not connect to vhost '{}'", call.user().name, uri.vhost);
  }
  const bool is_caller = uri.user == call.user().name && !call.authorised_externally();
  if (uri.user && !uri.password && !is_caller && !call.is_administrator()) {
    return fmt::format("a URI with user '{}' needs that user's password", *uri.user);
  }
  return {};
}

// A URI with a host may lead back to this cluster, or to one that has the same users. The users
// of an external back end are not listed, and one of them may have the name of an internal user.
bool names_another_user(const Call& call, const cluster::metadata::View& view, const AmqpUri& uri) {
  if (!uri.user) return false;
  const bool is_internal = view.user(*uri.user) != nullptr;
  if (*uri.user == call.user().name) return is_internal && call.authorised_externally();
  return uri.is_local() || is_internal || call.config().auth.uses_external();
}

void hide_login(const Call& call, const cluster::metadata::View& view, bool always,
                std::string& text) {
  const std::string_view scheme = amqp_scheme_of(text);
  if (scheme.empty() || text.find_first_of("@?") == std::string::npos) return;
  // Older releases stored any text.
  const auto parsed = parse_amqp_uri(text);
  std::string address;
  if (parsed.ok()) {
    const AmqpUri& uri = parsed.value();
    if (!uri.password && uri.key_password.empty() && uri.ignored.empty()) return;
    if (!always && uri_fault(call, view, uri).empty() && !names_another_user(call, view, uri)) {
      return;
    }
    address = uri.shown.substr(scheme.size());
  }
  text = fmt::format("{}{}@{}", scheme, kHiddenLogin, address);
}

}  // namespace

std::string uri_fault(const Call& call, const cluster::metadata::View& view, const AmqpUri& uri) {
  if (uri.user == kHiddenLogin) {
    return fmt::format("a URI has '{}' in place of its user and password", kHiddenLogin);
  }
  if (!call.is_administrator() && (!uri.ca_file.empty() || !uri.cert_file.empty())) {
    return "only an administrator may name files of the node in a URI";
  }
  return uri.is_local() ? local_uri_fault(call, view, uri) : std::string();
}

void hide_stored_logins(const Call& call, const cluster::metadata::View& view,
                        const cluster::metadata::ParameterRecord& parameter, Json& value) {
  if (call.is_administrator()) return;
  // Only administrators set global parameters, which have no component.
  const bool always =
      parameter.component.empty() || (parameter.component == kShovelComponent &&
                                      parameter.name.starts_with(kMigrationShovelPrefix));
  std::vector<Json*> pending = {&value};
  while (!pending.empty()) {
    Json& next = *pending.back();
    pending.pop_back();
    if (next.is_string()) hide_login(call, view, always, next.get_ref<std::string&>());
    if (!next.is_structured()) continue;
    for (Json& part : next) pending.push_back(&part);
  }
}

}  // namespace ringtail::broker::http
