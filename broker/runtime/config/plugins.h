// What is a plug-in of RabbitMQ and built in here, for tools that look for it by name.
#pragma once

#include <array>
#include <string_view>

namespace ringtail::runtime {

struct BuiltInPlugin {
  std::string_view name;
  bool implicit = false;  // nobody enables it by its name: others need it
};

inline constexpr std::array kBuiltInPlugins = {
    BuiltInPlugin{"rabbitmq_amqp1_0"},
    BuiltInPlugin{"rabbitmq_auth_backend_cache"},
    BuiltInPlugin{"rabbitmq_auth_backend_http"},
    BuiltInPlugin{"rabbitmq_auth_backend_ldap"},
    BuiltInPlugin{"rabbitmq_auth_backend_oauth2"},
    BuiltInPlugin{"rabbitmq_auth_mechanism_ssl"},
    BuiltInPlugin{"rabbitmq_consistent_hash_exchange"},
    BuiltInPlugin{"rabbitmq_delayed_message_exchange"},
    BuiltInPlugin{"rabbitmq_federation"},
    BuiltInPlugin{"rabbitmq_federation_management"},
    BuiltInPlugin{"rabbitmq_management"},
    BuiltInPlugin{"rabbitmq_management_agent", true},
    BuiltInPlugin{"rabbitmq_prometheus"},
    BuiltInPlugin{"rabbitmq_random_exchange"},
    BuiltInPlugin{"rabbitmq_recent_history_exchange"},
    BuiltInPlugin{"rabbitmq_shovel"},
    BuiltInPlugin{"rabbitmq_shovel_management"},
    BuiltInPlugin{"rabbitmq_web_dispatch", true},
};

}  // namespace ringtail::runtime
