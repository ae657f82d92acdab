// Explores every order of the events of view_model.h, and checks the guarantees of
// docs/concepts/replication.md in each state.
#pragma once

#include <cstddef>
#include <string>

#include "tests/unit/cluster/view_model.h"

namespace ringtail::cluster::metadata::view_search {

struct SearchResult {
  std::size_t states = 0;
  // The first violation, with the events that lead to it and each state on the way. Empty: none.
  std::string failure = {};
};

// Plays the events that `opening` names, separated by spaces. Then visits every state that is at
// most `depth` external events away.
SearchResult search(const World& first, const std::string& opening, unsigned depth);

}  // namespace ringtail::cluster::metadata::view_search
