#include "broker/auth_backends/key_set.h"

#include <fmt/format.h>

#include <utility>

#include "broker/auth_backends/web_service.h"
#include "broker/runtime/os/text_file.h"

namespace ringtail::broker {

namespace {

constexpr std::chrono::seconds kKeyFetchPause{1};
constexpr std::chrono::minutes kKeysFreshFor{5};
constexpr std::uint64_t kIssuerDocumentMax = 1024 * 1024;

}  // namespace

KeySet::KeySet(const runtime::TokenProvider& config) : config_(config) {
  configured_names_.add(config.issuer);
  for (const std::string& name : config.accepted_issuers) configured_names_.add(name);
}

runtime::Status KeySet::read_files() {
  for (const auto& [id, path] : config_.signing_keys) {
    const std::string setting = fmt::format("{}.signing_keys.{}", config_.key_prefix, id);
    const auto text = runtime::read_text_file(path, "key file", 1);
    RT_TRY(text.status().within(setting));
    auto key = key_of_text(text.value());
    RT_TRY(key.status().within(fmt::format("{}: '{}'", setting, path)));
    from_files_[id].push_back(std::move(key).value());
  }
  for (const auto& [id, text] : config_.inline_keys) {
    auto key = key_of_text(text);
    RT_TRY(key.status().within(fmt::format("{}.inline_signing_keys.{}", config_.key_prefix, id)));
    from_files_[id].push_back(std::move(key).value());
  }
  return {};
}

runtime::Result<std::vector<SigningKey>> KeySet::find(const std::string& id, Deadline deadline) {
  if (const auto found = from_files_.find(id); found != from_files_.end()) return found->second;
  std::unique_lock lock(mutex_);
  const runtime::Status updated = update(lock, published_.keys.contains(id), deadline);
  if (const auto found = published_.keys.find(id); found != published_.keys.end()) {
    return found->second;
  }
  RT_TRY(updated);
  const auto reason = published_.unusable.find(id);
  return runtime::Status(
      runtime::Code::kNotFound,
      fmt::format("there is no usable signing key '{}'{}", id.substr(0, 100),
                  reason == published_.unusable.end() ? "" : ": " + reason->second));
}

runtime::Status KeySet::check_issuer(const std::string& name, Deadline deadline) {
  if (!config_.checks_issuer() || configured_names_.contains(name)) return {};
  if (name.empty()) {
    return {
        runtime::Code::kNotFound,
        fmt::format("the token has no iss claim, which is needed unless {}.verify_issuer = false",
                    config_.key_prefix)};
  }
  if (config_.jwks_uri.empty()) {
    std::unique_lock lock(mutex_);
    const runtime::Status updated = update(lock, published_.names.contains(name), deadline);
    if (published_.names.contains(name)) return {};
    RT_TRY(updated);
  }
  return {runtime::Code::kNotFound,
          fmt::format("the token's issuer '{0}' is neither {1}.issuer nor in {1}.accepted_issuers",
                      name.substr(0, 200), config_.key_prefix)};
}

runtime::Status KeySet::update(std::unique_lock<std::mutex>& lock, bool known, Deadline deadline) {
  const Deadline now = BackendClock::now();
  const bool has_issuer = !config_.issuer.empty() || !config_.jwks_uri.empty();
  if (has_issuer && !fetching_ && now >= next_fetch_ && (!known || now >= stale_at_)) {
    // With a known key there must be time left to use it.
    refresh(lock, known ? now + (deadline - now) / 2 : deadline);
  } else if (fetching_ && !known && last_fetch_.ok()) {
    // After a failure nobody waits, so that the threads stay free for tokens with known keys.
    fetched_.wait_until(lock, deadline, [this] { return !fetching_; });
  }
  RT_TRY(last_fetch_);
  if (fetching_) return {runtime::Code::kTimeout, "the issuer has not sent its keys yet"};
  return {};
}

void KeySet::refresh(std::unique_lock<std::mutex>& lock, Deadline deadline) {
  fetching_ = true;
  lock.unlock();
  auto latest = fetch(deadline);
  lock.lock();
  fetching_ = false;
  const Deadline now = BackendClock::now();
  next_fetch_ = now + kKeyFetchPause;
  last_fetch_ = latest.status().within("fetching the signing keys");
  if (latest.ok()) {
    published_ = std::move(latest).value();
    stale_at_ = now + kKeysFreshFor;
  }
  fetched_.notify_all();
}

runtime::Result<Json> KeySet::get_json(const std::string& url, bool discovery,
                                       Deadline deadline) const {
  const auto parsed = runtime::parse_web_url(url);
  if (!parsed || !parsed->is_private()) {
    return runtime::Status(runtime::Code::kInvalid,
                           fmt::format("'{}' is not an https:// URL", url.substr(0, 200)));
  }
  FormFields fields;
  if (discovery)
    fields.assign(config_.discovery_parameters.begin(), config_.discovery_parameters.end());
  WebService service(*parsed, {.tls = config_.tls,
                               .connect_timeout = time_until(deadline),
                               .body_max = kIssuerDocumentMax,
                               .confidential = false});
  const auto body = service.call(false, fields, deadline);
  RT_TRY(body.status());
  auto json = parse_client_json(body.value());
  if (json.ok()) return json;
  return runtime::Status(runtime::Code::kInvalid, parsed->origin() + " did not send JSON");
}

runtime::Result<KeySet::Published> KeySet::fetch(Deadline deadline) const {
  Published result;
  std::string url = config_.jwks_uri;
  if (url.empty()) {
    const auto document = get_json(config_.discovery_url(config_.issuer), true, deadline);
    RT_TRY(document.status());
    url = text_member(document.value(), "jwks_uri");
    result.names.add(text_member(document.value(), "issuer"));
    result.names.add(text_member(document.value(), "access_token_issuer"));  // of AD FS
  }
  const auto document = get_json(url, false, deadline);
  RT_TRY(document.status());
  const auto listed = document.value().find("keys");
  if (listed == document.value().end() || !listed->is_array()) {
    return runtime::Status(runtime::Code::kInvalid, "the key set has no list 'keys'");
  }
  for (const Json& jwk : *listed) {
    const std::string id = text_member(jwk, "kid");
    auto key = key_of_jwk(jwk);
    if (!key.ok()) {
      result.unusable[id] = key.status().text();
    } else if (key.value().public_key == nullptr) {
      result.unusable[id] = "it is a secret, which must be in a file and not published";
    } else {
      result.keys[id].push_back(std::move(key).value());
    }
  }
  return result;
}

}  // namespace ringtail::broker
