// What queries need of an LDAP server.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/runtime/status.h"

namespace ringtail::broker {

struct LdapSearch {
  enum class Scope : std::uint8_t { kBase, kOneLevel, kSubtree };

  std::string base = {};
  Scope scope = Scope::kBase;
  std::string filter = "(objectClass=*)";
  std::string attribute = {};  // whose values are wanted; empty: none
};

struct LdapEntry {
  std::string dn;
  std::vector<std::string> values = {};
};

// The directory works, but has no answer to this one search.
inline bool is_undecided(const runtime::Status& status) {
  return status.code() == runtime::Code::kNotFound ||
         status.code() == runtime::Code::kUnsupported || status.code() == runtime::Code::kNoSpace;
}

class LdapDirectory {
 public:
  // kNotFound: the base does not exist, is no DN or is hidden.
  // kUnsupported: the server refers to another one, or does not allow this search.
  // kNoSpace: the search exceeds a limit of the server.
  virtual runtime::Result<std::vector<LdapEntry>> search(const LdapSearch& wanted) = 0;

 protected:
  ~LdapDirectory() = default;
};

}  // namespace ringtail::broker
