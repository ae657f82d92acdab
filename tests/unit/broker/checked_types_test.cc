// A protocol can reach a queue or the metadata only through a check. These assertions fail to
// compile if an unchecked call becomes public, or if anybody can make a proof of a check.
#include <doctest/doctest.h>

#include <string>
#include <type_traits>

#include "broker/session/mqtt_queues.h"

namespace checked_types_test {

using namespace ringtail::broker;
using ringtail::queue::MessageRef;

template <typename Client>
concept Proposes = requires(Client& client, ringtail::cluster::metadata::Command command) {
  client.propose(command, nullptr);
};
template <typename Owner>
concept ShowsItsQueueClient = requires(Owner& owner) {
  owner.queues();
};
template <typename Sender>
concept Enqueues = requires(Sender& sender, MessageRef message, QueueRecordPtr queue) {
  sender.enqueue_unchecked(message, queue);
};
template <typename... Arguments>
concept Publishes = requires(Publisher& publisher, Arguments... arguments) {
  publisher.publish(arguments...);
};
template <typename Queue>
concept Subscribes = requires(Subscriptions& consumers, Queue queue, SubscribeOptions options) {
  consumers.subscribe(queue, options, nullptr);
};
template <typename Queue>
concept Gets = requires(Subscriptions& consumers, Queue queue) {
  consumers.get(queue, true, nullptr);
};
template <typename Queue>
concept Counts = requires(Subscriptions& consumers, Queue queue) {
  consumers.count_ready(queue, nullptr);
};

static_assert(!Proposes<TopologyClient> && !ShowsItsQueueClient<Session> && !Enqueues<Publisher>);
static_assert(Publishes<AuthorisedMessage, bool>);
static_assert(!Publishes<MessageRef, bool> && !Publishes<DeferredPublish>);
static_assert(Subscribes<ReadableQueue> && Gets<ReadableQueue> && Counts<ReadableQueue>);
static_assert(!Subscribes<QueueRecordPtr> && !Gets<QueueRecordPtr> && !Counts<QueueRecordPtr>);

static_assert(!std::is_constructible_v<AuthorisedMessage, MessageRef>);
static_assert(!std::is_constructible_v<ReadableQueue, QueueRecordPtr>);
static_assert(!std::is_constructible_v<MqttOwnQueue, ReadableQueue>);
static_assert(!std::is_constructible_v<PermittedFilter, std::string>);

TEST_CASE("checked types: one that no check has made refers to nothing") {
  CHECK_FALSE(static_cast<bool>(AuthorisedMessage()));
  CHECK_FALSE(static_cast<bool>(ReadableQueue()));
  CHECK_FALSE(static_cast<bool>(MqttOwnQueue()));
  CHECK(PermittedFilter().text().empty());
}

}  // namespace checked_types_test
