#include "broker/auth_backends/backend_workers.h"

#include <array>
#include <atomic>
#include <exception>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "broker/auth_backends/answer_cache.h"
#include "broker/auth_backends/backend_statistics.h"
#include "broker/auth_backends/http_backend.h"
#include "broker/auth_backends/ldap_backend.h"
#include "broker/auth_backends/oauth2_backend.h"
#include "broker/runtime/os/text_file.h"
#include "broker/runtime/os/worker_threads.h"

namespace ringtail::broker {

namespace {

constexpr std::size_t kBackendThreads = 16;
// What may wait for one back end: about 8,000 requests with ordinary passwords.
constexpr std::size_t kBackendQueueBytes = 16 * 1024 * 1024;
constexpr std::size_t kBackendRequestBytes = 2048;

// They last as long as the process, so a restarted app uses them again.
runtime::WorkerThreads& backend_threads(runtime::AuthBackendKind kind,
                                        const runtime::AuthConfig& config) {
  static std::mutex mutex;
  static std::array<runtime::WorkerThreads*, kBackendKinds> pools{};
  const std::lock_guard lock(mutex);
  runtime::WorkerThreads*& pool = pools[static_cast<std::size_t>(kind)];
  if (pool == nullptr) {
    pool = new runtime::WorkerThreads(
        kind == runtime::AuthBackendKind::kLdap ? config.ldap.pool_size : kBackendThreads);
  }
  return *pool;
}

runtime::Status check_client_tls(const runtime::ClientTlsConfig& tls) {
  if (tls.cert_file.empty() != tls.key_file.empty()) {
    return {runtime::Code::kInvalid, "certfile and keyfile must be set together"};
  }
  for (const std::string* file : {&tls.ca_file, &tls.cert_file, &tls.key_file}) {
    if (!file->empty()) RT_TRY(runtime::read_whole_file(*file, "PEM file", 16).status());
  }
  return {};
}

runtime::Status check_tls_files(runtime::AuthBackendKind kind, const runtime::AuthConfig& config) {
  using Kind = runtime::AuthBackendKind;
  if (kind == Kind::kLdap) return check_client_tls(config.ldap.tls).within("auth_ldap.ssl_options");
  if (kind == Kind::kHttp) return check_client_tls(config.http.tls).within("auth_http.ssl_options");
  for (const auto& [name, provider] : config.oauth2.providers) {
    RT_TRY(check_client_tls(provider.tls).within(provider.key_prefix + ".https"));
  }
  return {};
}

}  // namespace

struct BackendWorkers::State {
  struct Lane {
    std::unique_ptr<AuthBackend> backend;
    std::atomic<std::size_t> waiting_bytes = 0;
  };

  State(runtime::AuthConfig settings, Deliver to)
      : config(std::move(settings)), deliver(std::move(to)) {}

  Lane& lane(runtime::AuthBackendKind kind) { return lanes[static_cast<std::size_t>(kind)]; }

  runtime::Status add(runtime::AuthBackendKind kind, runtime::Result<std::unique_ptr<AuthBackend>> (
                                                         *make)(const runtime::AuthConfig&)) {
    if (!config.uses(kind)) return {};
    RT_TRY(check_tls_files(kind, config));
    auto made = make(config);
    RT_TRY(made.status());
    lane(kind).backend = std::move(made).value();
    return {};
  }

  std::optional<BackendReply> cached(const BackendRequest& request, const std::string& key) {
    auto known = key.empty() ? std::nullopt : cache.find(key, BackendClock::now());
    if (known) statistics.count_cache_hit(request);
    return known;
  }

  // The cache is asked again, because an identical request may have been answered meanwhile.
  BackendReply answer(const BackendRequest& request, const std::string& key, Deadline deadline) {
    if (auto known = cached(request, key)) return *known;
    if (closed || BackendClock::now() >= deadline) {
      return {AuthVerdict::failure("timed out behind earlier requests")};
    }
    try {
      BackendReply reply = lane(request.source.kind).backend->answer(request, deadline);
      if (!key.empty()) cache.keep(key, reply, BackendClock::now());
      return reply;
    } catch (const std::exception&) {  // of a library; its text may quote a secret
      return {AuthVerdict::failure("its answer could not be processed")};
    }
  }

  void reply(runtime::ShardId shard, std::uint64_t ticket, const BackendRequest& request,
             BackendClock::time_point submitted, BackendReply answered) {
    const auto took =
        std::chrono::duration_cast<std::chrono::microseconds>(BackendClock::now() - submitted);
    // The shard has refused the client by then, whatever the answer is.
    const bool late = took > std::chrono::milliseconds(config.timeout_ms(request.source.kind));
    statistics.count_end(request, late ? AuthVerdict::Kind::kFailed : answered.verdict.kind,
                         static_cast<std::uint64_t>(took.count()));
    const std::lock_guard lock(mutex);
    if (!closed) deliver(shard, ticket, std::move(answered));
  }

  const runtime::AuthConfig config;
  const Deliver deliver;
  AnswerCache cache{config};
  BackendStatistics statistics;
  std::array<Lane, kBackendKinds> lanes;
  std::mutex mutex;  // held while delivering
  std::atomic<bool> closed = false;
};

BackendWorkers::BackendWorkers(std::shared_ptr<State> state) : state_(std::move(state)) {}

runtime::Result<std::unique_ptr<BackendWorkers>> BackendWorkers::create(
    const runtime::AuthConfig& config, Deliver deliver) {
  using Kind = runtime::AuthBackendKind;
  auto state = std::make_shared<State>(config, std::move(deliver));
  RT_TRY(state->add(Kind::kLdap, make_ldap_backend));
  RT_TRY(state->add(Kind::kOAuth2, make_oauth2_backend));
  RT_TRY(state->add(Kind::kHttp, make_http_backend));
  return std::unique_ptr<BackendWorkers>(new BackendWorkers(std::move(state)));
}

void BackendWorkers::close() {
  const std::lock_guard lock(state_->mutex);
  state_->closed = true;
}

const BackendStatistics& BackendWorkers::statistics() const { return state_->statistics; }

void BackendWorkers::submit(runtime::ShardId shard, std::uint64_t ticket, BackendRequest request) {
  const Deadline now = BackendClock::now();
  std::string key = request.source.cached ? state_->cache.key_of(request) : "";
  state_->statistics.count_start(request);
  if (auto known = state_->cached(request, key)) {
    return state_->reply(shard, ticket, request, now, std::move(*known));
  }
  const runtime::AuthBackendKind kind = request.source.kind;
  std::atomic<std::size_t>& waiting = state_->lane(kind).waiting_bytes;
  const std::size_t bytes = kBackendRequestBytes + request.principal.password.size() +
                            (request.login.password ? request.login.password->size() : 0);
  if (waiting + bytes > kBackendQueueBytes) {
    return state_->reply(shard, ticket, request, now,
                         {AuthVerdict::failure("too many requests wait for it")});
  }
  waiting += bytes;
  // Slightly before the shard gives up, so that the log gets the cause.
  const Deadline deadline =
      now + std::chrono::milliseconds(state_->config.timeout_ms(kind) * 19 / 20);
  backend_threads(kind, state_->config)
      .submit([state = state_, request = std::move(request), key = std::move(key), &waiting, shard,
               ticket, bytes, now, deadline] {
        state->reply(shard, ticket, request, now, state->answer(request, key, deadline));
        waiting -= bytes;
      });
}

}  // namespace ringtail::broker
