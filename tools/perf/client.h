// The AMQP client, set up for a target of the command line.
#pragma once

#include <cstdint>
#include <utility>

#include "broker/amqp_client/client.h"
#include "tools/perf/options.h"

namespace ringtail::perf {

using amqp::ClientUser;
using amqp::kChannel;

class Client final : public amqp::Client {
 public:
  Client(runtime::Env& env, const Target& target, std::uint16_t heartbeat_s)
      : amqp::Client(env, {.connect =
                               [&env, target](amqp::ClientOptions::Connected done) {
                                 // No time limit: a broker under load may keep many waiting.
                                 env.net().connect(target.host, target.port, std::move(done), 0);
                               },
                           .name = target.name(),
                           .product = "ringtail-perf",
                           .user = target.user,
                           .password = target.password,
                           .vhost = target.vhost,
                           .heartbeat_s = heartbeat_s}) {}
};

}  // namespace ringtail::perf
