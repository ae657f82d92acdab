// The settings of a static shovel in advanced.config, in RabbitMQ's current and legacy forms.
#pragma once

#include "broker/runtime/config/erlang_term.h"
#include "broker/shovel/shovel_definition.h"

namespace ringtail::broker {

// An error begins with "line N" and never contains a password. Its code is kUnsupported for a
// setting or protocol that this version does not have.
runtime::Result<ShovelDefinition> parse_static_shovel(const runtime::ErlangTerm& terms);

}  // namespace ringtail::broker
