// The page for browsers: files that `make` has put beside the program, `make install` into
// share/ringtail.
// Everybody gets them; what they show they ask of the API, with a login.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>

#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/runtime/text/web_url.h"

namespace ringtail::broker::http {

namespace {

constexpr const char* kIndex = "index.html";
constexpr std::string_view kNoPage =
    "The management UI was not built with this node. 'make' builds it if npm is installed and can\n"
    "reach its registry. The HTTP API is available at /api, and ringtailctl works as usual.\n";

// Nothing but what is built with the page is loaded or run, whatever a name or a message says.
std::string page_policy(const runtime::AuthConfig& auth) {
  std::set<std::string> origins;  // of the issuers, from which the page gets its token
  for (const runtime::BrowserLogin& login : auth.browser.offered) {
    for (const auto* url : {&login.provider_url, &login.metadata_url,
                            &auth.oauth2.providers.at(login.provider).token_endpoint}) {
      if (const auto parsed = runtime::parse_web_url(*url)) origins.insert(' ' + parsed->origin());
    }
  }
  return fmt::format(
      "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src "
      "'self'{}; "
      "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
      fmt::join(origins, ""));
}

std::filesystem::path folder() {
  std::error_code error;
  const auto programs = std::filesystem::read_symlink("/proc/self/exe", error).parent_path();
  const auto beside = programs / "share" / "page";
  if (std::filesystem::exists(beside / kIndex, error)) return beside;
  return programs.parent_path() / "share" / "ringtail" / "page";
}

const char* type_of(const std::filesystem::path& file) {
  const std::string suffix = file.extension();
  if (suffix == ".js") return "text/javascript; charset=utf-8";
  if (suffix == ".css") return "text/css; charset=utf-8";
  if (suffix == ".svg") return "image/svg+xml";
  return "text/html; charset=utf-8";
}

// A name may have been "..%2F..".
bool is_plain(const std::string& name) {
  return !name.starts_with('.') && name.find('/') == std::string::npos &&
         name.find('\0') == std::string::npos;
}

std::optional<Response> file_response(const Call& call, const std::string& name) {
  if (!is_plain(name)) return std::nullopt;
  const std::filesystem::path path = folder() / name;
  std::ifstream file(path, std::ios::binary);
  std::ostringstream text;
  if (!file || !(text << file.rdbuf())) return std::nullopt;
  Response response;
  response.body = std::move(text).str();
  response.content_type = type_of(path);
  response.headers = {{"Content-Security-Policy", page_policy(call.config().auth)},
                      {"X-Content-Type-Options", "nosniff"},
                      {"Referrer-Policy", "no-referrer"}};
  return response;
}

Response index(Call& call) {
  // The page names its parts, and the API, from where it lies.
  if (call.request().path.empty()) {
    Response moved;
    moved.status = 301;
    moved.headers.emplace_back("Location", call.config().http.path_prefix + "/");
    return moved;
  }
  if (auto page = file_response(call, kIndex)) return *std::move(page);
  Response response;
  response.status = 404;
  response.content_type = "text/plain; charset=utf-8";
  response.body = kNoPage;
  return response;
}

Response part(Call& call) {
  auto file = file_response(call, call.part(0));
  if (!file) return not_found();
  // Another content has another name.
  file->headers.emplace_back("Cache-Control", "public, max-age=31536000, immutable");
  return *std::move(file);
}

// How the page lets users log in. Nothing in it is secret.
Response login_settings(Call& call) {
  const runtime::AuthConfig& auth = call.config().auth;
  const runtime::BrowserLoginConfig& browser = auth.browser;
  Json settings = {
      {"password", !auth.basic_auth_disabled && !(browser.enabled && browser.hide_password_form)}};
  if (!browser.enabled) return json_response(settings);
  Json& logins = settings["oauth_logins"];
  for (const runtime::BrowserLogin& login : browser.offered) {
    const runtime::TokenProvider& provider = auth.oauth2.providers.at(login.provider);
    logins.push_back({{"resource_server_id", login.audience},
                      {"label", login.label},
                      {"authority", login.provider_url},
                      {"metadata_url", login.metadata_url},
                      {"metadata_parameters", provider.discovery_parameters},
                      {"authorization_endpoint", provider.authorization_endpoint},
                      {"token_endpoint", provider.token_endpoint},
                      {"client_id", login.client_id},
                      {"scopes", login.scopes},
                      {"authorization_parameters", login.authorization_parameters},
                      {"token_parameters", login.token_parameters}});
  }
  Json first = logins.front();
  settings["oauth"] = std::move(first);
  return json_response(settings);
}

}  // namespace

void add_page_routes(Router& router) {
  router.add({"GET", "/api/auth/login-settings", Access::kEverybody, login_settings,
              own_route("Tells the management UI how users log in")});
  router.add({"GET", "/", Access::kEverybody, index, rabbit_route("Serves the management UI")});
  router.add({"GET", "/page/{file}", Access::kEverybody, part,
              own_route("Serves a file of the management UI")});
}

}  // namespace ringtail::broker::http
