// The settings of a static shovel in advanced.config, in RabbitMQ's current and legacy forms.
#pragma once

#include <string_view>

#include "broker/shovel/shovel_definition.h"

namespace ringtail::broker {

// The text of an error never contains a password.
runtime::Result<ShovelDefinition> parse_static_shovel(std::string_view terms);

}  // namespace ringtail::broker
