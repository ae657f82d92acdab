// What this program calls itself: --version, the log's first line, connection.start's properties.
#pragma once

#include <string_view>

namespace ringtail::runtime {

inline constexpr std::string_view kProductName = "Ringtail";
// The same as project(VERSION) in CMakeLists.txt.
inline constexpr std::string_view kVersion = "0.4.0";
inline constexpr std::string_view kVersionLine =
    "Ringtail 0.4.0 (AMQP 0-9-1, with RabbitMQ's extensions)";

// The RabbitMQ release whose behaviour a protocol has. Clients test it for features.
inline constexpr const char* kRabbitVersion = "3.10.8";
inline constexpr const char* kRabbitVersionOfAmqp10 = "4.2.5";
inline constexpr const char* kRabbitVersionOfStreams = "4.2.5";

}  // namespace ringtail::runtime
