#include "broker/auth_backends/answer_cache.h"

#include <fmt/format.h>

#include <iterator>
#include <string_view>
#include <utility>

namespace ringtail::broker {

AnswerCache::AnswerCache(const runtime::AuthConfig& config)
    : ttl_(config.cache_ttl_ms), keeps_refusals_(config.cache_refusals) {}

std::string AnswerCache::key_of(const BackendRequest& request) const {
  std::string text(name_of(request.source.kind));
  const auto add = [&text](std::string_view field) {
    text += fmt::format(" {}:{}", field.size(), field);
  };
  if (const auto& question = request.question) {
    const Principal& user = request.principal;
    add(question->resource_word());
    add(question->permission_word());
    for (const auto* field : {&question->vhost, &question->name, &question->routing_key, &user.name,
                              &user.dn, &user.client_id, &user.password}) {
      add(*field);
    }
    // Only the HTTP back end is told the address, and only for virtual hosts.
    const bool by_address = request.source.kind == runtime::AuthBackendKind::kHttp &&
                            question->about == AccessQuestion::About::kVhost;
    add(by_address ? user.address : "");
    for (const std::string& tag : user.tags) add(tag);
  } else {
    add("login");
    add(request.login.user);
    add(request.login.client_id);
    add(request.login.vhost);
    if (request.login.password) add(*request.login.password);
  }
  return digest_.of(text);
}

// Tokens are never cached, so an answer has no scopes.
std::size_t AnswerCache::bytes_of(const Entry& entry) {
  constexpr std::size_t kNodeBytes = 128;  // in the list and the map, and the allocator's rounding
  const Principal& user = entry.reply.principal;
  std::size_t bytes = sizeof(Entry) + kNodeBytes + 2 * entry.key.capacity();
  for (const std::string* text : {&entry.reply.verdict.reason, &user.name, &user.address,
                                  &user.client_id, &user.dn, &user.bind_name, &user.password}) {
    bytes += text->capacity();
  }
  for (const std::string& tag : user.tags) bytes += sizeof(std::string) + tag.capacity();
  return bytes;
}

void AnswerCache::drop_oldest() {
  bytes_ -= entries_.front().bytes;
  by_key_.erase(entries_.front().key);
  entries_.pop_front();
}

std::optional<BackendReply> AnswerCache::find(const std::string& key, Deadline now) {
  const std::lock_guard lock(mutex_);
  while (!entries_.empty() && entries_.front().expires <= now) drop_oldest();
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return std::nullopt;
  return found->second->reply;
}

void AnswerCache::keep(const std::string& key, const BackendReply& reply, Deadline now) {
  if (reply.verdict.failed() || (!reply.verdict.allowed() && !keeps_refusals_)) return;
  Entry entry{key, reply, now + ttl_};
  entry.reply.verdict.reason += " (cached)";
  entry.bytes = bytes_of(entry);
  const std::lock_guard lock(mutex_);
  if (entry.bytes > kBytesMax || by_key_.contains(key)) return;
  while (bytes_ + entry.bytes > kBytesMax) drop_oldest();
  bytes_ += entry.bytes;
  entries_.push_back(std::move(entry));
  by_key_.emplace(key, std::prev(entries_.end()));
}

}  // namespace ringtail::broker
