#include "tools/ctl/migrate/sections.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include "tools/ctl/migrate/management.h"
#include "tools/ctl/table.h"

namespace ringtail::ctl::migrate {

namespace {

// The same for tables that differ only in the order of their members.
std::string canonical_text(const Json& value) {
  if (value.empty()) return {};
  if (!value.is_object()) return json_line(value);
  std::vector<std::string> members;
  for (const auto& member : value.items()) {
    members.push_back(json_line(member.key()) + ":" + canonical_text(member.value()));
  }
  std::sort(members.begin(), members.end());
  return fmt::format("{{{}}}", fmt::join(members, ","));
}

// Some versions spell out that a queue is classic, and others omit it.
Json compared_value(const Json& object, const char* member) {
  const std::string_view key = member;
  if (key == "protected_from_deletion") return field(field(object, "metadata"), member) == true;
  Json value = field(object, member);
  const auto is_default = [](const Json& type) { return type == "classic" || type == "undefined"; };
  if (key == "default_queue_type" && is_default(value)) return {};
  if (key == "arguments" && is_default(field(value, "x-queue-type"))) value.erase("x-queue-type");
  return value;
}

}  // namespace

std::string identity_of(const Section& section, const Json& object) {
  std::string identity = section.key;
  for (const char* key : section.identity) {
    if (key != nullptr) identity += "\n" + canonical_text(field(object, key));
  }
  return identity;
}

std::string subject_of(const Section& section, const Json& object) {
  const auto shown = [&](const char* key) { return cell_text(field(object, key)); };
  const std::string place = object.contains("vhost") ? " in vhost '" + shown("vhost") + "'" : "";
  if (&section == &kBindings) {
    return fmt::format("binding from '{}' to {} '{}' with key '{}'{}", shown("source"),
                       shown("destination_type"), shown("destination"), shown("routing_key"),
                       place);
  }
  return fmt::format("{} '{}'{}", &section == &kParameters ? shown("component") : section.noun,
                     shown(object.contains("user") ? "user" : "name"), place);
}

std::string difference_of(const Section& section, const Json& source, const Json& destination) {
  std::vector<std::string> differences;
  for (const char* member : section.compared) {
    if (member == nullptr) break;
    const std::string_view key = member;
    const Json wanted = compared_value(source, member);
    const Json found = compared_value(destination, member);
    if (equivalent(wanted, found)) continue;
    if (key == "password_hash") {
      differences.emplace_back("the password may differ");
    } else if (key == "value") {
      differences.emplace_back("the value differs");
    } else {
      differences.push_back(fmt::format("{} {} at the source, {} at the destination", key,
                                        json_line(wanted), json_line(found)));
    }
  }
  return fmt::format("{}", fmt::join(differences, "; "));
}

}  // namespace ringtail::ctl::migrate
