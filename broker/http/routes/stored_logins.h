// Who may store a URI in a runtime parameter, and who may read its credentials back.
#pragma once

#include <string>

#include "broker/bridge/amqp_uri.h"
#include "broker/http/call.h"

namespace ringtail::broker::http {

// Why the caller may not store this URI; empty if it may. On a shard's thread.
std::string uri_fault(const Call& call, const cluster::metadata::View& view, const AmqpUri& uri);

// Removes from the URIs in `value`, the parsed value of `parameter`, the credentials that the
// caller could not have stored. On a shard's thread.
void hide_stored_logins(const Call& call, const cluster::metadata::View& view,
                        const cluster::metadata::ParameterRecord& parameter, Json& value);

}  // namespace ringtail::broker::http
