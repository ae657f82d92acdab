// Evaluates queries for one user, and records how the results came about.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/auth_backends/ldap_directory.h"
#include "broker/auth_backends/ldap_groups.h"
#include "broker/auth_backends/ldap_query.h"
#include "broker/auth_backends/ldap_text.h"

namespace ringtail::broker {

class LdapEvaluation {
 public:
  // `variables` has user_dn.
  LdapEvaluation(LdapDirectory& directory, LdapVariables variables, std::string group_base)
      : directory_(directory),
        variables_(std::move(variables)),
        group_base_(std::move(group_base)) {}

  // Fails if the directory fails, wherever it stands in the query.
  runtime::Result<bool> holds(const LdapQuery& query);
  // The tests that were made, and their results.
  const std::string& trace() const { return trace_; }

 private:
  // A missing variable and an undecided search are unknown. That gives no access, also below 'not'.
  enum class Truth : std::uint8_t { kFalse, kUnknown, kTrue };

  Truth evaluate(const LdapQuery& query);
  Truth combine(const LdapQuery& query);
  Truth choose(const LdapQuery& query);
  Truth test_entry(const LdapQuery& query);
  Truth in_nested_group(const LdapQuery& query, const std::string& group);
  Truth compare(const LdapQuery& query);
  std::optional<std::vector<std::string>> texts(const LdapQuery& query, FilledAs use);
  runtime::Result<std::vector<LdapEntry>> search(const LdapSearch& wanted);
  Truth note(std::string_view test, Truth result);
  Truth note_unknown(std::string_view test, const runtime::Status& why);

  LdapDirectory& directory_;
  const LdapVariables variables_;
  const std::string group_base_;
  std::map<std::pair<std::string, bool>, NestedGroups> groups_;  // by attribute and one_level
  runtime::Status failure_;
  std::string trace_;
};

}  // namespace ringtail::broker
