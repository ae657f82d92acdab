#include "broker/auth_backends/ldap_groups.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "broker/auth_backends/ldap_text.h"
#include "broker/auth_backends/words.h"

namespace ringtail::broker {

namespace {

// Well below the 256 KiB that OpenLDAP takes from an anonymous client.
constexpr std::size_t kGroupFilterBytes = std::size_t{64} * 1024;
constexpr std::size_t kGroupFilterMembers = 200;

// Servers and operators differ in case, and in the spaces after commas.
std::string comparable_dn(std::string_view dn) {
  std::string plain = lower_case(dn);
  for (std::size_t at = 1; (at = plain.find(", ", at)) != std::string::npos;) {
    plain[at - 1] == '\\' ? void(++at) : void(plain.erase(at + 1, 1));
  }
  return plain;
}

}  // namespace

NestedGroups::NestedGroups(LdapSearch where, std::string attribute, const std::string& user_dn)
    : search_(std::move(where)),
      attribute_(std::move(attribute)),
      unsearched_{user_dn},
      members_per_search_(kGroupFilterMembers) {}

runtime::Result<bool> NestedGroups::contains(LdapDirectory& directory, const std::string& group) {
  const std::string wanted = comparable_dn(group);
  while (!groups_.contains(wanted)) {
    if (unsearched_.empty()) {
      RT_TRY(incomplete_);
      return false;
    }
    RT_TRY(search_next(directory));
  }
  return true;
}

runtime::Status NestedGroups::search_next(LdapDirectory& directory) {
  const std::size_t most = std::min(members_per_search_, unsearched_.size());
  std::string terms;
  std::size_t count = 0;
  while (count < most && terms.size() < kGroupFilterBytes) {
    terms += equality_filter(attribute_, unsearched_[count++]);
  }
  search_.filter = count == 1 ? terms : "(|" + terms + ")";
  auto found = directory.search(search_);
  if (!found.ok() && !is_undecided(found.status())) return found.status();
  if (found.status().code() == runtime::Code::kNoSpace && count > 1) {
    members_per_search_ = count / 2;
    return {};
  }
  unsearched_.erase(unsearched_.begin(), unsearched_.begin() + static_cast<std::ptrdiff_t>(count));
  if (!found.ok()) {
    incomplete_ = found.status();
    return {};
  }
  members_per_search_ = std::min(2 * members_per_search_, kGroupFilterMembers);
  for (LdapEntry& entry : found.value()) add(std::move(entry.dn));
  return {};
}

void NestedGroups::add(std::string dn) {
  std::string comparable = comparable_dn(dn);
  if (groups_.contains(comparable)) return;
  if (groups_.size() == kGroupsMax || bytes_ + dn.size() > kBytesMax) {
    incomplete_ = {runtime::Code::kNoSpace,
                   fmt::format("the user is in more than {} groups, or their DNs exceed {} bytes",
                               kGroupsMax, kBytesMax)};
    return;
  }
  bytes_ += dn.size();
  groups_.insert(std::move(comparable));
  unsearched_.push_back(std::move(dn));
}

}  // namespace ringtail::broker
