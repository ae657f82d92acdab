// What a static shovel declares at its source or destination after each connection.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <variant>

#include "broker/bridge/endpoint.h"

namespace ringtail::broker {

struct ShovelDeclaration {
  // A binding to a queue without a name means the queue that was declared last.
  std::variant<QueueDeclaration, cluster::metadata::ExchangeRecord,
               cluster::metadata::BindingRecord>
      object;
  bool passive = false;  // the queue or exchange must exist
};

struct DeclarationRun {
  std::span<const ShovelDeclaration> left;
  std::function<void(const std::string& last_queue)> done;
  // Gets "queue 'name'" or "exchange 'name'". The endpoint reports other failures itself.
  std::function<void(const std::string& object)> missing;
  std::string last_queue = {};
};

// One after the other. The declarations must outlive the endpoint.
void run_declarations(Endpoint& endpoint, DeclarationRun run);

}  // namespace ringtail::broker
