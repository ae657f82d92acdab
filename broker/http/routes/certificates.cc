// The certificates of listeners, and the health check that looks when they run out.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>

#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/machine_facts.h"
#include "broker/http/views/node_description.h"
#include "broker/runtime/tls/tls_reloader.h"

namespace ringtail::broker::http {

namespace {

constexpr std::int64_t kDay = 86400;
// More is for ever, and the sum must stay a date that can be written.
constexpr std::int64_t kLongestWithin = 10'000'000;

// Days of a unit, times 12 so that RabbitMQ's month of 365 / 12 days is whole; 0: no such unit.
std::int64_t twelfths_of_days(std::string unit) {
  for (char& c : unit) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  if (unit == "days") return 12;
  if (unit == "weeks") return 12 * 7;
  if (unit == "months") return 365;
  return unit == "years" ? 12 * 365 : 0;
}

// "2025-01-31 9:05:00", as RabbitMQ writes it.
std::string date_text(std::int64_t seconds) {
  const std::chrono::sys_seconds time{std::chrono::seconds(seconds)};
  const auto day = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(day);
  const auto in_day = (time - day).count();
  return fmt::format("{}-{:02}-{:02} {}:{:02}:{:02}", int{date.year()}, unsigned{date.month()},
                     unsigned{date.day()}, in_day / 3600, in_day / 60 % 60, in_day % 60);
}

runtime::TlsInUse in_use_for(const runtime::TlsConfig& config) {
  for (runtime::TlsInUse& one : runtime::tls_in_use()) {
    if (one.config == &config) return std::move(one);
  }
  return {};
}

// Adds the certificates that run out before `until`, or are not valid yet, unless they are listed.
void add_troubles(Json& troubles, const std::vector<runtime::CertificateTimes>& times,
                  std::int64_t now, std::int64_t until) {
  const Json listed = troubles;
  for (const runtime::CertificateTimes& one : times) {
    if (one.begin_s <= now && one.end_s >= until) continue;
    const Json trouble = one.begin_s > now ? "Certificate is not yet valid" : date_text(one.end_s);
    if (std::find(listed.begin(), listed.end(), trouble) == listed.end()) {
      troubles.push_back(trouble);
    }
  }
}

Json troubles_of(std::string_view pem, std::int64_t now, std::int64_t until) {
  Json troubles = Json::array();
  const auto times = runtime::certificate_times(pem);
  if (times.ok()) {
    add_troubles(troubles, times.value(), now, until);
  } else {
    troubles.push_back(times.status().text());
  }
  return troubles;
}

// {certfile_expires_on, cacertfile_expires_on}, of the files on disk, which a restart would load,
// and of those in use.
std::pair<Json, Json> troubles(const runtime::TlsConfig& config, std::int64_t until,
                               std::int64_t now) {
  Json own = Json::array();
  Json authorities = Json::array();
  if (const auto files = runtime::read_tls_files(config); files.ok()) {
    own = troubles_of(files.value().certificate, now, until);
    if (!config.ca_file.empty()) authorities = troubles_of(files.value().authorities, now, until);
  } else {
    own.push_back(files.status().text());
  }
  const runtime::TlsInUse in_use = in_use_for(config);
  add_troubles(own, in_use.certificates, now, until);
  add_troubles(authorities, in_use.authorities, now, until);
  return {own, authorities};
}

// Null: it speaks no TLS.
const runtime::TlsConfig* tls_of(Call& call, const ListenerFact& listener) {
  if (listener.protocol == "amqp/ssl") return &call.config().tls;
  const runtime::TlsConfig& links = call.config().cluster.tls;
  if (listener.protocol == "clustering") return links.cert_file.empty() ? nullptr : &links;
  for (const runtime::Service& service : runtime::kServices) {
    if (listener.protocol == service.tls_name)
      return &runtime::tls_of_service(call.config(), index_of(service));
  }
  if (listener.protocol == "https/prometheus") return &call.config().http.metrics_tls;
  return listener.protocol == "https" ? &call.config().http.tls : nullptr;
}

Json tls_listener_json(Call& call, const ListenerFact& listener, const runtime::TlsConfig& tls) {
  return {{"node", call.config().node_name}, {"protocol", listener.protocol},
          {"interface", listener.address},   {"port", listener.port},
          {"certfile", tls.cert_file},       {"cacertfile", tls.ca_file}};
}

Response certificate_expiration(Call& call) {
  const std::string& text = call.part(0);
  std::int64_t within = 0;
  const char* const end = text.data() + text.size();
  const auto [at, error] = std::from_chars(text.data(), end, within);
  if (error != std::errc() || at != end || text.empty() || within > kLongestWithin ||
      within < -kLongestWithin) {
    return bad_request("Invalid expiration value.");
  }
  const std::int64_t unit = twelfths_of_days(call.part(1));
  if (unit == 0) {
    return bad_request("Time unit not recognised. Supported units: days, weeks, months, years.");
  }
  Json expired = Json::array();
  const auto now = static_cast<std::int64_t>(machine_facts(call.config().data_dir).now_ms / 1000);
  for (const ListenerFact& listener : all_listeners(call)) {
    const runtime::TlsConfig* const tls = tls_of(call, listener);
    if (tls == nullptr) continue;
    const auto found = troubles(*tls, now + within * unit * kDay / 12, now);
    if (found.first.empty() && found.second.empty()) continue;
    Json row = tls_listener_json(call, listener, *tls);
    row["certfile_expires_on"] = found.first;
    row["cacertfile_expires_on"] = found.second;
    expired.push_back(std::move(row));
  }
  if (expired.empty()) return json_response({{"status", "ok"}});
  return json_response(
      {{"status", "failed"}, {"reason", "Certificates expiring"}, {"expired", expired}}, 503);
}

Response list_certificates(Call& call) {
  Json rows = Json::array();
  for (const ListenerFact& listener : all_listeners(call)) {
    const runtime::TlsConfig* const tls = tls_of(call, listener);
    if (tls == nullptr) continue;
    const runtime::TlsInUse in_use = in_use_for(*tls);
    Json row = tls_listener_json(call, listener, *tls);
    row["certificate"] = in_use.description;
    if (!in_use.refusal.empty()) row["refused"] = in_use.refusal;
    rows.push_back(std::move(row));
  }
  return json_response(rows);
}

}  // namespace

void add_certificate_routes(Router& router) {
  router.add({"GET", "/api/health/checks/certificate-expiration/{count}/{unit}",
              Access::kManagement, certificate_expiration,
              rabbit_route("Fails if a certificate is not yet valid or expires within that time",
                           "The unit is `days`, `weeks`, `months` or `years`. Covers TLS listeners "
                           "and the links between nodes, on disk and in use.")});
  router.add(
      {"GET", "/api/app/certificates", Access::kAdministrator, list_certificates,
       own_route("Lists the certificates in use, with `refused` while newer files are unusable")});
}

}  // namespace ringtail::broker::http
