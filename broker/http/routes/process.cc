// What the process was started with and what it sees of its machine: ours, for the commands of
// rabbitmq-diagnostics. They answer while the app is stopped too. No secret is in an answer.
#include "broker/runtime/os/process.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>

#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/runtime/os/resolver.h"
#include "broker/runtime/tls/tls_context.h"

namespace ringtail::broker::http {

namespace {

// A configuration may take a password from a variable of any name, so the harmless ones are listed.
bool is_harmless_variable(std::string_view name) {
  constexpr std::array kEnds = {"_FILE", "_FILES", "_DIR",       "_BASE",     "_LOGS",
                                "_PORT", "_VHOST", "IP_ADDRESS", "_NODENAME", "_LONGNAME"};
  return std::any_of(kEnds.begin(), kEnds.end(),
                     [name](const char* end) { return name.ends_with(end); });
}

Json variables_json() {
  std::map<std::string, std::string> variables;
  for (char** each = environ; *each != nullptr; ++each) {
    const std::string_view text = *each;
    if (!text.starts_with("RABBITMQ_") && !text.starts_with("RINGTAIL_")) continue;
    const std::size_t equals = text.find('=');
    const std::string name(text.substr(0, equals));
    variables[name] = is_harmless_variable(name) ? text.substr(equals + 1) : "********";
  }
  return variables;
}

Response get_process(Call& call) {
  return json_response({{"pid", runtime::own_process()},
                        {"mark", runtime::process_mark(runtime::own_process())},
                        {"arguments", runtime::own_arguments()},
                        {"variables", variables_json()},
                        {"cookie_hash", call.facts().cookie_hash}});
}

Response get_resolver(Call&) {
  const runtime::ResolverSettings settings = runtime::resolver_settings();
  return json_response({{"lookup", settings.lookup},
                        {"name_servers", settings.name_servers},
                        {"search", settings.search}});
}

Response get_addresses(Call& call) {
  if (call.part(1).find('\0') != std::string::npos)
    return bad_request("a host name must not contain a zero byte");
  const std::string& family = call.part(0);
  if (family != "ipv4" && family != "ipv6") return bad_request("the family is ipv4 or ipv6");
  const auto found = runtime::addresses_of_host(call.part(1), family == "ipv6");
  if (!found.ok()) return json_response({{"reason", found.status().text()}});
  return json_response({{"addresses", found.value()}});
}

Response get_cipher_suites(Call& call) {
  const auto suites =
      runtime::cipher_suites(call.request().flag("all") ? runtime::TlsConfig() : call.config().tls);
  return suites.ok() ? json_response(suites.value()) : bad_request(suites.status().text());
}

std::int64_t steady_us() {
  return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::microseconds(1);
}

// Past the Call, for which a shard that keeps silent would be the end of the request.
Response get_shards(Call& call) {
  const auto us_of = [](const timeval& time) { return time.tv_sec * 1'000'000 + time.tv_usec; };
  Json shards = Json::array();
  for (std::uint16_t id = 0; id < call.gateway().shards(); ++id) {
    rusage used{};
    const std::int64_t asked_us = steady_us();
    const runtime::Status status = call.gateway().on_shard(
        runtime::ShardId{id}, [&used](BrokerShard&) { ::getrusage(RUSAGE_THREAD, &used); });
    const std::int64_t now_us = steady_us();
    shards.push_back({{"shard", id},
                      {"answered", status.ok()},
                      {"waited_us", now_us - asked_us},
                      {"clock_us", now_us},
                      {"user_us", us_of(used.ru_utime)},
                      {"system_us", us_of(used.ru_stime)}});
  }
  return json_response(shards);
}

}  // namespace

void add_process_routes(Router& router) {
  constexpr Access kAdmin = Access::kAdministrator;
  router.add({"GET", "/api/app/process", kAdmin, get_process,
              own_route("Shows the pid, the arguments and the environment, without secrets")});
  router.add({"GET", "/api/app/resolver", kAdmin, get_resolver,
              own_route("Shows the resolver's settings")});
  router.add(
      {"GET", "/api/app/resolver/{family}/{host}", kAdmin, get_addresses,
       own_route(
           "Resolves a host name",
           "The family is `ipv4` or `ipv6`. Returns `addresses`, or the `reason` for a failure.")});
  router.add({"GET", "/api/app/cipher-suites", kAdmin, get_cipher_suites,
              own_route("Lists the listeners' cipher suites",
                        "With the parameter `all=true`, lists the default ones.")});
  router.add({"GET", "/api/app/shards", kAdmin, get_shards,
              own_route("Shows each shard's liveness and CPU time")});
}

}  // namespace ringtail::broker::http
