#include "broker/runtime/config_key.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

namespace ringtail::runtime {

namespace {

struct KeySection {
  std::string_view title;
  std::span<const ConfigKey> (*keys)();
};

constexpr std::array kKeySections = {
    KeySection{"Listeners, limits and storage", node_keys},
    KeySection{"Logins", access_keys},
    KeySection{"Defaults and definitions", default_keys},
    KeySection{"Cluster", cluster_keys},
    KeySection{"Management and metrics", http_keys},
    KeySection{"TLS", tls_keys},
    KeySection{"Log", log_keys},
    KeySection{"Other RabbitMQ keys", ignored_keys},
};

constexpr std::string_view kTlsPlaceholder = "TLS.";

constexpr std::string_view kReferenceIntroduction = R"(# Configuration keys

`ringtail --list-config-keys` prints this page from the parser's table.
[CONFIGURATION](CONFIGURATION.md) describes the file format and the flags, which are keys too.

A key is *applied*, *ignored* with a warning in the log, or *refused*: the node does not start.
Keys that match no row are refused.
A misspelt key may match an ignored family, so read the warnings.
The first matching row counts. `*` stands for one part of a key and `**` for the rest.
`TLS` stands for `ssl_options`, `management.ssl`, `management.listener.ssl_opts`,
`prometheus.ssl` or `cluster_ssl_options`.
)";

// Removes the text up to the next separator. "\." is a dot within a part of a key.
std::string_view take_part(std::string_view& text, char separator) {
  std::size_t end = 0;
  while (end < text.size() && text[end] != separator) end += text[end] == '\\' ? 2U : 1U;
  const std::string_view part = text.substr(0, end);
  text.remove_prefix(std::min(end + 1, text.size()));
  return part;
}

// `open` receives what the first wildcard matched.
bool matches_pattern(std::string_view pattern, std::string_view key, std::string_view& open) {
  open = {};
  while (!pattern.empty() && !key.empty()) {
    const std::string_view wanted = take_part(pattern, '.');
    const std::string_view part = wanted == "**" ? std::exchange(key, {}) : take_part(key, '.');
    if (wanted.starts_with('*') ? part.empty() : wanted != part) return false;
    if (wanted.starts_with('*') && open.empty()) open = part;
  }
  return pattern.empty() && key.empty();
}

std::string unescaped_part(std::string_view part) {
  std::string text(part);
  for (std::size_t at = text.find("\\."); at != std::string::npos; at = text.find("\\.", at)) {
    text.erase(at, 1);
  }
  return text;
}

TlsConfig* tls_of_key(ConfigDraft& draft, std::string_view key) {
  Config& config = draft.config;
  for (TlsConfig* tls : {&config.tls, &config.http.tls, &draft.legacy_http_tls,
                         &config.http.metrics_tls, &config.cluster.tls}) {
    if (key.starts_with(tls->keys + '.')) return tls;
  }
  return nullptr;
}

bool matches_row(ConfigDraft& draft, const ConfigKey& row, std::string_view key) {
  for (std::string_view patterns = row.patterns; !patterns.empty();) {
    std::string_view pattern = take_part(patterns, ' ');
    std::string_view subject = key;
    if (pattern.starts_with(kTlsPlaceholder)) {
      if (draft.tls == nullptr) continue;
      pattern.remove_prefix(kTlsPlaceholder.size());
      subject.remove_prefix(draft.tls->keys.size() + 1);
    }
    std::string_view open;
    if (!matches_pattern(pattern, subject, open)) continue;
    draft.part = unescaped_part(open);
    return true;
  }
  return false;
}

std::string reference_row(const ConfigKey& row) {
  std::vector<std::string_view> names;
  for (std::string_view patterns = row.patterns; !patterns.empty();) {
    names.push_back(take_part(patterns, ' '));
  }
  constexpr std::array kEffects = {"applied", "ignored", "refused"};
  const std::string exception =
      row.harmless.empty() ? "" : fmt::format(" unless `{}`", row.harmless);
  return fmt::format("| `{}` | {}{} | {} |\n", fmt::join(names, "`, `"),
                     kEffects[static_cast<std::size_t>(row.effect)], exception, row.note);
}

}  // namespace

const ConfigKey* find_key(ConfigDraft& draft, std::string_view key) {
  if (key.ends_with('.')) return nullptr;
  draft.key = key;
  draft.tls = tls_of_key(draft, key);
  for (const KeySection& section : kKeySections) {
    for (const ConfigKey& row : section.keys()) {
      if (matches_row(draft, row, key)) return &row;
    }
  }
  return nullptr;
}

std::string key_reference() {
  std::string text(kReferenceIntroduction);
  for (const KeySection& section : kKeySections) {
    text += fmt::format("\n## {}\n\n| key | effect | meaning or reason |\n|---|---|---|\n",
                        section.title);
    for (const ConfigKey& row : section.keys()) text += reference_row(row);
  }
  return text;
}

}  // namespace ringtail::runtime
