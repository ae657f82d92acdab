// RabbitMQ's addresses of sources and targets, in versions 1 and 2.
#pragma once

#include <string>
#include <string_view>

#include "broker/protocol/amqp10/client.h"

namespace ringtail::broker {

inline constexpr std::string_view kManagementAddress = "/management";

struct Amqp10Terminus {
  Amqp10Refusal parse(std::string_view address, bool permit_v1);

  bool is_queue = false;
  bool is_v1 = false;
  bool declares = false;        // the queue, if it is missing
  bool key_in_subject = false;  // of each message
  std::string exchange;
  std::string key;  // or the name of the queue
};

// Whether the source or target has this address.
bool has_address(const amqp10::Value& terminus, std::string_view address);

}  // namespace ringtail::broker
