// Users, whoami and what concerns passwords.
#include <algorithm>
#include <set>

#include "broker/auth/passwords.h"
#include "broker/http/body.h"
#include "broker/http/listing.h"
#include "broker/http/login.h"
#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/shapes.h"
#include "broker/runtime/text/base64.h"

namespace ringtail::broker::http {

using cluster::metadata::DeleteUser;
using cluster::metadata::Outcome;
using cluster::metadata::PasswordHashing;
using cluster::metadata::PutUser;
using cluster::metadata::UserRecord;
using cluster::metadata::View;

namespace {

Response whoami(Call& call) {
  return object_response(call.request(), {{"name", call.user().name},
                                          {"tags", call.user().tags},
                                          {"node", call.config().node_name},
                                          {"is_internal_user", call.external() == nullptr}});
}

Response list_users(Call& call) {
  std::vector<Json> rows;
  call.read([&](const View& view) {
    view.for_each_user([&](const auto& user) { rows.push_back(user_json(*user)); });
  });
  return list_response(call.request(), rows);
}

Response users_without_permissions(Call& call) {
  std::vector<Json> rows;
  call.read([&](const View& view) {
    std::set<std::string, std::less<>> with;
    view.for_each_permission([&](const auto& permission) { with.insert(permission->user); });
    view.for_each_user([&](const auto& user) {
      if (!with.contains(user->name)) rows.push_back(user_json(*user));
    });
  });
  return list_response(call.request(), rows);
}

Response get_user(Call& call) {
  const auto user = call.user_named(call.part(0));
  return user == nullptr ? not_found() : object_response(call.request(), user_json(*user));
}

// The tags of a body: "tags", or the older "administrator".
void read_tags(Body& body, UserRecord& user) {
  if (body.has("tags")) {
    user.tags = body.words("tags");
  } else if (body.has("administrator")) {
    if (body.boolean("administrator", false)) user.tags = {"administrator"};
  } else {
    body.fail("tags_not_present");
  }
}

PasswordHashing hashing_of(std::string_view algorithm) {
  if (algorithm == "rabbit_password_hashing_sha512") return PasswordHashing::kSha512;
  if (algorithm == "rabbit_password_hashing_md5") return PasswordHashing::kMd5;
  return PasswordHashing::kSha256;
}

void read_password(const runtime::PasswordRules& rules, Body& body, UserRecord& user) {
  if (body.has("password") && body.has("password_hash")) {
    body.fail("both_password_and_password_hash_are_provided");
  } else if (body.has("password")) {
    const std::string password = body.text("password", "");
    if (const std::string fault = password_fault(rules, password); !fault.empty()) body.fail(fault);
    user.hashing = configured_hashing(rules);
    user.password_hash = hash_new_password(password, user.hashing);
  } else if (body.has("password_hash")) {
    const std::string encoded = body.text("password_hash", "");
    auto hash = base64_decode(encoded);
    if (!hash) {
      body.fail(Json::array({"not_base64", encoded}));
      return;
    }
    user.password_hash = std::move(*hash);
    user.hashing = hashing_of(body.text("hashing_algorithm", ""));
  }
}

Response put_user(Call& call) {
  Body body(call.request());
  UserRecord user;
  user.name = call.part(0);
  read_tags(body, user);
  read_password(call.config().passwords, body, user);
  if (!body.ok()) return body.fault();
  const auto result = call.propose(PutUser{std::move(user)});
  return result.outcome == Outcome::kDone ? created() : no_content();
}

Response delete_user(Call& call) {
  const auto result = call.propose(DeleteUser{call.part(0)});
  return result.outcome == Outcome::kDone ? no_content() : not_found();
}

Response delete_users(Call& call) {
  Body body(call.request());
  body.require({"users"});
  const std::vector<std::string> names = body.words("users");
  if (!body.ok()) return body.fault();
  for (const std::string& name : names) {
    if (call.user_named(name) == nullptr) return bad_request(Json::array({"no_such_user", name}));
  }
  for (const std::string& name : names) call.propose(DeleteUser{name});
  return no_content();
}

Response hash_of_password(Call& call) {
  const PasswordHashing hashing = configured_hashing(call.config().passwords);
  return json_response({{"ok", base64_encode(hash_new_password(call.part(0), hashing))}});
}

Response auth_settings(Call& call) {
  return json_response({{"oauth_enabled", call.config().auth.browser.enabled},
                        {"enable_uaa", false},
                        {"uaa_client_id", ""},
                        {"uaa_location", ""}});
}

}  // namespace

void add_user_routes(Router& router) {
  router.add({"GET", "/api/whoami", Access::kManagement, whoami,
              rabbit_route("Shows the user, and the `node` that serves the request")});
  router.add(
      {"GET", "/api/users", Access::kAdministrator, list_users, rabbit_route("Lists users")});
  router.add({"GET", "/api/users/without-permissions", Access::kAdministrator,
              users_without_permissions,
              rabbit_route("Lists the users that have no virtual host")});
  router.add({"POST", "/api/users/bulk-delete", Access::kAdministrator, delete_users,
              rabbit_route("Deletes the `users` in the body")});
  router.add(
      {"GET", "/api/users/{user}", Access::kAdministrator, get_user, rabbit_route("Shows a user")});
  router.add({"PUT", "/api/users/{user}", Access::kAdministrator, put_user,
              rabbit_route("Creates or changes a user")});
  router.add({"DELETE", "/api/users/{user}", Access::kAdministrator, delete_user,
              rabbit_route("Deletes a user")});
  router.add({"GET", "/api/auth/hash_password/{password}", Access::kAdministrator, hash_of_password,
              rabbit_route("Returns a salted hash of a password")});
  router.add({"GET", "/api/auth", Access::kManagement, auth_settings,
              rabbit_route("Shows whether OAuth 2 is enabled")});
}

}  // namespace ringtail::broker::http
