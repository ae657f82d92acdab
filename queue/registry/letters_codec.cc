#include "queue/registry/letters_codec.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <type_traits>
#include <utility>

#include "broker/runtime/letter_header.h"
#include "queue/common/letters.h"
#include "queue/common/letters.pb.h"
#include "queue/common/message_wire.h"
#include "queue/common/return_counts.h"
#include "queue/mirror/letters.h"
#include "queue/registry/claims_wire.h"
#include "queue/registry/stream_wire.h"
#include "queue/store/format_parts.h"
#include "queue/stream/letters.h"

namespace ringtail::queue {

using runtime::EncodedLetter;
using runtime::Fault;
using runtime::Letter;
using runtime::LetterPtr;
using runtime::Octets;
using runtime::Result;
using store::ByteReader;
using store::write_varint;

namespace {

constexpr Fault kNoMessage = "a message that is truncated or invalid";

enum : std::uint8_t { kRedelivered = 1, kHasCount = 2, kHasNumber = 4, kAllDeliveryFlags = 7 };
constexpr std::size_t kDeliveryHeadMax = 1 + 4 * store::ByteBuffer::kVarintMax + kMessageHeadMax;
constexpr std::size_t kDeliveryHeadMin = 3 + kMessageHeadMin;

runtime::Status corrupt(const char* why) {
  return {runtime::Code::kCorrupt, std::string("an inter-node queue message: ") + why};
}

// --- fields that several letters have -----------------------------------------------------------

template <typename Header>
Fault take_answer(const Header& header, Answer& answer) {
  static_assert(wire::Answer_MAX == static_cast<int>(Answer::kUnavailable));
  if (!wire::Answer_IsValid(header.answer())) return "an unknown answer";
  answer = static_cast<Answer>(header.answer());
  return nullptr;
}
template <typename Header>
void put_answer(Answer answer, Header& header) {
  header.set_answer(static_cast<wire::Answer>(answer));
}

// Consume, Credit.
template <typename LetterType, typename Header>
void put_limits(const LetterType& letter, Header& header) {
  header.set_window_bytes(letter.window_bytes);
  if (letter.delivery_limit != kNoDeliveryLimit) header.set_delivery_limit(letter.delivery_limit);
  if (letter.channel_limit != kNoDeliveryLimit) header.set_channel_limit(letter.channel_limit);
}
template <typename LetterType, typename Header>
void take_limits(const Header& header, LetterType& letter) {
  letter.window_bytes = header.window_bytes();
  letter.delivery_limit = header.has_delivery_limit() ? header.delivery_limit() : kNoDeliveryLimit;
  letter.channel_limit = header.has_channel_limit() ? header.channel_limit() : kNoDeliveryLimit;
}

using queue::put;  // claims_wire.h, stream_wire.h
using queue::take;

// --- put(): a letter into its header; take(): back ----------------------------------------------

void put(const Consume& letter, wire::Consume& header) {
  header.set_request(letter.request);
  header.set_consumer(letter.consumer);
  header.set_tag(letter.tag);
  header.set_no_ack(letter.no_ack);
  header.set_exclusive(letter.exclusive);
  header.set_numbered(letter.numbered);
  header.set_rank(letter.rank);
  header.set_served_epoch(letter.served_epoch);
  header.set_priority(letter.priority);
  header.set_prefetch(letter.prefetch);
  put_limits(letter, header);
  if (letter.stream) put(*letter.stream, *header.mutable_stream());
}
Fault take(const wire::Consume& header, Consume& letter) {
  if (header.tag().size() > runtime::kShortStringMax) return "a consumer tag that is too long";
  letter.request = header.request();
  letter.consumer = header.consumer();
  letter.tag = header.tag();
  letter.no_ack = header.no_ack();
  letter.exclusive = header.exclusive();
  letter.numbered = header.numbered();
  letter.rank = header.rank();
  letter.served_epoch = header.served_epoch();
  letter.priority = header.priority();
  letter.prefetch = header.prefetch();
  take_limits(header, letter);
  return header.has_stream() ? take(header.stream(), letter.stream.emplace()) : nullptr;
}

template <typename LetterType>
void put(const LetterType& letter, wire::OfConsumer& header) {
  if constexpr (requires { letter.request; }) header.set_request(letter.request);
  if constexpr (requires { letter.annotations_refused; }) {
    header.set_annotations_refused(letter.annotations_refused);
    header.set_dismissed(letter.dismissed);
  }
  header.set_consumer(letter.consumer);
}
template <typename LetterType>
Fault take(const wire::OfConsumer& header, LetterType& letter) {
  if constexpr (requires { letter.annotations_refused; }) {
    letter.annotations_refused = header.annotations_refused();
    letter.dismissed = header.dismissed();
  }
  if constexpr (requires { letter.request; }) letter.request = header.request();
  letter.consumer = header.consumer();
  return nullptr;
}

void put(const Get& letter, wire::Get& header) {
  header.set_request(letter.request);
  header.set_no_ack(letter.no_ack);
}
Fault take(const wire::Get& header, Get& letter) {
  letter.request = header.request();
  letter.no_ack = header.no_ack();
  return nullptr;
}

template <typename LetterType>
constexpr bool LetterType::*kFlag = nullptr;
template <>
constexpr bool Ack::*kFlag<Ack> = &Ack::rejected;
template <>
constexpr bool Requeue::*kFlag<Requeue> = &Requeue::redelivered;

template <typename LetterType>
void put(const LetterType& letter, wire::Tokens& header) {
  header.set_flag(letter.*kFlag<LetterType>);
  if constexpr (std::is_same_v<LetterType, Requeue>) {
    header.set_released(letter.released);
    header.set_returned(letter.returned);
  }
  header.mutable_tokens()->Add(letter.tokens.begin(), letter.tokens.end());
}
template <typename LetterType>
Fault take(const wire::Tokens& header, LetterType& letter) {
  letter.*kFlag<LetterType> = header.flag();
  if constexpr (std::is_same_v<LetterType, Requeue>) {
    letter.released = header.released();
    letter.returned = header.returned();
  }
  letter.tokens.assign(header.tokens().begin(), header.tokens().end());
  return nullptr;
}

void put(const Annotate& letter, wire::Annotate& header) {
  header.set_token(letter.token);
  header.set_annotations(letter.annotations);
}
Fault take(const wire::Annotate& header, Annotate& letter) {
  letter.token = header.token();
  letter.annotations = header.annotations();
  return nullptr;
}

// Withdraw, Withdrawn.
template <typename LetterType>
void put(const LetterType& letter, wire::Positions& header) {
  header.set_request(letter.request);
  if constexpr (requires { letter.answer; }) put_answer(letter.answer, header);
  header.mutable_positions()->Add(letter.positions.begin(), letter.positions.end());
}
template <typename LetterType>
Fault take(const wire::Positions& header, LetterType& letter) {
  const auto& positions = header.positions();
  if (static_cast<std::size_t>(positions.size()) > kWithdrawPositionsMax) {
    return "too many positions";
  }
  if (std::adjacent_find(positions.begin(), positions.end(), std::greater_equal<>()) !=
      positions.end()) {
    return "positions that are not ascending";
  }
  letter.request = header.request();
  letter.positions.assign(positions.begin(), positions.end());
  if constexpr (requires { letter.answer; }) return take_answer(header, letter.answer);
  return nullptr;
}

void put(const Credit& letter, wire::Credit& header) {
  header.set_consumer(letter.consumer);
  header.set_written_messages(letter.written_messages);
  header.set_written_bytes(letter.written_bytes);
  put_limits(letter, header);
  header.set_paused(letter.paused);
  if (letter.prefetch) header.set_prefetch(*letter.prefetch);
}
Fault take(const wire::Credit& header, Credit& letter) {
  letter.consumer = header.consumer();
  letter.written_messages = header.written_messages();
  letter.written_bytes = header.written_bytes();
  take_limits(header, letter);
  letter.paused = header.paused();
  if (header.has_prefetch()) letter.prefetch = header.prefetch();
  return nullptr;
}

template <typename LetterType>
void put(const LetterType& letter, wire::Request& header) {
  header.set_request(letter.request);
  if constexpr (std::is_same_v<LetterType, Purge>) header.set_first_request(letter.first_request);
}
template <typename LetterType>
Fault take(const wire::Request& header, LetterType& letter) {
  letter.request = header.request();
  if constexpr (std::is_same_v<LetterType, Purge>) letter.first_request = header.first_request();
  return nullptr;
}

void put(const Inspect& letter, wire::Inspect& header) {
  header.set_request(letter.request);
  header.set_counts_as_use(letter.counts_as_use);
  header.set_awaits_acks(letter.awaits_acks);
  header.set_source(letter.source.value);
}
Fault take(const wire::Inspect& header, Inspect& letter) {
  letter.request = header.request();
  letter.counts_as_use = header.counts_as_use();
  letter.awaits_acks = header.awaits_acks();
  letter.source = Qid{header.source()};
  return nullptr;
}

void put(const Delete& letter, wire::Delete& header) {
  header.set_request(letter.request);
  header.set_if_unused(letter.if_unused);
  header.set_if_empty(letter.if_empty);
  header.set_by_operator(letter.by_operator);
}
Fault take(const wire::Delete& header, Delete& letter) {
  letter.request = header.request();
  letter.if_unused = header.if_unused();
  letter.if_empty = header.if_empty();
  letter.by_operator = header.by_operator();
  return nullptr;
}

void put(const ChannelGone& letter, wire::ChannelGone& header) {
  header.set_request(letter.request);
  header.set_source(letter.source.value);
  header.set_may_repeat(letter.may_repeat);
  if (!letter.wants_notice) return;
  header.mutable_notify()->set_node(letter.notify.node.value);
  header.mutable_notify()->set_shard(letter.notify.shard.value);
  header.mutable_notify()->set_actor(letter.notify.actor.value);
}
Fault take(const wire::ChannelGone& header, ChannelGone& letter) {
  letter.request = header.request();
  letter.source = Qid{header.source()};
  letter.may_repeat = header.may_repeat();
  letter.wants_notice = header.has_notify();
  if (!letter.wants_notice) return nullptr;
  if (header.notify().shard() > std::numeric_limits<std::uint16_t>::max()) {
    return "a shard's number that is too large";
  }
  letter.notify = {runtime::NodeId{header.notify().node()},
                   runtime::ShardId{static_cast<std::uint16_t>(header.notify().shard())},
                   runtime::ActorId{header.notify().actor()}};
  return nullptr;
}

void put(const Browse& letter, wire::Browse& header) {
  header.set_request(letter.request);
  header.set_after(letter.range.after);
  header.set_skip(letter.range.skip);
  header.set_count(letter.range.count);
  header.set_body_limit(letter.range.body_limit);
  header.set_everything(letter.range.everything);
  header.set_above(letter.range.above);
  header.set_keys(letter.range.keys);
  header.set_up_to(letter.range.up_to);
  header.set_history(letter.range.history);
}
Fault take(const wire::Browse& header, Browse& letter) {
  letter.request = header.request();
  letter.range = {header.after(), header.skip(), header.count(), header.body_limit()};
  letter.range.everything = header.everything();
  letter.range.above = header.above();
  letter.range.keys = header.keys();
  letter.range.up_to = header.up_to();
  letter.range.history = header.history();
  return nullptr;
}

void put(const Take& letter, wire::Take& header) {
  header.set_request(letter.request);
  header.set_count(letter.count);
  header.set_up_to(letter.up_to);
}
Fault take(const wire::Take& header, Take& letter) {
  letter.request = header.request();
  letter.count = header.count();
  letter.up_to = header.up_to();
  return nullptr;
}

void put(const Settled& letter, wire::Settled& header) {
  header.set_up_to(letter.up_to);
  header.set_held_from(letter.held_from);
  header.set_missing(letter.missing);
  header.mutable_rejected()->Add(letter.rejected.begin(), letter.rejected.end());
}
Fault take(const wire::Settled& header, Settled& letter) {
  letter.up_to = header.up_to();
  letter.held_from = header.held_from();
  letter.missing = header.missing();
  letter.rejected.assign(header.rejected().begin(), header.rejected().end());
  return std::is_sorted(letter.rejected.begin(), letter.rejected.end())
             ? nullptr
             : "refused numbers out of their order";
}

void put(const ConsumeOk& letter, wire::ConsumeOk& header) {
  header.set_rank(letter.rank);
  header.set_request(letter.request);
  header.set_consumer(letter.consumer);
  put_answer(letter.answer, header);
  header.set_consumer_timeout_ms(letter.consumer_timeout_ms);
}
Fault take(const wire::ConsumeOk& header, ConsumeOk& letter) {
  letter.rank = header.rank();
  letter.request = header.request();
  letter.consumer = header.consumer();
  letter.consumer_timeout_ms = header.consumer_timeout_ms();
  return take_answer(header, letter.answer);
}

// Purged, DeleteResult.
template <typename LetterType>
void put(const LetterType& letter, wire::Counted& header) {
  header.set_request(letter.request);
  put_answer(letter.answer, header);
  header.set_messages(letter.messages);
}
template <typename LetterType>
Fault take(const wire::Counted& header, LetterType& letter) {
  letter.request = header.request();
  letter.messages = header.messages();
  return take_answer(header, letter.answer);
}

// Another version may know more of them, or fewer.
template <typename Field, typename Numbers>
void take_numbers(const Field& field, Numbers& numbers) {
  const auto known = std::min(numbers.size(), static_cast<std::size_t>(field.size()));
  std::copy_n(field.begin(), known, numbers.begin());
}

void put(const FeatureStats& stats, wire::FeatureStats& header) {
  header.set_retries_waiting(stats.retries_waiting);
  header.set_next_retry_ms(stats.next_retry_ms);
  header.set_groups_active(stats.groups_active);
  header.set_groups_blocked(stats.groups_blocked);
  header.set_messages_blocked(stats.messages_blocked);
  header.set_look_ahead_exhausted(stats.look_ahead_exhausted);
  header.set_retry_limit_reached(stats.retry_limit_reached);
  header.set_deduplication_keys(stats.deduplication_keys);
  header.set_duplicates(stats.duplicates);
  header.set_keys_evicted(stats.keys_evicted);
  header.set_keys_refused(stats.keys_refused);
  header.set_ready_high(stats.ready_high);
  header.set_ready_returned(stats.ready_returned);
  header.set_publishers(stats.publishers);
}
FeatureStats feature_stats_in(const wire::FeatureStats& header) {
  return {.retries_waiting = header.retries_waiting(),
          .next_retry_ms = header.next_retry_ms(),
          .groups_active = header.groups_active(),
          .groups_blocked = header.groups_blocked(),
          .messages_blocked = header.messages_blocked(),
          .look_ahead_exhausted = header.look_ahead_exhausted(),
          .retry_limit_reached = header.retry_limit_reached(),
          .deduplication_keys = header.deduplication_keys(),
          .duplicates = header.duplicates(),
          .keys_evicted = header.keys_evicted(),
          .keys_refused = header.keys_refused(),
          .ready_high = header.ready_high(),
          .ready_returned = header.ready_returned(),
          .publishers = header.publishers()};
}

void put(const Inspected& letter, wire::Inspected& header) {
  header.set_request(letter.request);
  put_answer(letter.answer, header);
  header.set_messages_ready(letter.messages_ready);
  header.set_messages_unacknowledged(letter.messages_unacknowledged);
  header.set_message_bytes_ready(letter.message_bytes_ready);
  header.set_message_bytes_unacknowledged(letter.message_bytes_unacknowledged);
  header.set_messages_persistent(letter.messages_persistent);
  header.set_message_bytes_persistent(letter.message_bytes_persistent);
  header.set_consumers(letter.consumers);
  header.set_messages_synced(letter.messages_synced);
  header.set_idle_ms(letter.idle_ms);
  header.set_messages_paged_out(letter.messages_paged_out);
  header.set_head_timestamp(letter.head_timestamp);
  header.set_messages_dlx(letter.messages_dlx);
  header.set_message_bytes_dlx(letter.message_bytes_dlx);
  header.set_source_mark(letter.source_mark);
  if (letter.features != FeatureStats()) put(letter.features, *header.mutable_features());
  header.mutable_counts()->Assign(letter.counts.all.begin(), letter.counts.all.end());
  header.mutable_rates()->Assign(letter.rates.begin(), letter.rates.end());
}
Fault take(const wire::Inspected& header, Inspected& letter) {
  letter.request = header.request();
  letter.messages_ready = header.messages_ready();
  letter.messages_unacknowledged = header.messages_unacknowledged();
  letter.message_bytes_ready = header.message_bytes_ready();
  letter.message_bytes_unacknowledged = header.message_bytes_unacknowledged();
  letter.messages_persistent = header.messages_persistent();
  letter.message_bytes_persistent = header.message_bytes_persistent();
  letter.consumers = header.consumers();
  letter.messages_synced = header.messages_synced();
  letter.idle_ms = header.idle_ms();
  letter.messages_paged_out = header.messages_paged_out();
  letter.head_timestamp = header.head_timestamp();
  letter.messages_dlx = header.messages_dlx();
  letter.message_bytes_dlx = header.message_bytes_dlx();
  letter.source_mark = header.source_mark();
  letter.features = feature_stats_in(header.features());
  take_numbers(header.counts(), letter.counts.all);
  take_numbers(header.rates(), letter.rates);
  return take_answer(header, letter.answer);
}

// --- letters with messages: put_messages() and take_messages() ----------------------------------

void put_messages(const Publish& letter, wire::Publish& header, runtime::LetterBody& octets) {
  header.set_first_number(letter.first_number);
  header.set_waits(letter.waits);
  header.set_after(letter.after);
  header.set_moved(letter.moved);
  header.set_source(letter.source.value);
  header.set_count(static_cast<std::uint32_t>(letter.messages.size()));
  std::string& heads = *header.mutable_heads();
  std::uint8_t head[kMessageHeadMax];
  for (const MessageRef& message : letter.messages) {
    const std::uint8_t* const end = write_message_head(head, *message);
    heads.append(reinterpret_cast<const char*>(head), static_cast<std::size_t>(end - head));
    put_detachable_octets(*message, octets);
  }
}
Fault take_messages(const wire::Publish& header, OctetReader& octets, Publish& letter) {
  letter.first_number = header.first_number();
  letter.waits = header.waits();
  letter.moved = header.moved();
  letter.after = header.after();
  letter.source = Qid{header.source()};
  if (letter.first_number == 0) return "a publish without a number";
  ByteReader heads(runtime::as_bytes(header.heads()));
  if (header.count() > heads.left() / kMessageHeadMin) return "more messages than heads";
  letter.messages.reserve(header.count());
  for (std::uint32_t i = 0; i < header.count(); ++i) {
    letter.messages.push_back(octets.take_message(heads));
    if (!letter.messages.back()) return kNoMessage;
  }
  return heads.at_end() ? nullptr : "more heads than messages";
}

// Deliver, Taken.
template <typename LetterType, typename Header>
void put_deliveries(const LetterType& letter, Header& header, runtime::LetterBody& octets) {
  header.set_count(static_cast<std::uint32_t>(letter.deliveries.size()));
  std::string& heads = *header.mutable_heads();
  std::uint8_t head[kDeliveryHeadMax];
  for (const Delivery& delivery : letter.deliveries) {
    std::uint8_t* at = head;
    *at++ = static_cast<std::uint8_t>((delivery.redelivered ? kRedelivered : 0) |
                                      (delivery.delivery_count != 0 ? kHasCount : 0) |
                                      (delivery.number != 0 ? kHasNumber : 0));
    at = write_varint(at, delivery.consumer);
    at = write_varint(at, delivery.token);
    if (delivery.delivery_count != 0)
      at =
          write_varint(at, ReturnCount{delivery.delivery_count, delivery.released_count}.encoded());
    if (delivery.number != 0) at = write_varint(at, delivery.number);
    at = write_message_head(at, *delivery.message);
    heads.append(reinterpret_cast<const char*>(head), static_cast<std::size_t>(at - head));
    put_detachable_octets(*delivery.message, octets);
  }
}
Fault take_delivery(ByteReader& heads, OctetReader& octets, Delivery& delivery) {
  const std::uint8_t flags = heads.get_octet();
  if ((flags & ~kAllDeliveryFlags) != 0) return "an unknown flag of a delivery";
  delivery.redelivered = (flags & kRedelivered) != 0;
  const std::uint64_t consumer = heads.get_varint();
  delivery.token = heads.get_varint();
  const std::uint64_t count = (flags & kHasCount) != 0 ? heads.get_varint() : 0;
  if ((flags & kHasNumber) != 0) delivery.number = heads.get_varint();
  if (consumer > std::numeric_limits<ConsumerId>::max()) return "a consumer's id is too large";
  const ReturnCount returns = ReturnCount::decode(count);
  if (returns.encoded() != count || returns.released > returns.times)
    return "a delivery count is too large";
  delivery.consumer = static_cast<ConsumerId>(consumer);
  delivery.delivery_count = returns.times;
  delivery.released_count = returns.released;
  delivery.message = octets.take_message(heads);
  return delivery.message ? nullptr : kNoMessage;
}
template <typename LetterType, typename Header>
Fault take_deliveries(const Header& header, OctetReader& octets, LetterType& letter) {
  ByteReader heads(runtime::as_bytes(header.heads()));
  if (header.count() > heads.left() / kDeliveryHeadMin) return "more deliveries than heads";
  letter.deliveries.resize(header.count());
  for (Delivery& delivery : letter.deliveries) {
    if (const Fault fault = take_delivery(heads, octets, delivery)) return fault;
  }
  return heads.at_end() ? nullptr : "more heads than deliveries";
}

void put_messages(const Deliver& letter, wire::Deliver& header, runtime::LetterBody& octets) {
  put_deliveries(letter, header, octets);
  if (letter.deliveries.empty() || letter.deliveries.front().position == 0) return;
  auto& positions = *header.mutable_positions();
  positions.Reserve(static_cast<int>(letter.deliveries.size()));
  for (const Delivery& delivery : letter.deliveries)
    positions.AddAlreadyReserved(delivery.position);
}
Fault take_messages(const wire::Deliver& header, OctetReader& octets, Deliver& letter) {
  if (const Fault fault = take_deliveries(header, octets, letter)) return fault;
  if (header.positions().empty()) return nullptr;
  if (static_cast<std::uint32_t>(header.positions_size()) != header.count()) {
    return "not one position for each delivery";
  }
  auto position = header.positions().begin();
  for (Delivery& delivery : letter.deliveries) delivery.position = *position++;
  return nullptr;
}

void put_messages(const Taken& letter, wire::Taken& header, runtime::LetterBody& octets) {
  header.set_request(letter.request);
  put_answer(letter.answer, header);
  header.set_up_to(letter.up_to);
  header.set_messages_ready(letter.messages_ready);
  header.set_passed(letter.passed);
  header.set_finished(letter.finished);
  put_deliveries(letter, header, octets);
}
Fault take_messages(const wire::Taken& header, OctetReader& octets, Taken& letter) {
  letter.request = header.request();
  letter.up_to = header.up_to();
  letter.messages_ready = header.messages_ready();
  letter.passed = header.passed();
  letter.finished = header.finished();
  if (const Fault fault = take_deliveries(header, octets, letter)) return fault;
  return take_answer(header, letter.answer);
}

void put_messages(const Browsed& letter, wire::Browsed& header, runtime::OutChain& octets) {
  header.set_request(letter.request);
  put_answer(letter.answer, header);
  header.set_skipped(letter.page.skipped);
  header.set_last(letter.page.last);
  header.set_more(letter.page.more);
  header.set_messages_ready(letter.page.messages_ready);
  header.set_up_to(letter.page.up_to);
  header.set_forwarded_up_to(letter.page.forwarded_up_to);
  for (const BrowsedMessage& one : letter.page.messages) {
    wire::Browsed::Entry& entry = *header.add_entries();
    entry.set_position(one.position);
    entry.set_body_size(one.body_size);
    entry.set_redelivered(one.redelivered);
    entry.set_delivery_count(one.delivery_count);
    if (one.expires_in_ms) entry.set_expires_in_ms(*one.expires_in_ms);
    encode_message(*one.message, *entry.mutable_head(), octets);
  }
}
Fault take_messages(const wire::Browsed& header, OctetReader& octets, Browsed& letter) {
  letter.request = header.request();
  letter.page = {{}, header.skipped(), header.last(), header.more(), header.messages_ready()};
  letter.page.up_to = header.up_to();
  letter.page.forwarded_up_to = header.forwarded_up_to();
  for (const wire::Browsed::Entry& entry : header.entries()) {
    if (entry.delivery_count() > std::numeric_limits<std::uint16_t>::max()) {
      return "a delivery count is too large";
    }
    BrowsedMessage one{entry.position(), entry.body_size(), entry.redelivered(),
                       static_cast<std::uint16_t>(entry.delivery_count())};
    if (entry.has_expires_in_ms()) one.expires_in_ms = entry.expires_in_ms();
    ByteReader head(runtime::as_bytes(entry.head()));
    one.message = octets.take_message(head);
    if (!one.message || !head.at_end()) return kNoMessage;
    letter.page.messages.push_back(std::move(one));
  }
  return take_answer(header, letter.answer);
}

template <typename LetterType>
void put_messages(const LetterType& letter, wire::Feed& header, runtime::OutChain& octets) {
  header.set_request(letter.request);
  if constexpr (requires { letter.answer; }) put_answer(letter.answer, header);
  if (letter.payload) encode_message(*letter.payload, *header.mutable_head(), octets);
}
template <typename LetterType>
Fault take_messages(const wire::Feed& header, OctetReader& octets, LetterType& letter) {
  letter.request = header.request();
  if (!header.head().empty()) {
    ByteReader head(runtime::as_bytes(header.head()));
    letter.payload = octets.take_message(head);
    if (!letter.payload || !head.at_end()) return kNoMessage;
  }
  if constexpr (requires { letter.answer; }) return take_answer(header, letter.answer);
  return nullptr;
}

void put_messages(const GetResult& letter, wire::GetResult& header, runtime::OutChain& octets) {
  header.set_request(letter.request);
  put_answer(letter.answer, header);
  header.set_redelivered(letter.redelivered);
  header.set_position(letter.position);
  header.set_delivery_count(letter.delivery_count);
  header.set_token(letter.token);
  header.set_messages_ready(letter.messages_ready);
  header.set_consumer_timeout_ms(letter.consumer_timeout_ms);
  if (letter.message) encode_message(*letter.message, *header.mutable_head(), octets);
}
Fault take_messages(const wire::GetResult& header, OctetReader& octets, GetResult& letter) {
  letter.request = header.request();
  letter.redelivered = header.redelivered();
  letter.position = header.position();
  if (header.delivery_count() > std::numeric_limits<std::uint16_t>::max()) {
    return "a delivery count is too large";
  }
  letter.delivery_count = static_cast<std::uint16_t>(header.delivery_count());
  letter.token = header.token();
  letter.messages_ready = header.messages_ready();
  letter.consumer_timeout_ms = header.consumer_timeout_ms();
  if (!header.head().empty()) {
    ByteReader head(runtime::as_bytes(header.head()));
    letter.message = octets.take_message(head);
    if (!letter.message || !head.at_end()) return kNoMessage;
  }
  return take_answer(header, letter.answer);
}

// --- codecs -------------------------------------------------------------------------------------

template <typename Header, typename LetterType>
concept HasMessages = requires(const LetterType& letter, Header& header, EncodedLetter& out) {
  put_messages(letter, header, out.body);
};

template <typename Header>
concept HasEpoch = requires(const Header& header) {
  header.epoch();
};

template <typename LetterType, typename Header>
void encode(const Letter& letter, EncodedLetter& out) {
  const auto& own = static_cast<const LetterType&>(letter);
  Header header;
  header.set_qid(own.qid.value);
  if constexpr (HasEpoch<Header>) header.set_epoch(own.epoch);
  if constexpr (HasMessages<Header, LetterType>) {
    put_messages(own, header, out.body);
  } else {
    put(own, header);
  }
  runtime::write_header(header, out);
}

template <typename LetterType, typename Header>
Result<LetterPtr> decode_detached(std::string_view bytes, Octets body,
                                  std::span<runtime::DetachedBody> detached) {
  Header header;
  if (!runtime::read_header(bytes, header)) return corrupt("an invalid header");
  if (header.qid() == 0 || (header.qid() & runtime::kInventedActorBit) != 0) {
    return corrupt("a number that no queue has");
  }
  auto letter = std::make_unique<LetterType>(Qid{header.qid()});
  if constexpr (HasEpoch<Header>) letter->epoch = header.epoch();
  OctetReader octets(body, detached);
  Fault fault = nullptr;
  if constexpr (HasMessages<Header, LetterType>) {
    fault = take_messages(header, octets, *letter);
  } else {
    fault = take(header, *letter);
  }
  if (fault == nullptr && !octets.at_end()) fault = "more bytes than its messages have";
  if (fault != nullptr) return corrupt(fault);
  return LetterPtr(std::move(letter));
}

template <typename LetterType, typename Header>
Result<LetterPtr> decode(std::string_view bytes, Octets body) {
  return decode_detached<LetterType, Header>(bytes, body, {});
}

template <typename LetterType, typename Header>
constexpr runtime::LetterCodec kCodec{
    &encode<LetterType, Header>, &decode<LetterType, Header>,
    HasMessages<Header, LetterType> ? &decode_detached<LetterType, Header> : nullptr};

}  // namespace

void encode_message(const Message& message, std::string& head, runtime::OutChain& octets) {
  std::uint8_t buffer[kMessageHeadMax];
  const std::uint8_t* const end = write_message_head(buffer, message);
  head.assign(reinterpret_cast<const char*>(buffer), static_cast<std::size_t>(end - buffer));
  put_message_octets(message, octets);
}

Result<MessageRef> decode_message(std::string_view head, Octets octets) {
  ByteReader heads(runtime::as_bytes(head));
  ByteReader body(octets);
  MessageRef message = take_message(heads, body);
  if (!message || !heads.at_end() || !body.at_end()) return corrupt(kNoMessage);
  return message;
}

void add_codecs(runtime::LetterCodecs& codecs) {
  codecs.add(kPublish, kCodec<Publish, wire::Publish>);
  codecs.add(kConsume, kCodec<Consume, wire::Consume>);
  codecs.add(kCancel, kCodec<Cancel, wire::OfConsumer>);
  codecs.add(kGet, kCodec<Get, wire::Get>);
  codecs.add(kAck, kCodec<Ack, wire::Tokens>);
  codecs.add(kRequeue, kCodec<Requeue, wire::Tokens>);
  codecs.add(kCredit, kCodec<Credit, wire::Credit>);
  codecs.add(kPurge, kCodec<Purge, wire::Request>);
  codecs.add(kInspect, kCodec<Inspect, wire::Inspect>);
  codecs.add(kDelete, kCodec<Delete, wire::Delete>);
  codecs.add(kChannelGone, kCodec<ChannelGone, wire::ChannelGone>);
  codecs.add(kSettled, kCodec<Settled, wire::Settled>);
  codecs.add(kConsumeOk, kCodec<ConsumeOk, wire::ConsumeOk>);
  codecs.add(kCancelOk, kCodec<CancelOk, wire::OfConsumer>);
  codecs.add(kDeliver, kCodec<Deliver, wire::Deliver>);
  codecs.add(kGetResult, kCodec<GetResult, wire::GetResult>);
  codecs.add(kPurged, kCodec<Purged, wire::Counted>);
  codecs.add(kInspected, kCodec<Inspected, wire::Inspected>);
  codecs.add(kDeleteResult, kCodec<DeleteResult, wire::Counted>);
  codecs.add(kCancelled, kCodec<Cancelled, wire::OfConsumer>);
  codecs.add(kResumed, kCodec<Resumed, wire::OfConsumer>);
  codecs.add(kChannelForgotten, kCodec<ChannelForgotten, wire::Request>);
  codecs.add(kBrowse, kCodec<Browse, wire::Browse>);
  codecs.add(kTake, kCodec<Take, wire::Take>);
  codecs.add(kBrowsed, kCodec<Browsed, wire::Browsed>);
  codecs.add(kTaken, kCodec<Taken, wire::Taken>);
  codecs.add(kAnnotate, kCodec<Annotate, wire::Annotate>);
  codecs.add(kStreamCall, kCodec<StreamCall, wire::StreamCall>);
  codecs.add(kStreamReply, kCodec<StreamReply, wire::StreamReply>);
  codecs.add(kStreamSeek, kCodec<StreamSeek, wire::StreamSeek>);
  codecs.add(kStreamNotice, kCodec<StreamNotice, wire::StreamNotice>);
  codecs.add(kWithdraw, kCodec<Withdraw, wire::Positions>);
  codecs.add(kWithdrawn, kCodec<Withdrawn, wire::Positions>);
  codecs.add(kReclaim, kCodec<Reclaim, wire::Reclaim>);
  codecs.add(kReclaimed, kCodec<Reclaimed, wire::Reclaimed>);
  codecs.add(kCommitSettlements, kCodec<CommitSettlements, wire::Request>);
  codecs.add(kSettlementsCommitted, kCodec<SettlementsCommitted, wire::Request>);
  codecs.add(kDeliveredBefore, kCodec<DeliveredBefore, wire::DeliveredBefore>);
  codecs.add(kFeedRequest, kCodec<FeedRequest, wire::Feed>);
  codecs.add(kFeedReply, kCodec<FeedReply, wire::Feed>);
  add_mirror_codecs(codecs);
  stream::add_codecs(codecs);
  gm::add_codecs(codecs);
}

}  // namespace ringtail::queue
