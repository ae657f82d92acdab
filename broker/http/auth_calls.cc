#include "broker/http/auth_calls.h"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <span>

#include "broker/http/transport/limits.h"
#include "broker/message/json_table.h"
#include "broker/shard/broker_shard.h"

namespace ringtail::broker::http {

namespace {

std::atomic<std::size_t> auth_waiters = 0;

// A request about a thousand vhosts must not fill the queue that clients' logins share.
constexpr std::size_t kChecksAtATime = 16;

// A verdict for each question.
runtime::Result<std::vector<AuthVerdict>> check_together(Gateway& gateway,
                                                         const Principal& principal,
                                                         std::vector<AccessQuestion> questions) {
  struct Checks {
    Principal principal;
    std::vector<AccessQuestion> questions;
    std::vector<AuthVerdict> verdicts;
    std::size_t open;
  };
  const std::size_t count = questions.size();
  const auto checks = std::make_shared<Checks>(
      Checks{principal, std::move(questions), std::vector<AuthVerdict>(count), count});
  RT_TRY(gateway.on_shard_later(
      runtime::ShardId{0}, [checks](BrokerShard& shard, const std::function<void()>& done) {
        for (std::size_t at = 0; at < checks->questions.size(); ++at) {
          shard.authenticator().authorise(checks->principal, checks->questions[at],
                                          [checks, at, done](const AuthVerdict& verdict) {
                                            checks->verdicts[at] = verdict;
                                            if (--checks->open == 0) done();
                                          });
        }
      }));
  return checks->verdicts;
}

}  // namespace

AuthWaiter::AuthWaiter() : admitted_(auth_waiters++ < kAuthWaitersMax) {}

AuthWaiter::~AuthWaiter() { --auth_waiters; }

std::string ExternalCaller::encode() const {
  const Principal& user = permissions.principal();
  return json_text(Json{{"name", user.name},
                        {"tags", user.tags},
                        {"vhosts", vhosts},
                        {"authorised_externally", authorised_externally()}});
}

// A node that only answers for another does not care which back end that one has asked.
std::shared_ptr<ExternalCaller> ExternalCaller::decode(std::string_view text) {
  const auto parsed = parse_json(text);
  if (!parsed.ok()) return nullptr;
  try {
    const Json& json = parsed.value();
    Principal user{json.at("name").get<std::string>(),
                   json.at("tags").get<std::vector<std::string>>()};
    if (json.at("authorised_externally").get<bool>())
      user.authorised_by.kind = runtime::AuthBackendKind::kHttp;
    auto caller = std::make_shared<ExternalCaller>(std::move(user));
    for (const Json& vhost : json.at("vhosts")) caller->vhosts.insert(vhost.get<std::string>());
    return caller;
  } catch (const Json::exception&) {
    return nullptr;
  }
}

runtime::Result<LoginOutcome> run_login(Gateway& gateway, LoginRequest request) {
  const AuthWaiter waiter;
  request.may_wait = waiter.admitted();
  const auto result = std::make_shared<LoginOutcome>();
  RT_TRY(gateway.on_shard_later(
      runtime::ShardId{0}, [result, request = std::move(request)](
                               BrokerShard& shard, const std::function<void()>& done) {
        shard.authenticator().log_in(request, [result, done](LoginOutcome outcome) {
          *result = std::move(outcome);
          done();
        });
      }));
  return std::move(*result);
}

runtime::Result<std::vector<AuthVerdict>> run_checks(Gateway& gateway, const Principal& principal,
                                                     const std::vector<AccessQuestion>& questions) {
  if (questions.empty()) return std::vector<AuthVerdict>();
  const AuthWaiter waiter;
  if (!waiter.admitted()) {
    return runtime::Status(runtime::Code::kUnavailable,
                           "too many requests wait for the authorisation back end");
  }
  // Scopes and internal permissions are answered at once.
  const runtime::AuthBackendKind kind = principal.authorised_by.kind;
  if (kind == runtime::AuthBackendKind::kOAuth2 || kind == runtime::AuthBackendKind::kInternal) {
    return check_together(gateway, principal, questions);
  }
  std::vector<AuthVerdict> verdicts;
  while (verdicts.size() < questions.size()) {
    const auto rest = std::span(questions).subspan(verdicts.size());
    const auto next = rest.first(std::min(rest.size(), kChecksAtATime));
    const auto answered = check_together(gateway, principal, {next.begin(), next.end()});
    RT_TRY(answered.status());
    verdicts.insert(verdicts.end(), answered.value().begin(), answered.value().end());
    const auto failed = std::find_if(answered.value().begin(), answered.value().end(),
                                     [](const AuthVerdict& one) { return one.failed(); });
    if (failed != answered.value().end()) verdicts.resize(questions.size(), *failed);
  }
  return verdicts;
}

}  // namespace ringtail::broker::http
