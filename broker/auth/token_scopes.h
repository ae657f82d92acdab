// The permissions in an OAuth 2 token: scopes of the form PERMISSION:VHOST/NAME[/ROUTING_KEY].
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/codec/amqp091/errors.h"

namespace ringtail::broker {

struct AccessQuestion;

// A percent-encoded pattern in which * matches any text, and {vhost} the virtual host.
class ScopePattern {
 public:
  // The text of a claim; none: the token has no such text.
  using Claims = std::function<std::optional<std::string>(const std::string&)>;

  // Replaces {claim} by its text, in which nothing is a wildcard. None: it is malformed.
  static std::optional<ScopePattern> parse(std::string_view text, const Claims& claims);
  bool matches(std::string_view subject, std::string_view vhost) const;
  bool matches_everything() const;

 private:
  // The text between two wildcards, cut where the vhost goes.
  using Literal = std::vector<std::string>;
  std::vector<Literal> literals_;
};

class TokenScopes {
 public:
  // The prefix that the token's scopes must have, for refusal().
  void set_prefix(std::string_view prefix) { prefix_ = prefix; }
  // `scope` has no prefix. It is ignored unless it is a well-formed permission.
  void add(std::string_view scope, const ScopePattern::Claims& claims);
  // The text of the first scope that allows it, or null.
  const std::string* allowing(const AccessQuestion& question) const;
  // Whether a scope allows a question about a topic, whatever its routing key.
  bool allows_any_key(const AccessQuestion& question) const;
  // For an operator: why allowing() finds no scope.
  std::string refusal(const AccessQuestion& question) const;

 private:
  struct Scope {
    bool covers(const AccessQuestion& question) const;

    std::string text;
    amqp::Permission permission = amqp::Permission::kRead;
    std::vector<ScopePattern> parts;  // vhost, name, and perhaps routing key
  };
  std::vector<Scope> scopes_;
  std::string prefix_;
};

}  // namespace ringtail::broker
