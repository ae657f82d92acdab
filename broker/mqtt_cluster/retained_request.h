// How a connection asks for the retained messages that it may read.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "broker/mqtt_cluster/letters.h"
#include "broker/mqtt_cluster/retained_indexes.h"
#include "broker/session/mqtt_queues.h"

namespace ringtail::broker {

// `from` gets a RetainedPage with the topics behind `after`, unless the vhost's queue of retained
// messages is missing or has changed its master.
inline void request_retained(const ClientConnection& client, const runtime::Address& from,
                             std::uint64_t request, const PermittedFilter& filter,
                             const std::string& after) {
  const SessionServices& services = client.services();
  const auto queue = services.view.queue(client.vhost(), cluster::metadata::kRetainedQueue);
  if (queue == nullptr) return;
  auto letter = std::make_unique<FetchRetained>();
  letter->request = request;
  letter->vhost = client.vhost();
  letter->filter = filter.text();
  letter->after = after;
  services.shard.post(from, RetainedIndexes::address_for(*queue), std::move(letter));
}

}  // namespace ringtail::broker
