// The groups that one user is in, directly or through other groups. They are searched level by
// level, only as far as a question needs, and no group is searched twice.
#pragma once

#include <cstddef>
#include <deque>
#include <set>
#include <string>

#include "broker/auth_backends/ldap_directory.h"

namespace ringtail::broker {

class NestedGroups {
 public:
  static constexpr std::size_t kGroupsMax = 10'000;
  static constexpr std::size_t kBytesMax = std::size_t{4} * 1024 * 1024;  // of their DNs

  // `where` has the base and scope of the groups, whose `attribute` lists their members.
  NestedGroups(LdapSearch where, std::string attribute, const std::string& user_dn);

  // An error if the group was not found and some search has failed, or a limit was reached.
  runtime::Result<bool> contains(LdapDirectory& directory, const std::string& group);

 private:
  runtime::Status search_next(LdapDirectory& directory);
  void add(std::string dn);

  LdapSearch search_;
  const std::string attribute_;
  std::deque<std::string> unsearched_;  // members whose groups are not known yet
  std::set<std::string> groups_;
  std::size_t bytes_ = 0;
  std::size_t members_per_search_;
  runtime::Status incomplete_;
};

}  // namespace ringtail::broker
