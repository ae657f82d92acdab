// What a LifeClient does on its channels.
#include <doctest/doctest.h>

#include <algorithm>
#include <iterator>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/field_table.h"
#include "tests/sim/life_client.h"

namespace ringtail::sim {

namespace {

std::string properties_of(bool persistent, std::uint32_t delay_ms) {
  amqp::BasicProperties properties;
  if (delay_ms > 0) properties.headers = amqp::FieldTable().set("x-delay", delay_ms);
  properties.delivery_mode = static_cast<std::uint8_t>(persistent ? 2 : 1);
  return properties.encode();
}

std::string queue_name(std::uint64_t number) { return "q" + std::to_string(number); }
// Always the same ones for a queue.
std::string arguments_of(const std::string& queue, bool mirrored) {
  if (!mirrored || (queue.back() - '0') % 2 != 0) return {};
  return amqp::FieldTable().set("x-ha-policy", "all").encode();
}
std::string key_name(std::uint64_t number) { return "k" + std::to_string(number); }
std::set<std::string> may_be_bound(std::uint32_t key) {
  std::set<std::string> queues;
  for (std::uint32_t queue = 0; queue < CommonKnowledge::kQueues; ++queue) {
    if (CommonKnowledge::may_bind(queue, key)) queues.insert(queue_name(queue));
  }
  return queues;
}

}  // namespace

std::string LifeClient::random_declared() {
  if (common_.declared.empty()) return {};
  auto at = common_.declared.begin();
  std::advance(at, static_cast<std::ptrdiff_t>(rng_.below(common_.declared.size())));
  return *at;
}

// --- publishing ----------------------------------------------------------------------------------

void LifeClient::publish() {
  if (steps_[1] != Step::kOpen) return;
  for (std::uint64_t count = rng_.between(1, 6); count > 0; --count) publish_one();
}

LifeClient::Route LifeClient::random_route() {
  Route route;
  if (!own_key_.empty() && rng_.chance(0.3)) {
    route = {"amq.direct", own_key_, {}, {}};
    if (own_bound_ || ask_ == Ask::kBindOwn || ask_ == Ask::kUnbindOwn) route.may = {own_queue_};
    if (own_bound_ && node_knows_all()) route.must = route.may;
  } else if (common_.delays && rng_.chance(0.2)) {
    // By the bindings that are there when it is due: all of today's are.
    const auto number = static_cast<std::uint32_t>(rng_.below(CommonKnowledge::kKeys));
    const std::uint64_t longest_ms = rng_.chance(0.5) ? 30 : 3000;
    route = {CommonKnowledge::kDelaying, key_name(number), common_.bound[key_name(number)],
             may_be_bound(number), static_cast<std::uint32_t>(rng_.between(1, longest_ms))};
  } else if (rng_.chance(0.3)) {
    const auto number = static_cast<std::uint32_t>(rng_.below(CommonKnowledge::kKeys));
    route = {"amq.direct", key_name(number), {}, {}};
    if (node_knows_all()) route.must = common_.bound[route.key];
    route.may = may_be_bound(number);
  } else {
    route.key = random_declared();
    if (!route.key.empty()) route.may = {route.key};
    if (node_knows_all() || cluster_.knows_queue(node_, route.key)) route.must = route.may;
  }
  return route;
}

// What waits keeps no order with others: each is its own publisher's.
MessageId LifeClient::publishing(const Route& route, std::uint32_t publisher, std::uint32_t number,
                                 bool persistent) {
  const MessageId id{route.delay_ms > 0 ? common_.ledger.new_publisher() : publisher, number};
  common_.ledger.publishing(id, persistent ? route.must : std::set<std::string>(), route.may);
  if (route.delay_ms > 0) {
    common_.ledger.delaying(id, cluster_.world.now_ns() + route.delay_ms * runtime::kMillisecondNs);
  }
  return id;
}

void LifeClient::publish_one() {
  const Route route = random_route();
  if (route.key.empty()) return;
  const bool persistent = rng_.chance(0.85);
  const MessageId id = publishing(route, publisher_, ++last_number_, persistent);
  unconfirmed_[id.number] = id;
  send_message(1, id, route, persistent);
}

void LifeClient::send_message(std::uint16_t channel, MessageId id, const Route& route,
                              bool persistent) {
  const std::uint64_t size = rng_.chance(0.03) ? rng_.between(4000, 40000) : rng_.between(0, 200);
  client_->publish(channel, route.exchange, route.key, id.text() + std::string(size, 'x'), false,
                   properties_of(persistent, route.delay_ms));
}

// The node has the channel's publishes up to there, or has refused them.
void LifeClient::settle(std::uint64_t tag, bool multiple, bool acknowledged) {
  REQUIRE((multiple || unconfirmed_.contains(tag)));
  auto at = multiple ? unconfirmed_.begin() : unconfirmed_.find(tag);
  while (at != unconfirmed_.end() && at->first <= tag) {
    if (acknowledged) common_.ledger.confirmed(at->second);
    at = unconfirmed_.erase(at);
    if (!multiple) break;
  }
}

// --- transactions --------------------------------------------------------------------------------

// What is rolled back nobody has heard of: it must not be anywhere.
void LifeClient::transact() {
  if (steps_[4] != Step::kOpen || tx_ends_) return;
  const bool commits = rng_.chance(0.8);
  for (std::uint64_t count = rng_.between(1, 5); count > 0; --count) {
    const Route route = random_route();
    if (route.key.empty()) continue;
    MessageId id{tx_publisher_, ++tx_number_};
    if (commits) committing_.push_back(id = publishing(route, tx_publisher_, tx_number_, true));
    send_message(4, id, route, true);
  }
  tx_ends_ = true;
  if (commits) return client_->send(4, amqp::TxCommit{});
  client_->send(4, amqp::TxRollback{});
}

void LifeClient::transacted(const ServerFrame& frame) {
  REQUIRE(tx_ends_);
  REQUIRE((frame.is<amqp::TxCommitOk>() || frame.is<amqp::TxRollbackOk>()));
  for (const MessageId id : committing_) common_.ledger.confirmed(id);
  committing_.clear();
  tx_ends_ = false;
}

// --- consuming -----------------------------------------------------------------------------------

void LifeClient::consume() {
  if (steps_[2] != Step::kOpen || consumers_.size() + consuming_.size() > 3) return;
  const std::string queue = random_declared();
  if (queue.empty()) return;
  const std::string tag = "c" + std::to_string(++common_.names);
  consuming_[tag] = queue;
  std::string arguments;
  if (common_.mirrored && rng_.chance(0.3)) {
    arguments = amqp::FieldTable().set("x-cancel-on-ha-failover", true).encode();
  }
  client_->send(
      2, amqp::BasicConsume{
             .queue = queue, .consumer_tag = tag, .arguments = runtime::as_bytes(arguments)});
}

void LifeClient::cancel() {
  for (auto& [tag, consumer] : consumers_) {
    if (consumer.cancelling || !rng_.chance(0.4)) continue;
    consumer.cancelling = true;
    client_->send(2, amqp::BasicCancel{.consumer_tag = tag});
    return;
  }
}

void LifeClient::got_delivery(const ServerFrame& frame) {
  const auto deliver = frame.as<amqp::BasicDeliver>();
  const auto consumer = consumers_.find(std::string(deliver.consumer_tag));
  REQUIRE_MESSAGE(consumer != consumers_.end(), "a delivery behind the consumer's end");
  const MessageId id = MessageId::of(frame.body);
  common_.ledger.delivered(consumer->second.queue, id, deliver.redelivered,
                           cluster_.world.now_ns());
  if (!deliver.redelivered && !common_.ledger.may_repeat(consumer->second.queue, id)) {
    consumer->second.order.fresh(id);
  }
  held_[deliver.delivery_tag] = {consumer->second.queue, id};
}

// Acknowledges some, or gives them back.
void LifeClient::give_back() {
  for (std::uint64_t count = rng_.between(1, 4); count > 0 && !held_.empty(); --count) {
    auto last = held_.begin();
    std::advance(last, static_cast<std::ptrdiff_t>(rng_.below(held_.size())));
    const bool multiple = rng_.chance(0.3);
    const bool ack = rng_.chance(0.8);
    const std::uint64_t tag = last->first;
    if (ack) {
      client_->send(2, amqp::BasicAck{.delivery_tag = tag, .multiple = multiple});
    } else {
      client_->send(2, amqp::BasicNack{.delivery_tag = tag, .multiple = multiple, .requeue = true});
    }
    for (auto at = multiple ? held_.begin() : last; at != held_.end() && at->first <= tag;) {
      if (ack) common_.ledger.acknowledged(at->second.queue, at->second.id);
      at = held_.erase(at);
    }
  }
}

// --- asking --------------------------------------------------------------------------------------

void LifeClient::ask() {
  if (steps_[3] != Step::kOpen || ask_ != Ask::kNone) return;
  const std::uint64_t dice = rng_.below(10);
  must_exist_ = false;
  if (dice < 3 || common_.declared.empty()) {
    ask_ = Ask::kDeclare;
    asked_name_ = queue_name(rng_.below(CommonKnowledge::kQueues));
    common_.asked.insert(asked_name_);
    const std::string arguments = arguments_of(asked_name_, common_.mirrored);
    return client_->send(
        3, amqp::QueueDeclare{
               .queue = asked_name_, .durable = true, .arguments = runtime::as_bytes(arguments)});
  }
  if (!common_.delays && rng_.chance(0.3)) return ask_for_delaying();
  if (dice >= 9) return ask_for_passing();
  if (dice >= 8) return ask_for_own_binding();
  if (rng_.chance(0.1)) return ask_for_doomed("d" + std::to_string(++common_.names));
  asked_name_ = random_declared();
  if (rng_.chance(0.03)) {
    ask_ = Ask::kPurge;
    common_.ledger.purging(asked_name_);
    return client_->send(3, amqp::QueuePurge{.queue = asked_name_});
  }
  must_exist_ = node_knows_all();
  if (dice < 4) {
    ask_ = Ask::kLook;
    client_->send(3, amqp::QueueDeclare{.queue = asked_name_, .passive = true, .arguments = {}});
  } else if (dice < 6) {
    ask_for_binding();
  } else {
    ask_ = Ask::kGet;
    client_->send(3, amqp::BasicGet{.queue = asked_name_});
  }
}

void LifeClient::ask_for_binding() {
  const auto queue = static_cast<std::uint32_t>(std::stoul(asked_name_.substr(1)));
  std::uint32_t key = 0;
  do {
    key = static_cast<std::uint32_t>(rng_.below(CommonKnowledge::kKeys));
  } while (!CommonKnowledge::may_bind(queue, key));
  ask_ = Ask::kBind;
  asked_key_ = key_name(key);
  client_->send(3, amqp::QueueBind{.queue = asked_name_,
                                   .exchange = "amq.direct",
                                   .routing_key = asked_key_,
                                   .arguments = {}});
}

void LifeClient::ask_for_delaying() {
  ask_ = Ask::kDelaying;
  common_.asked.insert(CommonKnowledge::kDelayQueue);
  const std::string arguments = amqp::FieldTable().set("x-delayed-type", "fanout").encode();
  client_->send(3, amqp::ExchangeDeclare{.exchange = CommonKnowledge::kDelaying,
                                         .type = "x-delayed-message",
                                         .durable = true,
                                         .arguments = runtime::as_bytes(arguments)});
}

// For a queue that ends with its connection, or with its consumer.
void LifeClient::ask_for_passing() {
  const bool exclusive = rng_.chance(0.5);
  ask_ = exclusive ? Ask::kExclusive : Ask::kPassing;
  asked_name_ = (exclusive ? "x" : "a") + std::to_string(++common_.names);
  if (!exclusive) common_.passing_asked.insert(asked_name_);
  client_->send(3, amqp::QueueDeclare{.queue = asked_name_,
                                      .durable = exclusive && rng_.chance(0.5),
                                      .exclusive = exclusive,
                                      .auto_delete = !exclusive,
                                      .arguments = {}});
}

// Binds with a key that nobody else uses, and takes that away again.
void LifeClient::ask_for_own_binding() {
  if (!own_key_.empty() && own_bound_) {
    ask_ = Ask::kUnbindOwn;
    own_bound_ = false;
    return client_->send(3, amqp::QueueUnbind{.queue = own_queue_,
                                              .exchange = "amq.direct",
                                              .routing_key = own_key_,
                                              .arguments = {}});
  }
  ask_ = Ask::kBindOwn;
  own_bound_ = false;
  own_queue_ = asked_name_ = random_declared();
  own_key_ = "o" + std::to_string(++common_.names);
  client_->send(
      3,
      amqp::QueueBind{
          .queue = own_queue_, .exchange = "amq.direct", .routing_key = own_key_, .arguments = {}});
}

// For a queue that will be deleted, with what is in it.
void LifeClient::ask_for_doomed(const std::string& name) {
  ask_ = Ask::kDoomed;
  asked_name_ = name;
  common_.passing_used.erase(name);
  common_.passing_asked.insert(name);
  const std::string arguments = arguments_of("q0", common_.mirrored && rng_.chance(0.7));
  client_->send(3, amqp::QueueDeclare{
                       .queue = name, .durable = true, .arguments = runtime::as_bytes(arguments)});
}

void LifeClient::fill_and_delete() {
  for (std::uint64_t count = rng_.below(5); count > 0 && steps_[1] == Step::kOpen; --count) {
    const MessageId id{publisher_, ++last_number_};
    common_.ledger.publishing(id, {}, {asked_name_});
    unconfirmed_[id.number] = id;
    send_message(1, id, {"", asked_name_, {}, {}}, true);
  }
  ask_ = Ask::kDelete;
  client_->send(3, amqp::QueueDelete{.queue = asked_name_});
}

// Nobody knows it any more; one of its name is another one.
void LifeClient::deleted() {
  common_.passing_used.insert(asked_name_);
  for (std::uint32_t number = 1; number <= cluster_.size(); ++number) {
    if (!cluster_.knows_all(number)) continue;
    CHECK_MESSAGE(!cluster_.knows_queue(number, asked_name_), asked_name_ << " was deleted");
  }
  if (rng_.chance(0.4)) ask_for_doomed(asked_name_);
}

void LifeClient::answered(const ServerFrame& frame) {
  REQUIRE(frame.channel == 3);
  const Ask asked = std::exchange(ask_, Ask::kNone);
  switch (asked) {
    case Ask::kNone:
      FAIL("an answer to nothing");
      return;
    case Ask::kDeclare:
      REQUIRE(frame.is<amqp::QueueDeclareOk>());
      common_.declared.insert(asked_name_);
      return check_in_force();
    case Ask::kLook:
    case Ask::kExclusive:
      REQUIRE(frame.is<amqp::QueueDeclareOk>());
      return;
    case Ask::kBind:
      REQUIRE(frame.is<amqp::QueueBindOk>());
      common_.bound[asked_key_].insert(asked_name_);
      return check_in_force();
    case Ask::kGet:
      return got(frame);
    case Ask::kPurge:
      REQUIRE(frame.is<amqp::QueuePurgeOk>());
      return common_.ledger.purged(asked_name_);
    case Ask::kBindOwn:
      REQUIRE(frame.is<amqp::QueueBindOk>());
      own_bound_ = true;
      return;
    case Ask::kUnbindOwn:
      REQUIRE(frame.is<amqp::QueueUnbindOk>());
      common_.unbound.emplace(own_key_, own_queue_);
      return check_in_force();
    case Ask::kDoomed:
      REQUIRE(frame.is<amqp::QueueDeclareOk>());
      CHECK(frame.as<amqp::QueueDeclareOk>().message_count == 0);
      return fill_and_delete();
    case Ask::kDelaying:
      REQUIRE(frame.is<amqp::ExchangeDeclareOk>());
      ask_ = Ask::kBindDelaying;
      return client_->send(3, amqp::ExchangeBind{.destination = "amq.direct",
                                                 .source = CommonKnowledge::kDelaying,
                                                 .routing_key = {},
                                                 .arguments = {}});
    case Ask::kBindDelaying:
      REQUIRE(frame.is<amqp::ExchangeBindOk>());
      common_.delays = true;
      return;
    case Ask::kDelete:
      REQUIRE(frame.is<amqp::QueueDeleteOk>());
      return deleted();
    case Ask::kPassing:
      REQUIRE(frame.is<amqp::QueueDeclareOk>());
      ask_ = Ask::kUse;
      return client_->send(
          3,
          amqp::BasicConsume{.queue = asked_name_, .consumer_tag = asked_name_, .arguments = {}});
    case Ask::kUse:
      REQUIRE(frame.is<amqp::BasicConsumeOk>());
      common_.passing_used.insert(asked_name_);
      return;
  }
}

// On every node that may act on what it knows, at once.
void LifeClient::check_in_force() const {
  for (std::uint32_t number = 1; number <= cluster_.size(); ++number) {
    if (!cluster_.knows_all(number)) continue;
    CAPTURE(number);
    for (const std::string& queue : common_.declared) {
      CHECK_MESSAGE(cluster_.knows_queue(number, queue), queue << " was declared");
    }
    for (const auto& [key, queues] : common_.bound) {
      for (const std::string& queue : queues) {
        CHECK_MESSAGE(cluster_.knows_binding(number, queue, key), queue << " was bound to " << key);
      }
    }
    for (const auto& [key, queue] : common_.unbound) {
      CHECK_MESSAGE(!cluster_.knows_binding(number, queue, key), queue << " is bound to " << key);
    }
  }
}

void LifeClient::got(const ServerFrame& frame) {
  if (frame.is<amqp::BasicGetEmpty>()) return;
  REQUIRE(frame.is<amqp::BasicGetOk>());
  const auto get_ok = frame.as<amqp::BasicGetOk>();
  const MessageId id = MessageId::of(frame.body);
  common_.ledger.delivered(asked_name_, id, get_ok.redelivered, cluster_.world.now_ns());
  if (rng_.chance(0.7)) {
    client_->send(3, amqp::BasicAck{.delivery_tag = get_ok.delivery_tag});
    common_.ledger.acknowledged(asked_name_, id);
  } else {
    client_->send(3, amqp::BasicReject{.delivery_tag = get_ok.delivery_tag, .requeue = true});
  }
}

}  // namespace ringtail::sim
