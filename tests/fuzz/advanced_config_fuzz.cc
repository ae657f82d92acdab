// Erlang terms, the entries of advanced.config, static shovels, and rabbitmq-env.conf.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/runtime/check.h"
#include "broker/runtime/config/advanced_entries.h"
#include "broker/runtime/config/config_variables.h"
#include "broker/shovel/static_shovel.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace runtime = ringtail::runtime;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  for (const std::string& name : runtime::assigned_variables(text)) {
    RT_CHECK(name.find('=') == std::string::npos, "a variable's value is part of its name");
  }
  if (const auto term = runtime::parse_erlang_file(text); term.ok()) {
    const std::string printed = runtime::print_erlang_term(term.value());
    const auto again = runtime::parse_erlang_term(printed);
    RT_CHECK(again.ok() && runtime::print_erlang_term(again.value()) == printed,
             "a printed term reads differently");
  }
  const auto entries = runtime::read_advanced_entries(text);
  RT_CHECK(entries.ok() || entries.status().text().starts_with("line "), "an error has no line");
  if (!entries.ok()) return 0;
  for (const runtime::AdvancedEntry& entry : entries.value()) {
    RT_CHECK(entry.effect == runtime::AdvancedEntry::Effect::kApplied
                 ? entry.shovel || !entry.lines.empty()
                 : !entry.reason.empty(),
             "an entry has neither an effect nor a reason");
    if (!entry.shovel) continue;
    const auto shovel = ringtail::broker::parse_static_shovel(entry.shovel->terms);
    RT_CHECK(!shovel.ok() || (shovel.value().source.queue && !shovel.value().source.uris.empty() &&
                              !shovel.value().destination.uris.empty()),
             "a static shovel lacks a queue or a URI");
  }
  return 0;
}
