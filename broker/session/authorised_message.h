// A message that a session's user may publish by every one of its routing keys. Only a Publisher
// makes one, and it publishes nothing else, so a protocol cannot skip the checks.
#pragma once

#include <utility>

#include "broker/message/annotations.h"
#include "queue/common/message.h"

namespace ringtail::broker {

class AuthorisedMessage {
 public:
  // No message: the publish was refused.
  AuthorisedMessage() = default;

  explicit operator bool() const { return static_cast<bool>(message_); }
  const queue::MessageRef& get() const { return message_; }
  auto* operator->() const { return &*message_; }
  const queue::Message& operator*() const { return *message_; }

  // Annotations and traits change no routing key, so the authorisation holds for the result.
  AuthorisedMessage annotated(const Annotations& annotations,
                              const queue::Message::Traits& traits) const {
    return AuthorisedMessage(broker::annotated(*message_, annotations, traits));
  }

 private:
  friend class Publisher;

  explicit AuthorisedMessage(queue::MessageRef message) : message_(std::move(message)) {}

  queue::MessageRef message_;
};

}  // namespace ringtail::broker
