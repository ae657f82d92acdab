// The checks that the routes for queues share.
#pragma once

#include <initializer_list>
#include <optional>
#include <string_view>

#include "broker/codec/amqp091/errors.h"
#include "broker/http/body.h"
#include "broker/http/call.h"

namespace ringtail::broker::http {

// Finds the queue that the route's first two parts name. Returns a refusal unless the user has the
// permission, the queue is neither exclusive nor internal, and the flag `relocation` is enabled.
std::optional<Response> open_queue(Call& call, amqp::Permission permission, Call::QueuePtr& queue);

// The node that the body's `node` names for a new queue; no id: the one that is asked.
runtime::NodeId read_home_node(Call& call, Body& body);

// As amqp_failure(), but a 401 names the resource.
Response access_failure(const amqp::AmqpError& error);

// Fails the body if it has any other key, so that a misspelt one is not ignored.
void allow_only(Body& body, std::initializer_list<std::string_view> keys);

}  // namespace ringtail::broker::http
