// One AMQP channel: translates between its frames and a Session. It keeps the frames in order,
// assembles content, dispatches methods and writes the replies. Owned by its connection.
//
// While the session is busy with a request that the client's next method may depend on, later
// frames of this channel are kept and handled afterwards, in order; other channels go on. A
// declaration behind declarations (a binding behind bindings, a deletion behind deletions) does not
// depend on them and is handled at once, so that a client that pipelines them waits once. When one
// of them fails, those behind it may have happened, although their client does not hear it.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/codec/amqp091/errors.h"
#include "broker/codec/amqp091/frame_reader.h"
#include "broker/codec/amqp091/methods.h"
#include "broker/protocol/amqp091/connection.h"
#include "broker/protocol/amqp091/topology_methods.h"
#include "broker/session/held_bytes.h"
#include "broker/session/session.h"

namespace ringtail::broker {

class Channel final : private SessionEvents {
 public:
  Channel(Connection& connection, std::uint16_t number);

  std::uint16_t number() const { return session_.number(); }
  Session& session() { return session_; }
  const std::string& vhost() const { return connection_.vhost(); }

  // Answers channel.open.
  void open();
  // A frame for this channel. May end the channel (through Connection::channel_failed).
  void handle_frame(const amqp::Frame& frame);
  // Handles frames that were kept while an answer was awaited, or too much output was waiting.
  void handle_kept();
  // The channel has ended.
  void discard_kept();
  // Its transaction has ended.
  void release_uncommitted();
  bool has_uncommitted() const { return uncommitted_bytes_ != 0; }
  // What has arrived of a message that is not complete.
  std::uint64_t unfinished_bytes() const {
    return incoming_.message ? incoming_.message->footprint() - incoming_.message->body_missing()
                             : 0;
  }

  template <typename Method>
  void reply(const Method& method) {
    connection_.send(number(), method);
  }
  // Blames the method being handled.
  void fail(amqp::AmqpError error);

 private:
  enum class Expect : std::uint8_t { kMethod, kHeader, kBody };

  // A publish whose content is still coming.
  struct Incoming {
    bool mandatory = false;
    std::uint16_t route_size = 0;
    std::vector<std::uint8_t> route;  // it only grows
    AuthorisedMessage message;
  };

  void handle_now(const amqp::Frame& frame);
  void handle_or_keep(const amqp::Frame& frame);
  void keep(const amqp::Frame& frame);
  bool may_handle(const amqp::Frame& frame);
  void handle_behind(const amqp::Frame& frame);

  void handle_method(std::span<const std::uint8_t> payload);
  void dispatch(std::uint32_t key, std::span<const std::uint8_t> arguments);
  template <typename... Methods, typename Handler>
  bool dispatch_to(Handler& handler, std::uint32_t key, std::span<const std::uint8_t> arguments);
  template <typename Method, typename Handler>
  void decode(Handler& handler, std::span<const std::uint8_t> arguments);
  void malformed(const char* method, bool utf8);
  // Blames no method.
  void fail_unprompted(amqp::AmqpError error);

  void handle(const amqp::ChannelFlow& method);
  void handle(const amqp::ChannelClose& method);
  void handle(const amqp::ConfirmSelect& method);
  void handle(const amqp::TxSelect& method);
  void handle(const amqp::TxCommit& method);
  void handle(const amqp::TxRollback& method);

  void handle(const amqp::BasicPublish& method);
  void handle_header(const amqp::Frame& frame);
  void handle_body(const amqp::Frame& frame);
  void unexpected_content_frame();
  void publish_complete();
  // These two return false if the channel has failed.
  bool add_to_transaction();
  bool check_unfinished();

  void handle(const amqp::BasicQos& method);
  void handle(const amqp::BasicConsume& method);
  void handle(const amqp::BasicCancel& method);
  void handle(const amqp::BasicGet& method);
  void handle(const amqp::BasicAck& method);
  void handle(const amqp::BasicNack& method);
  void handle(const amqp::BasicReject& method);
  void handle(const amqp::BasicRecover& method);
  void handle(const amqp::BasicRecoverAsync& method);
  bool requeue_all(bool requeue);
  void write_got(const queue::GetResult& result, DeliveryId id);

  // --- SessionEvents ---
  void on_deliveries(std::string_view consumer_tag, std::span<const queue::Delivery> deliveries,
                     DeliveryId first) override;
  void on_confirm(PublishId id, bool multiple, bool accepted) override;
  void on_unroutable(const queue::Message& message) override;
  void on_consumer_cancelled(std::string_view consumer_tag) override;
  TimeoutNotice timeout_notice() const override;
  void on_error(amqp::AmqpError error, ErrorCause cause) override;
  void on_reply_handled() override;
  void on_permission_pending() override { repeat_ = true; }
  void on_permission_known() override { on_reply_handled(); }

  Connection& connection_;
  Session session_;
  TopologyMethods topology_{*this};

  Expect expect_ = Expect::kMethod;
  bool behind_ = false;  // the method being handled stands behind what is awaited
  bool broken_ = false;  // one of those failed: nothing may follow it
  bool repeat_ = false;  // the frame being handled must be handled again
  bool transactional_ = false;
  std::uint16_t method_class_ = 0;  // of the method being handled, for error replies
  std::uint16_t method_id_ = 0;
  std::vector<std::uint8_t> kept_frames_;
  std::size_t kept_at_ = 0;  // of the first frame not yet handled
  Incoming incoming_;
  std::size_t uncommitted_bytes_ = 0;
  CountedBytes uncommitted_keys_;  // CC and BCC
};

}  // namespace ringtail::broker
