// Lists and figures of which each node has its own part.
#pragma once

#include "broker/http/call.h"
#include "broker/http/listing.h"

namespace ringtail::broker::http {

// The rows of this node, which are in the order of their names, and those that the others answer to
// the same request.
Response cluster_list_response(Call& call, const Listing& own);

// What another node says of the same request; 404: no other has it either.
Response answer_from_elsewhere(Call& call);

// `own`, an object of numbers and such objects, with those added that the other nodes answer to the
// same request.
Json cluster_sum(Call& call, Json own);

// Adds the numbers of `more`, member by member, to those of `total`.
void add_numbers(Json& total, const Json& more);

}  // namespace ringtail::broker::http
