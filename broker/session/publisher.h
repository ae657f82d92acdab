// The publishing half of a session: checks a message and the user's permission, routes it, adds it
// to the batches of its queues, and confirms it when all of them have settled it. It is the
// one place where clients' messages meet the holds of queues: see is_held().
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/codec/amqp091/content_header.h"
#include "broker/session/allowed_keys.h"
#include "broker/session/authorised_message.h"
#include "broker/session/confirms.h"
#include "broker/session/held_bytes.h"
#include "broker/session/holds/kept_publishes.h"
#include "broker/session/lost_publishes.h"
#include "broker/session/session_context.h"
#include "broker/session/unrouted_publishes.h"

namespace ringtail::broker {

// An exchange name and a routing key, encoded as in queue::Message::route().
struct RouteView {
  std::string_view exchange() const { return runtime::as_text(bytes.subspan(1, bytes[0])); }
  std::string_view routing_key() const { return runtime::as_text(bytes.subspan(bytes[0] + 2U)); }

  std::span<const std::uint8_t> bytes;
};

// The same as plain names. The key of an MQTT message may be longer than 255 bytes.
struct PublishTarget {
  PublishTarget(std::string_view exchange_name, std::string_view routing_key)
      : exchange(exchange_name), key(routing_key) {}
  PublishTarget(RouteView route)
      : exchange(route.exchange()), key(route.routing_key()) {}  // NOLINT

  std::string_view exchange;
  std::string_view key;
};

using QueueFilter = std::function<bool(const cluster::metadata::QueueRecord&)>;

// A complete message whose transaction has not been committed.
struct DeferredPublish {
  queue::MessageRef message;
  std::vector<std::string> extra_keys;
  bool mandatory = false;
};

// Failures go to QueueClient::fail().
class Publisher {
 public:
  Publisher(SessionContext& context, QueueClient& queues) : context_(context), queues_(queues) {}

  // Whether the next publishes are confirmed.
  void set_confirming(bool confirming) { confirming_ = confirming; }
  // For protocols in which a rejected publish ends the connection: see LostPublishes.
  void excuse_lost_transient_queues() { excuses_lost_ = true; }
  // Of the latest publish that is confirmed.
  PublishId last_id() const { return confirms_.last(); }
  bool confirming() const { return confirming_; }
  std::size_t unconfirmed() const { return confirms_.outstanding(); }

  // Checks a publish before its body arrives, and returns the message to append the body to, or
  // null if it has failed. `reply_name` is the session's direct reply-to name, if it has one.
  AuthorisedMessage begin(RouteView route, std::span<const std::uint8_t> properties,
                          std::uint64_t body_size, std::string_view reply_name) {
    return AuthorisedMessage(create(route, properties, body_size, reply_name));
  }
  // The memory of the CC and BCC keys of the last begin(), which defer() keeps beside the message.
  std::size_t extra_key_bytes() const { return extra_key_bytes_.size(); }
  // The same checks for a complete message in any format. A large body is shared.
  AuthorisedMessage authorise(queue::MessageRef message);
  // An AMQP 0-9-1 message must be that of the last begin() or authorise(), and is published once.
  void publish(const AuthorisedMessage& message, bool mandatory) {
    if (message->format() != queue::Format::kAmqp091) return publish_foreign(message, mandatory);
    if (find_targets(*message, extra_keys_, mandatory, true)) send(message.get(), mandatory);
    if (!extra_keys_.empty()) take_extra_keys();
  }

  // --- holds ---
  // A message was routed to a held queue, and has been sent to none of its queues. Later publishes
  // wait behind it. They have their ids, and are confirmed after their release.
  bool is_held() const { return keeping_ == Keeping::kWaiting; }
  bool keeps_unconfirmed() const { return is_held() && kept_->has_unconfirmed(); }
  // If one publish from here to release_kept() must wait, all do. Returns whether they are
  // gathered, in which case none is confirmed before that call.
  bool begin_group();
  // Sends what is kept. False: one of its queues is held.
  bool release_kept();
  // The client has gone. Drops what is kept, and lets later publishes, such as a will, pass holds.
  void abandon_kept();

  void settled(queue::Settled& letter);
  void publishes_lost(QueueLink& link, std::uint64_t up_to);
  void forget_targets();
  void forget_grants() {
    grants_.clear();
    last_grant_ = nullptr;
  }
  // Whether a publish was rejected since the last call.
  bool take_rejected() { return std::exchange(rejected_, false); }
  // Call this at the end of a turn.
  void report_confirms();
  // The same. Fails the session if a replicated queue may lack a publish that had no confirm.
  void report_drop();

 private:
  friend class MqttQueues;
  friend class Session;
  friend class StreamAccess;

  enum class Keeping : std::uint8_t { kNo, kGrouping, kWaiting };
  // What a message that is put into one queue waits for.
  enum class HoldCheck : std::uint8_t {
    kNone,
    kOrder,  // the publishes that are kept
    kQueue,  // those, and a hold of that queue
    kRoute,  // those, and holds of the queues that its exchange would route it to
  };

  // An exchange that the user may publish to.
  struct Grant {
    std::string exchange;
    bool checks_keys = false;            // in a topic exchange, not every routing key is allowed
    const NamePattern* topic = nullptr;  // what they must match; null: a back end decides
    AllowedKeys allowed_keys = {};
  };

  void defer(const AuthorisedMessage& message, bool mandatory, std::vector<DeferredPublish>& to);
  void publish(const DeferredPublish& deferred);
  // See Session.
  void forward(const queue::MessageRef& message, const std::string& queue);
  void distribute(const queue::MessageRef& message, const QueueFilter& admits);
  // Puts a message into a queue, even an internal one. The caller has checked the permissions.
  void enqueue_unchecked(const queue::MessageRef& message, const QueueRecordPtr& queue,
                         HoldCheck check);

  bool may_publish(PublishTarget route);
  bool may_publish_by(std::string_view exchange, const std::vector<std::string>& extra_keys);
  bool may_publish_foreign(const queue::Message& message);
  std::uint64_t permissions_version() const;
  bool check_permission(PublishTarget route);
  Grant grant_for(std::string_view exchange) const;
  const Exchange* usable_exchange(std::string_view name, bool report);
  bool check_exchange(PublishTarget route);
  void fail_message(PublishTarget route, amqp::AmqpError error);
  bool check_size(std::uint64_t body_size);
  queue::MessageRef create(RouteView route, std::span<const std::uint8_t> properties,
                           std::uint64_t body_size, std::string_view reply_name);
  bool check_properties(RouteView route, const amqp::PropertyTraits& given,
                        queue::Message::Traits& traits);
  queue::MessageRef begin_rewritten(RouteView route, std::span<const std::uint8_t> properties,
                                    std::uint64_t body_size, std::string_view reply_name,
                                    const amqp::PropertyTraits& given,
                                    const queue::Message::Traits& traits);
  bool read_extra_keys(RouteView route, std::span<const std::uint8_t> headers);
  std::vector<std::string> take_extra_keys();

  // For another format than AMQP 0-9-1.
  void publish_foreign(const AuthorisedMessage& message, bool mandatory);
  // Fills `targets_`. False: the message cannot be routed, which is an error if `report`.
  bool find_targets(const queue::Message& message, const std::vector<std::string>& extra_keys,
                    bool mandatory, bool report) {
    const bool cached = context_.services.view.version() == cached_version_ &&
                        runtime::as_text(message.route()) == cached_route_ && extra_keys.empty();
    return cached || route(message, extra_keys, mandatory, report);
  }
  bool route(const queue::Message& message, const std::vector<std::string>& extra_keys,
             bool mandatory, bool report, std::string_view full_key = {});
  void link_routed_queues();
  Refusal refuse_route(const queue::Message& message, const Delay& delay) const;
  bool knows_all_bindings();
  void send(const queue::MessageRef& message, bool mandatory);
  bool meets_hold(std::span<QueueLink* const> links) const;
  // `awaited` are further queues that it waits for.
  void keep(KeptPublishes::Publish publish, std::span<QueueLink* const> links,
            std::span<QueueLink* const> awaited = {});
  void send_kept(const KeptPublishes::Publish& publish);
  // Whether the link takes the publish.
  bool admits(const QueueLink& link, PublishId id) {
    return (!link.down && !link.stalled && !link.below_minimum) || hold_or_reject(link, id);
  }
  bool hold_or_reject(const QueueLink& link, PublishId id);
  void note_drop(const QueueLink& link, std::string_view cause);
  void not_reached(const QueueLink& link, PublishId id);
  void send_unrouted(const queue::MessageRef& message, bool mandatory, PublishId id);
  void settle_unrouted(const queue::MessageRef& message, PublishId id);
  void enqueue(QueueLink& link, queue::MessageRef message, PublishId id);
  void trace(const queue::Message& message);

  SessionContext& context_;
  QueueClient& queues_;
  bool confirming_ = false;
  bool committing_ = false;  // the message being published belongs to a transaction
  bool rejected_ = false;
  bool excuses_lost_ = false;
  bool abandoned_ = false;
  Keeping keeping_ = Keeping::kNo;
  std::optional<bool> leased_;  // in this turn
  std::uint32_t delay_ms_ = 0;  // of the message being published
  Confirms confirms_;
  // These three are null until they are needed.
  std::unique_ptr<KeptPublishes> kept_;
  std::unique_ptr<LostPublishes> lost_;
  std::unique_ptr<UnroutedPublishes> unrouted_;
  std::unique_ptr<amqp::AmqpError> drop_;  // for report_drop(); null: nothing was dropped

  // Of the message being published.
  std::vector<std::string> extra_keys_;  // from the headers CC and BCC
  CountedBytes extra_key_bytes_;
  std::vector<const cluster::metadata::QueueRecord*> routed_;
  std::vector<QueueLink*> targets_;
  std::vector<const Exchange*> remembering_;  // recent-history exchanges on its way

  // `targets_` are those of this route at this version of the metadata; 0: there is no cache.
  std::string cached_route_;
  std::uint64_t cached_version_ = 0;
  // Valid at this permissions_version().
  std::vector<Grant> grants_;
  std::uint64_t grants_version_ = 0;
  Grant* last_grant_ = nullptr;
};

}  // namespace ringtail::broker
