// The events of amq.rabbitmq.event that changes of the metadata stand for.
#pragma once

#include <string_view>
#include <vector>

#include "broker/codec/amqp091/field_table.h"
#include "cluster/metadata/commands.h"

namespace ringtail::broker {

struct BrokerEvent {
  std::string_view key;  // a literal
  amqp::FieldTable headers;
};

// None if the command changed nothing. No event holds a password, a hash or a parameter's value.
// The deletion of a queue is reported by its node instead, because most have no command of a user.
std::vector<BrokerEvent> events_of(const cluster::metadata::Command& command,
                                   cluster::metadata::Outcome outcome);

}  // namespace ringtail::broker
