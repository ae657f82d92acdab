#include "broker/auth_backends/key_set.h"

#include <fmt/format.h>

#include <utility>

#include "broker/auth_backends/web_service.h"
#include "broker/runtime/text_file.h"

namespace ringtail::broker {

namespace {

constexpr std::chrono::seconds kKeyFetchPause{1};
constexpr std::chrono::minutes kKeysFreshFor{5};
constexpr std::uint64_t kIssuerDocumentMax = 1024 * 1024;

}  // namespace

runtime::Status KeySet::read_files() {
  for (const auto& [id, path] : config_.signing_keys) {
    const std::string setting = "auth_oauth2.signing_keys." + id;
    const auto text = runtime::read_text_file(path, "key file", 1);
    RT_TRY(text.status().within(setting));
    auto key = key_of_text(text.value());
    RT_TRY(key.status().within(fmt::format("{}: '{}'", setting, path)));
    from_files_.emplace(id, std::move(key).value());
  }
  return {};
}

runtime::Result<SigningKey> KeySet::find(const std::string& id, Deadline deadline) {
  if (const auto found = from_files_.find(id); found != from_files_.end()) return found->second;
  std::unique_lock lock(mutex_);
  const Deadline now = BackendClock::now();
  const bool known = published_.contains(id);
  const bool has_issuer = !config_.issuer.empty() || !config_.jwks_uri.empty();
  if (has_issuer && !fetching_ && now >= next_fetch_ && (!known || now >= stale_at_)) {
    // With a known key there must be time left to use it.
    refresh(lock, known ? now + (deadline - now) / 2 : deadline);
  } else if (fetching_ && !known && last_fetch_.ok()) {
    // After a failure nobody waits, so that the threads stay free for tokens with known keys.
    fetched_.wait_until(lock, deadline, [this] { return !fetching_; });
  }
  if (const auto found = published_.find(id); found != published_.end()) return found->second;
  RT_TRY(last_fetch_);
  if (fetching_)
    return runtime::Status(runtime::Code::kTimeout, "the issuer has not sent its keys yet");
  return runtime::Status(runtime::Code::kNotFound,
                         fmt::format("there is no usable signing key '{}'", id.substr(0, 100)));
}

void KeySet::refresh(std::unique_lock<std::mutex>& lock, Deadline deadline) {
  fetching_ = true;
  lock.unlock();
  auto keys = fetch(deadline);
  lock.lock();
  fetching_ = false;
  const Deadline now = BackendClock::now();
  next_fetch_ = now + kKeyFetchPause;
  last_fetch_ = keys.status().within("fetching the signing keys");
  if (keys.ok()) {
    published_ = std::move(keys).value();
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
  const auto body = WebService(*parsed, {config_.tls, time_until(deadline), kIssuerDocumentMax})
                        .call(false, fields, deadline);
  RT_TRY(body.status());
  auto json = parse_client_json(body.value());
  if (json.ok()) return json;
  return runtime::Status(runtime::Code::kInvalid, parsed->origin() + " did not send JSON");
}

runtime::Result<KeySet::Keys> KeySet::fetch(Deadline deadline) const {
  std::string url = config_.jwks_uri;
  if (url.empty()) {
    const auto document = get_json(config_.discovery_url(), true, deadline);
    RT_TRY(document.status());
    url = text_member(document.value(), "jwks_uri");
  }
  const auto document = get_json(url, false, deadline);
  RT_TRY(document.status());
  const auto listed = document.value().find("keys");
  if (listed == document.value().end() || !listed->is_array()) {
    return runtime::Status(runtime::Code::kInvalid, "the key set has no list 'keys'");
  }
  Keys keys;
  for (const Json& jwk : *listed) {
    auto key = key_of_jwk(jwk);
    // A published secret is none.
    if (key.ok() && !key.value().algorithms.starts_with("HS"))
      keys.emplace(text_member(jwk, "kid"), std::move(key).value());
  }
  return keys;
}

}  // namespace ringtail::broker
