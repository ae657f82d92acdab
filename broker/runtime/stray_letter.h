// An actor message of a kind that its receiver does not handle.
#pragma once

#include <string_view>

#include "broker/runtime/check.h"
#include "broker/runtime/letter.h"
#include "broker/runtime/log/log.h"

namespace ringtail::runtime {

// Logs it if it came from another node, whose bytes must not end this one. Otherwise it is a bug.
inline void report_stray(const Letter& letter, NodeId own, std::string_view receiver) {
  log(LogLevel::kError, "link", "{} dropped a message of unexpected kind {} from node {}", receiver,
      letter.kind, letter.from.node.value);
  RT_CHECK(letter.from.node != own, "an actor received a kind of message that it does not handle");
}

}  // namespace ringtail::runtime
