// A stream of a scenario, with its readers and its named publishers. Features (features.cc) add the
// other ways into it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "tests/sim/product/stream_client.h"
#include "tests/sim/product/stream_history.h"
#include "tests/sim/product/workload.h"

namespace ringtail::sim::product {

class StreamWorkload {
 public:
  // Draws the stream's arguments and starts its clients.
  StreamWorkload(Scenario& scenario, Queue& queue);

  // Empty once the final read is complete and the replicas are equal.
  std::string why_not_settled();
  void close();

 private:
  // One subscription.
  struct Reading {
    std::size_t generation = 0;
    std::optional<std::uint64_t> next = {};  // none: the broker chooses the start
    Ms subscribed = 0;
    Ms work = 0;  // for each message, at most
  };
  struct NamedPublisher;

  Reading begin_reading();
  bool continues(const Reading& reading);
  std::optional<StreamDelivery> receive(Amqp091Client& client, const Reading& reading);
  Message* take(Reading& reading, const StreamDelivery& delivery);
  void read_from_offset();
  void read_new_messages();
  void read_chunks();
  void read_by_name();
  void check_stored_offset();
  void publish_by_name(NamedPublisher& publisher);
  const Message& publish_end_marker();
  void read_everything();

  Scenario& s_;
  Queue& queue_;
  StreamHistory history_;
  std::uint32_t replicas_ = 3;
  bool was_damaged_ = false;                 // which ends a master whenever it notices
  std::optional<std::size_t> finally_read_;  // the generation
};

}  // namespace ringtail::sim::product
