// Adds up the samples of the nodes' overviews.
#pragma once

#include <span>

#include "broker/message/json_table.h"

namespace ringtail::broker::http {

// Replaces `samples`, `avg` and `avg_rate` of each NAME_details in `section` with the cluster's.
// `parts` are that section as each node reported it, this node included.
//
// A node's sample says in `nodes` how many nodes were running at its time (absent: one). A time
// for which fewer nodes have a sample is taken from `saved`, the same section with the totals that
// were saved at the time, or else omitted: the sum of the remaining nodes would be too low.
void put_summed_samples(Json& section, std::span<const Json> parts, const Json& saved = {});

}  // namespace ringtail::broker::http
