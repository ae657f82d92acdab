#include "broker/protocol/amqp091/channel.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "broker/codec/amqp091/content_header.h"
#include "broker/codec/amqp091/field_table.h"
#include "broker/codec/amqp091/frame_writer.h"
#include "broker/codec/amqp091/utf8.h"
#include "broker/codec/amqp091/wire.h"
#include "broker/message/container.h"
#include "broker/message/delivery_count.h"
#include "broker/message/fitted_properties.h"
#include "broker/message/stream_offset.h"
#include "broker/session/direct_reply.h"
#include "broker/topology/generated_name.h"

namespace ringtail::broker {

using amqp::kMethodKey;

namespace {

// A kept frame: type, whether it is the last part, payload size, payload.
constexpr std::size_t kKeptHeader = 6;

amqp::Content content_of(const queue::Message& message) {
  if (message.body_is_inline()) {
    return {.properties = message.properties(), .body = message.inline_body()};
  }
  return {.properties = message.properties(), .body = {}, .chain = &message.large_body()};
}

// Calls `write` with the content of a delivery.
template <typename Write>
void with_content(const queue::Message& message, std::uint16_t delivery_count,
                  const Connection& connection, const Write& write) {
  const bool is_basic = message.format() == queue::Format::kAmqp091;
  // A header that fitted the publisher's frame may be too large with a stream's offset.
  const bool may_shrink =
      !is_basic || (!properties_fit(message.properties(), connection.frame_max()) &&
                    has_stream_offset(message.properties()));
  if (delivery_count == 0 && !may_shrink) [[likely]]
    return write(content_of(message));
  const queue::MessageRef converted = is_basic ? queue::MessageRef() : to_basic(message);
  amqp::Content content = content_of(is_basic ? message : *converted);
  std::string edited;
  if (delivery_count != 0) {
    edited = with_delivery_count(content.properties, delivery_count);
    content.properties = runtime::as_bytes(edited);
  }
  if (may_shrink && !properties_fit(content.properties, connection.frame_max())) {
    edited = without_large_headers(content.properties);
    if (delivery_count != 0)
      edited = with_delivery_count(runtime::as_bytes(edited), delivery_count);
    content.properties = runtime::as_bytes(edited);
  }
  write(content);
}

}  // namespace

#ifdef NDEBUG
// A connection has one at least, and there may be a hundred thousand of them. The allocator's next
// larger block has 1792 bytes: what is rarely used stands behind a pointer.
static_assert(sizeof(Channel) <= 1536);
#endif

Channel::Channel(Connection& connection, std::uint16_t number)
    : connection_(connection), session_(connection, *this, number) {}

void Channel::open() {
  session_.open([this](const Refusal& refusal) {
    refusal ? connection_.fail(*refusal) : reply(amqp::ChannelOpenOk{});
  });
}

// --- frames -------------------------------------------------------------------------------------

void Channel::handle_frame(const amqp::Frame& frame) {
  if (!session_.busy() && kept_frames_.empty() && !connection_.transport().overflows()) [[likely]] {
    handle_now(frame);
  } else {
    handle_or_keep(frame);
  }
  if (repeat_) [[unlikely]] {
    repeat_ = false;
    keep(frame);
  }
}

// Apart, so that other frames do not pay for it.
[[gnu::noinline]] void Channel::handle_or_keep(const amqp::Frame& frame) {
  if (kept_frames_.empty() && may_handle(frame)) return handle_behind(frame);
  if (connection_.transport().overflows()) connection_.frames_kept_by_overflow();
  keep(frame);
}

[[gnu::always_inline]] inline void Channel::handle_now(const amqp::Frame& frame) {
  switch (frame.type) {
    case amqp::FrameType::kMethod:
      if (expect_ == Expect::kMethod) [[likely]] {
        handle_method(frame.payload);
      } else {
        unexpected_content_frame();
      }
      break;
    case amqp::FrameType::kHeader:
      handle_header(frame);
      break;
    case amqp::FrameType::kBody:
      handle_body(frame);
      break;
    case amqp::FrameType::kHeartbeat:
      break;
  }
}

void Channel::keep(const amqp::Frame& frame) {
  std::uint8_t header[kKeptHeader];
  header[0] = static_cast<std::uint8_t>(frame.type);
  header[1] = frame.last_part ? 1 : 0;
  amqp::store_u32(header + 2, static_cast<std::uint32_t>(frame.payload.size()));
  if (kept_at_ > kept_frames_.size() / 2) {
    kept_frames_.erase(kept_frames_.begin(),
                       kept_frames_.begin() + static_cast<std::ptrdiff_t>(kept_at_));
    kept_at_ = 0;
  }
  kept_frames_.insert(kept_frames_.end(), header, header + kKeptHeader);
  kept_frames_.insert(kept_frames_.end(), frame.payload.begin(), frame.payload.end());
  connection_.count_pending(static_cast<std::ptrdiff_t>(kKeptHeader + frame.payload.size()));
}

void Channel::handle_kept() {
  // Nothing is kept while this runs: frames come from the socket, between turns. The buffer is set
  // aside so that a channel which ends below does not free what is being read.
  std::vector<std::uint8_t> kept = std::exchange(kept_frames_, {});
  const std::size_t begin = std::exchange(kept_at_, 0);
  std::size_t at = begin;
  while (at < kept.size() && !session_.closed()) {
    const std::uint8_t* header = kept.data() + at;
    const std::uint32_t size = amqp::load_u32(header + 2);
    amqp::Frame frame{static_cast<amqp::FrameType>(header[0]),
                      number(),
                      {header + kKeptHeader, size},
                      size,
                      header[1] != 0};
    if (!may_handle(frame)) break;
    handle_behind(frame);
    if (std::exchange(repeat_, false)) break;
    at += kKeptHeader + size;
  }
  if (session_.closed()) {
    at = kept.size();
  } else if (at < kept.size()) {
    kept_frames_ = std::move(kept);
    kept_at_ = at;
    if (connection_.transport().overflows()) connection_.frames_kept_by_overflow();
  }
  connection_.count_pending(-static_cast<std::ptrdiff_t>(at - begin));
}

void Channel::discard_kept() {
  const std::size_t size = kept_frames_.size() - std::exchange(kept_at_, 0);
  kept_frames_.clear();
  connection_.count_pending(-static_cast<std::ptrdiff_t>(size));
}

void Channel::on_reply_handled() {
  if (!kept_frames_.empty()) handle_kept();
}

bool Channel::may_handle(const amqp::Frame& frame) {
  if (connection_.transport().overflows() || session_.publisher().is_held()) return false;
  if (!session_.busy()) return true;
  if (broken_ || session_.awaits_permission() ||
      session_.pending_requests() >= runtime::kPipelinedMethods)
    return false;
  if (frame.type != amqp::FrameType::kMethod || expect_ != Expect::kMethod) return false;
  if (frame.payload.size() < 4) return false;
  // method_class_ and method_id_ are those of what is awaited: nothing else came in between.
  const std::uint32_t key = amqp::load_u32(frame.payload.data());
  return key == (std::uint32_t{method_class_} << 16 | method_id_) &&
         TopologyMethods::may_pipeline(key, frame.payload.subspan(4));
}

void Channel::handle_behind(const amqp::Frame& frame) {
  behind_ = session_.busy();
  handle_now(frame);
  behind_ = false;
}

// --- methods ------------------------------------------------------------------------------------

void Channel::handle_method(std::span<const std::uint8_t> payload) {
  if (payload.size() < 4) {
    fail(amqp::frame_error("method frame without class and method"));
    return;
  }
  const std::uint32_t key = amqp::load_u32(payload.data());
  method_class_ = static_cast<std::uint16_t>(key >> 16);
  method_id_ = static_cast<std::uint16_t>(key);
  dispatch(key, payload.subspan(4));
}

template <typename Method, typename Handler>
void Channel::decode(Handler& handler, std::span<const std::uint8_t> arguments) {
  Method method;
  if (method.decode(arguments)) [[likely]] {
    handler.handle(method);
  } else {
    bool utf8 = true;
    Method::visit_fields(method, [&utf8](const char*, const auto& field) {
      if constexpr (std::is_same_v<std::remove_cvref_t<decltype(field)>, std::string_view>) {
        utf8 = utf8 && amqp::valid_utf8(field);
      }
    });
    malformed(amqp::method_name(Method::kClassId, Method::kMethodId), utf8);
  }
}

// Returns whether `key` is that of one of the methods.
template <typename... Methods, typename Handler>
[[gnu::noinline]] bool Channel::dispatch_to(Handler& handler, std::uint32_t key,
                                            std::span<const std::uint8_t> arguments) {
  return ((key == kMethodKey<Methods> && (decode<Methods>(handler, arguments), true)) || ...);
}

void Channel::dispatch(std::uint32_t key, std::span<const std::uint8_t> arguments) {
  switch (key) {
    case kMethodKey<amqp::BasicPublish>:
      return decode<amqp::BasicPublish>(*this, arguments);
    case kMethodKey<amqp::BasicAck>:
      return decode<amqp::BasicAck>(*this, arguments);
    case kMethodKey<amqp::ChannelOpen>:
      return fail(amqp::second_channel_open());
    case kMethodKey<amqp::AccessRequest>:
      return reply(amqp::AccessRequestOk{.ticket = 1});
    default:
      break;
  }
  if (dispatch_to<amqp::BasicGet, amqp::BasicNack, amqp::BasicReject, amqp::BasicQos,
                  amqp::BasicConsume, amqp::BasicCancel, amqp::BasicRecover,
                  amqp::BasicRecoverAsync, amqp::TxCommit, amqp::TxRollback, amqp::TxSelect,
                  amqp::ConfirmSelect, amqp::ChannelFlow, amqp::ChannelClose>(*this, key,
                                                                              arguments)) {
    return;
  }
  session_.subscriptions().declaration_seen();
  if (!dispatch_to<amqp::ExchangeDeclare, amqp::ExchangeDelete, amqp::ExchangeBind,
                   amqp::ExchangeUnbind, amqp::QueueDeclare, amqp::QueueBind, amqp::QueueUnbind,
                   amqp::QueuePurge, amqp::QueueDelete>(topology_, key, arguments)) {
    fail(amqp::unimplemented_method());
  }
}

void Channel::malformed(const char* method, bool utf8) {
  if (!utf8) return fail_unprompted(amqp::frame_error("Malformed UTF-8 in shortstr"));
  fail(amqp::frame_error(fmt::format("malformed arguments of {}", method)));
}

// --- errors and the channel's own methods -------------------------------------------------------

void Channel::fail(amqp::AmqpError error) {
  if (session_.closed()) return;
  if (std::exchange(behind_, false)) {
    broken_ = true;
    session_.after_pending([this, error = std::move(error)] { fail(error); });
    return;
  }
  error.class_id = method_class_;
  error.method_id = method_id_;
  connection_.channel_failed(*this, error);
}

void Channel::fail_unprompted(amqp::AmqpError error) {
  method_class_ = 0;
  method_id_ = 0;
  fail(std::move(error));
}

void Channel::on_error(amqp::AmqpError error, ErrorCause cause) {
  cause == ErrorCause::kRequest ? fail(std::move(error)) : fail_unprompted(std::move(error));
}

void Channel::handle(const amqp::ChannelFlow& method) {
  if (!method.active) {
    fail(amqp::not_implemented("active=false"));
    return;
  }
  reply(amqp::ChannelFlowOk{.active = true});
}

void Channel::handle(const amqp::ChannelClose&) { connection_.channel_closed(*this); }

// --- confirms and transactions ------------------------------------------------------------------

void Channel::handle(const amqp::ConfirmSelect& method) {
  if (!session_.enable_confirms()) return fail(amqp::cannot_switch_tx_to_confirm());
  if (!method.nowait) reply(amqp::ConfirmSelectOk{});
}

void Channel::on_confirm(PublishId id, bool multiple, bool accepted) {
  if (accepted) return reply(amqp::BasicAck{.delivery_tag = id, .multiple = multiple});
  reply(amqp::BasicNack{.delivery_tag = id, .multiple = multiple, .requeue = false});
}

void Channel::handle(const amqp::TxSelect&) {
  if (!session_.enable_transactions()) return fail(amqp::cannot_switch_confirm_to_tx());
  transactional_ = true;
  reply(amqp::TxSelectOk{});
}

void Channel::handle(const amqp::TxCommit&) {
  release_uncommitted();
  session_.commit([this] { reply(amqp::TxCommitOk{}); });
}

void Channel::handle(const amqp::TxRollback&) {
  release_uncommitted();
  session_.roll_back([this] { reply(amqp::TxRollbackOk{}); });
}

// A message counts in full from its header on.
bool Channel::add_to_transaction() {
  const std::size_t keys = session_.publisher().extra_key_bytes();
  const std::size_t size = incoming_.message->footprint() + keys + TransactionBudget::kEntryBytes;
  if (auto reason = connection_.transactions().add(connection_.services(), size)) {
    fail(limit_exceeded(std::move(*reason)));
    return false;
  }
  uncommitted_bytes_ += size;
  uncommitted_keys_.set(uncommitted_keys_.size() + keys);
  return true;
}

void Channel::release_uncommitted() {
  if (!has_uncommitted()) return;
  connection_.transactions().release(std::exchange(uncommitted_bytes_, 0));
  uncommitted_keys_.set(0);
  connection_.services().body_turns.finished(connection_);
}

// --- publishing: method, header, body -----------------------------------------------------------

void Channel::handle(const amqp::BasicPublish& method) {
  if (method.immediate) {
    fail(amqp::not_implemented("immediate=true"));
    return;
  }
  if (connection_.services().alarms.any() && !connection_.continues_transaction(number())) {
    connection_.block_input();
  }
  incoming_.mandatory = method.mandatory;
  incoming_.route_size = static_cast<std::uint16_t>(method.route.size());
  if (incoming_.route.size() < method.route.size()) incoming_.route.resize(method.route.size());
  std::memcpy(incoming_.route.data(), method.route.data(), method.route.size());
  expect_ = Expect::kHeader;
}

void Channel::handle_header(const amqp::Frame& frame) {
  if (expect_ != Expect::kHeader) return unexpected_content_frame();
  amqp::ContentHeader header;
  if (!header.parse(frame.payload)) {
    if (frame.payload.size() >= amqp::ContentHeader::kFixedSize + 2) {
      return unexpected_content_frame();  // a weight: no content header of ours
    }
    return fail_unprompted(amqp::frame_error("content header is too short"));
  }
  if (header.class_id != amqp::BasicPublish::kClassId) {
    return fail(amqp::unexpected_frame(fmt::format(
        "expected content header for class 60, got one for class {} instead", header.class_id)));
  }
  incoming_.message = session_.begin_publish({{incoming_.route.data(), incoming_.route_size}},
                                             header.properties, header.body_size);
  if (!incoming_.message || (transactional_ && !add_to_transaction())) return;
  if (header.body_size == 0) {
    publish_complete();
  } else if (!connection_.services().alarms.memory() || check_unfinished()) {
    expect_ = Expect::kBody;
  }
}

bool Channel::check_unfinished() {
  const Refusal refusal = connection_.refuse_unfinished();
  if (refusal) fail(*refusal);
  return !refusal;
}

// What came is not what the publish in progress, or its absence, calls for.
void Channel::unexpected_content_frame() {
  switch (expect_) {
    case Expect::kMethod:
      return fail_unprompted(
          amqp::unexpected_frame("expected method frame, got non method frame instead"));
    case Expect::kHeader:
      return fail(amqp::unexpected_frame(
          "expected content header for class 60, got non content header frame instead"));
    case Expect::kBody:
      return fail(
          amqp::unexpected_frame("expected content body, got non content body frame instead"));
  }
}

void Channel::handle_body(const amqp::Frame& frame) {
  if (expect_ != Expect::kBody) {
    unexpected_content_frame();
    return;
  }
  if (frame.payload.size() > incoming_.message->body_missing()) {
    fail(amqp::frame_error(fmt::format("content body is longer than the {} bytes of its header",
                                       incoming_.message->body_size())));
    return;
  }
  incoming_.message->append_body(frame.payload);
  if (incoming_.message->body_complete()) {
    // A transaction keeps the turn until it ends.
    if (!transactional_) connection_.services().body_turns.finished(connection_);
    publish_complete();
  } else if (connection_.services().alarms.any()) {
    if (connection_.services().alarms.memory() && !check_unfinished()) return;
    connection_.body_under_alarm();
  }
}

void Channel::publish_complete() {
  expect_ = Expect::kMethod;
  const AuthorisedMessage message = std::move(incoming_.message);
  session_.publish(message, incoming_.mandatory);
}

void Channel::on_unroutable(const queue::Message& message) {
  constexpr amqp::ReplyCode kCode = amqp::ReplyCode::kNoRoute;
  amqp::write_return(connection_.out(), {.channel = number(),
                                         .reply_code = static_cast<std::uint16_t>(kCode),
                                         .frame_max = connection_.frame_max(),
                                         .reply_text = amqp::reply_code_name(kCode),
                                         .route = message.route(),
                                         .content = content_of(message)});
  connection_.output_added();
}

// --- consuming ----------------------------------------------------------------------------------

void Channel::handle(const amqp::BasicQos& method) {
  if (method.prefetch_size != 0) {
    return fail(amqp::prefetch_size_not_implemented(method.prefetch_size));
  }
  if (method.global) {
    session_.subscriptions().set_session_prefetch(method.prefetch_count);
  } else {
    session_.subscriptions().set_consumer_prefetch(method.prefetch_count,
                                                   connection_.client_expects_spec_qos());
  }
  reply(amqp::BasicQosOk{});
}

void Channel::handle(const amqp::BasicConsume& method) {
  const SessionServices& services = connection_.services();
  const std::string tag = method.consumer_tag.empty()
                              ? generate_name(services.shard.env().rng(), "amq.ctag-")
                              : std::string(method.consumer_tag);
  if (session_.has_consumer(tag)) return fail(amqp::consumer_tag_in_use(tag));
  const std::uint32_t most = services.config.consumer_max_per_channel;
  if (most != 0 && session_.subscriptions().size() >= most && method.queue != kReplyTo) {
    return fail(amqp::too_many_consumers(most));
  }
  const auto queue = topology_.queue_name(method.queue);
  if (!queue) return;
  const auto on_failover = amqp::find_in_table(method.arguments, "x-cancel-on-ha-failover");
  session_.subscribe(*queue,
                     {.tag = tag,
                      .no_ack = method.no_ack,
                      .exclusive = method.exclusive,
                      .accepts_cancel = connection_.client_can_hear_cancel(),
                      .cancel_on_failover = on_failover ? on_failover->as_bool() : std::nullopt,
                      .arguments = std::string(runtime::as_text(method.arguments))},
                     [this, tag, no_wait = method.nowait] {
                       if (!no_wait) reply(amqp::BasicConsumeOk{.consumer_tag = tag});
                     });
}

void Channel::handle(const amqp::BasicCancel& method) {
  const std::string tag(method.consumer_tag);
  session_.cancel(tag, [this, tag, no_wait = method.nowait] {
    if (!no_wait) reply(amqp::BasicCancelOk{.consumer_tag = tag});
  });
}

void Channel::on_consumer_cancelled(std::string_view consumer_tag) {
  reply(amqp::BasicCancel{.consumer_tag = consumer_tag, .nowait = true});
}

TimeoutNotice Channel::timeout_notice() const {
  return connection_.client_can_hear_cancel() ? TimeoutNotice::kCancel : TimeoutNotice::kError;
}

void Channel::on_deliveries(std::string_view consumer_tag,
                            std::span<const queue::Delivery> deliveries, DeliveryId first) {
  for (const queue::Delivery& delivery : deliveries) {
    const auto write = [&](const amqp::Content& content) {
      amqp::write_deliver(connection_.out(), {.channel = number(),
                                              .redelivered = delivery.redelivered,
                                              .frame_max = connection_.frame_max(),
                                              .delivery_tag = first++,
                                              .consumer_tag = consumer_tag,
                                              .route = delivery.message->route(),
                                              .content = content});
    };
    with_content(*delivery.message, delivery.delivery_count, connection_, write);
  }
  connection_.output_added();
}

void Channel::handle(const amqp::BasicGet& method) {
  const auto queue = topology_.queue_name(method.queue);
  if (!queue) return;
  session_.get(*queue, method.no_ack, [this](const queue::GetResult& result, DeliveryId id) {
    result.message ? write_got(result, id) : reply(amqp::BasicGetEmpty{});
  });
}

void Channel::write_got(const queue::GetResult& result, DeliveryId id) {
  const auto ready = std::min<std::uint64_t>(result.messages_ready, UINT32_MAX);
  const auto write = [&](const amqp::Content& content) {
    amqp::write_get_ok(connection_.out(), {.channel = number(),
                                           .redelivered = result.redelivered,
                                           .frame_max = connection_.frame_max(),
                                           .delivery_tag = id,
                                           .message_count = static_cast<std::uint32_t>(ready),
                                           .route = result.message->route(),
                                           .content = content});
  };
  with_content(*result.message, result.delivery_count, connection_, write);
  connection_.output_added();
}

// --- ack, nack, reject, recover -----------------------------------------------------------------

void Channel::handle(const amqp::BasicAck& method) {
  session_.settle(method.delivery_tag, method.multiple, Settlement::kAccept);
}

void Channel::handle(const amqp::BasicNack& method) {
  session_.settle(method.delivery_tag, method.multiple,
                  method.requeue ? Settlement::kReturn : Settlement::kReject);
}

void Channel::handle(const amqp::BasicReject& method) {
  session_.settle(method.delivery_tag, false,
                  method.requeue ? Settlement::kRequeue : Settlement::kReject);
}

void Channel::handle(const amqp::BasicRecover& method) {
  if (requeue_all(method.requeue)) reply(amqp::BasicRecoverOk{});
}

void Channel::handle(const amqp::BasicRecoverAsync& method) { requeue_all(method.requeue); }

bool Channel::requeue_all(bool requeue) {
  requeue ? session_.requeue_all() : fail(amqp::not_implemented("requeue=false"));
  return requeue;
}

}  // namespace ringtail::broker
