#include "broker/auth/token_scopes.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "broker/auth/principal.h"
#include "broker/runtime/text/percent.h"

namespace ringtail::broker {

std::optional<ScopePattern> ScopePattern::parse(std::string_view text, const Claims& claims) {
  ScopePattern pattern;
  pattern.literals_.emplace_back(1);
  while (true) {
    std::string encoded(text.substr(0, text.find_first_of("*{")));
    text.remove_prefix(encoded.size());
    std::replace(encoded.begin(), encoded.end(), '+', ' ');
    const auto plain = runtime::percent_decode(encoded);
    if (!plain) return std::nullopt;
    Literal& literal = pattern.literals_.back();
    literal.back() += *plain;
    if (text.empty()) return pattern;
    if (text.front() == '*') {
      pattern.literals_.emplace_back(1);
      text.remove_prefix(1);
      continue;
    }
    const std::size_t end = text.find('}');
    if (end == std::string_view::npos) return std::nullopt;
    const std::string name(text.substr(1, end - 1));
    text.remove_prefix(end + 1);
    if (name == "vhost") {
      literal.emplace_back();
    } else if (const auto value = claims(name)) {
      literal.back() += *value;
    } else {
      return std::nullopt;
    }
  }
}

bool ScopePattern::matches(std::string_view subject, std::string_view vhost) const {
  std::string joined;
  for (std::size_t at = 0; at < literals_.size(); ++at) {
    const Literal& pieces = literals_[at];
    if (pieces.size() > 1) joined = fmt::to_string(fmt::join(pieces, vhost));
    const std::string& literal = pieces.size() > 1 ? joined : pieces.front();
    if (at + 1 == literals_.size())
      return at == 0 ? subject == literal : subject.ends_with(literal);
    const std::size_t found = subject.find(literal);
    if (found == std::string_view::npos || (at == 0 && found != 0)) return false;
    subject.remove_prefix(found + literal.size());
  }
  return false;
}

bool ScopePattern::matches_everything() const {
  return literals_.size() > 1 &&
         std::all_of(literals_.begin(), literals_.end(),
                     [](const Literal& one) { return one.size() == 1 && one.front().empty(); });
}

void TokenScopes::add(std::string_view scope, const ScopePattern::Claims& claims) {
  Scope added;
  added.text = scope;
  if (scope.starts_with("configure:")) {
    added.permission = amqp::Permission::kConfigure;
  } else if (scope.starts_with("write:")) {
    added.permission = amqp::Permission::kWrite;
  } else if (!scope.starts_with("read:")) {
    return;
  }
  // Each round begins at a separator.
  for (scope.remove_prefix(scope.find(':')); !scope.empty();) {
    const std::size_t end = std::min(scope.find('/', 1), scope.size());
    auto part = ScopePattern::parse(scope.substr(1, end - 1), claims);
    if (!part || added.parts.size() == 3) return;
    added.parts.push_back(std::move(*part));
    scope.remove_prefix(end);
  }
  if (added.parts.size() >= 2) scopes_.push_back(std::move(added));
}

// Apart from the routing key.
bool TokenScopes::Scope::covers(const AccessQuestion& question) const {
  if (!parts[0].matches(question.vhost, question.vhost)) return false;
  if (question.about == AccessQuestion::About::kVhost) return true;
  if (question.about == AccessQuestion::About::kTopic && parts.size() < 3) return false;
  return permission == question.permission && parts[1].matches(question.name, question.vhost);
}

const std::string* TokenScopes::allowing(const AccessQuestion& question) const {
  for (const Scope& scope : scopes_) {
    if (scope.covers(question) && (question.about != AccessQuestion::About::kTopic ||
                                   scope.parts[2].matches(question.routing_key, question.vhost))) {
      return &scope.text;
    }
  }
  return nullptr;
}

std::string TokenScopes::refusal(const AccessQuestion& question) const {
  constexpr std::size_t kShown = 10;
  if (scopes_.empty())
    return fmt::format("the token has no scope of the form {}PERMISSION:VHOST/NAME", prefix_);
  std::string text =
      question.about == AccessQuestion::About::kTopic
          ? "no scope allows it (a topic needs PERMISSION:VHOST/NAME/KEY); the valid ones are"
          : "no scope allows it; the valid ones are";
  for (std::size_t at = 0; at < std::min(scopes_.size(), kShown); ++at)
    text += ' ' + scopes_[at].text;
  return scopes_.size() > kShown ? text + " ..." : text;
}

bool TokenScopes::allows_any_key(const AccessQuestion& question) const {
  return std::any_of(scopes_.begin(), scopes_.end(), [&question](const Scope& scope) {
    return scope.parts.size() == 3 && scope.covers(question) && scope.parts[2].matches_everything();
  });
}

}  // namespace ringtail::broker
