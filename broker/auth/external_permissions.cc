#include "broker/auth/external_permissions.h"

#include <algorithm>

namespace ringtail::broker {

bool ExternalPermissions::allows(const AccessQuestion& question) {
  if (has_token()) return !expired_ && principal_.scopes.allowing(question) != nullptr;
  if (question.about == AccessQuestion::About::kTopic && principal_.any_routing_key) return true;
  const auto found = answers_.find(question);
  if (found == answers_.end()) {
    unanswered_ = question;
    return false;
  }
  found->second.used = true;
  found->second.last_use = ++uses_;
  return found->second.allowed;
}

bool ExternalPermissions::allows_any_key(const AccessQuestion& question) const {
  return has_token() ? !expired_ && principal_.scopes.allows_any_key(question)
                     : principal_.any_routing_key;
}

// Evicting the least recently used entry leaves the answers that one operation needs together.
void ExternalPermissions::record(const AccessQuestion& question, bool allowed) {
  answers_.insert_or_assign(question, Answer{allowed, false, ++uses_});
  if (answers_.size() <= kAnswersMax) return;
  answers_.erase(std::ranges::min_element(answers_, {},
                                          [](const auto& entry) { return entry.second.last_use; }));
}

std::vector<AccessQuestion> ExternalPermissions::keep_used() {
  std::erase_if(answers_, [](const auto& entry) { return !entry.second.used; });
  std::vector<AccessQuestion> kept;
  kept.reserve(answers_.size());
  for (auto& [question, answer] : answers_) {
    answer.used = false;
    kept.push_back(question);
  }
  return kept;
}

}  // namespace ringtail::broker
