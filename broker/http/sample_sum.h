// Adds up the samples of the nodes' overviews.
#pragma once

#include <span>

#include "broker/message/json_table.h"

namespace ringtail::broker::http {

// Replaces `samples`, `avg` and `avg_rate` of each NAME_details in `section` with the cluster's.
// `parts` are that section as each node reported it, this node included.
//
// A node's sample says in `nodes` how many nodes were running at its time (absent: one). A time
// for which fewer nodes have a sample is omitted: a node that has stopped since then took its
// samples with it, and the sum of the rest would be too low.
void put_summed_samples(Json& section, std::span<const Json> parts);

}  // namespace ringtail::broker::http
