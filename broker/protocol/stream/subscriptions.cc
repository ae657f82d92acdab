#include "broker/protocol/stream/subscriptions.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>

#include "broker/protocol/stream/super_stream.h"
#include "broker/runtime/text/parse_number.h"
#include "queue/common/stream_batch.h"

namespace ringtail::broker {

namespace {

// As RabbitMQ names them, followed by the subscription's id.
constexpr std::string_view kSubscriptionTagPrefix = "stream.subid-";
constexpr std::size_t kSubscriptionPropertyBytesMax = std::size_t{64} * 1024;

queue::StreamStart start_of_spec(const stream::OffsetSpec& spec) {
  using Kind = queue::StreamStart::Kind;
  using Type = stream::OffsetSpec::Type;
  switch (spec.type) {
    case Type::kFirst:
      return {Kind::kFirst};
    case Type::kLast:
      return {Kind::kLast};
    case Type::kOffset:
      return {Kind::kOffset, spec.value};
    case Type::kTime:
      return {Kind::kTime, spec.value};
    case Type::kNone:
    case Type::kNext:
      break;
  }
  return {Kind::kNext};
}

std::size_t size_of_properties(const stream::Properties& properties) {
  std::size_t size = 0;
  for (const auto& [key, value] : properties) size += key.size() + value.size();
  return size;
}

}  // namespace

bool StreamSubscriptions::read_properties(const stream::Command& command,
                                          queue::StreamReading& reading) {
  bool single_active = false;
  std::size_t longest = 0;
  std::string_view name;
  std::optional<std::string_view> super_stream;
  for (const auto& [key, value] : command.properties) {
    if (key == "single-active-consumer") single_active = value == "true";
    if (key == "match-unfiltered") reading.match_unfiltered = value == "true";
    if (key == "super-stream") super_stream = value;
    if (key == "name") name = value;
    if (key.starts_with("filter.")) reading.filter_values.emplace_back(value);
    if (key == "name" || key.starts_with("filter.")) longest = std::max(longest, value.size());
  }
  const char* const fault =
      size_of_properties(command.properties) > kSubscriptionPropertyBytesMax
          ? "its properties have more than 64 KiB"
      : longest > queue::kStreamNameMax ? "its name or a filter value has more than 255 bytes"
      : reading.filter_values.size() > queue::kStreamFilterValuesMax
          ? "it has more than 1024 filter values"
      : single_active && name.empty() ? "a single active consumer needs the property 'name'"
                                      : nullptr;
  if (fault != nullptr) {
    return client_.refuse(stream::Code::kPreconditionFailed,
                          fmt::format("subscription {} is refused: {}", command.id, fault));
  }
  if (!single_active) return true;
  reading.group = name;
  reading.start = {queue::StreamStart::Kind::kPending};
  if (!super_stream) return true;
  const std::vector<std::string> partitions =
      partitions_of(client_.services().view, client_.vhost(), *super_stream);
  if (const auto own = std::ranges::find(partitions, command.stream); own != partitions.end())
    reading.partition = static_cast<std::uint32_t>(own - partitions.begin());
  return true;
}

void StreamSubscriptions::subscribe(const stream::Command& command) {
  const ReadableQueue source = client_.readable(command.stream);
  if (!source) return;
  if (subscriptions_.contains(command.id)) return client_.answer(stream::Code::kSubscriptionExists);
  queue::StreamReading reading{.start = start_of_spec(command.offset), .chunks = true};
  if (!read_properties(command, reading)) return;
  StreamSession* const session = client_.session_for(source.record());
  if (session == nullptr) return;
  // A credit also tells a stream the subscription's part of the window, which has halved by now.
  if (std::has_single_bit(subscriptions_.size())) {
    for (auto& [id, subscription] : subscriptions_) want_credit(subscription);
  }
  Subscription& added = subscriptions_[command.id];
  added.id = command.id;
  added.stream = command.stream;
  added.address = session->session().figures().address;
  added.tag = fmt::format("{}{}", kSubscriptionTagPrefix, command.id);
  added.properties.assign(command.properties.begin(), command.properties.end());
  added.group = reading.group;
  added.partition = reading.partition;
  added.active = reading.group.empty();
  added.credit = command.count;
  added.session = session;
  added.start = start_of_spec(command.offset);
  added.counted.set(sizeof(added) + size_of_properties(command.properties) +
                    added.properties.size() * 2 * sizeof(std::string));
  ++session->users;
  client_.on_request_failure([this, id = command.id](stream::Code code) {
    remove(id);
    client_.answer(code);
  });
  SubscribeOptions options{
      .tag = added.tag, .no_ack = true, .cancel_on_failover = false, .credit = added.credit};
  options.stream = std::move(reading);
  session->session().subscriptions().subscribe(source, std::move(options),
                                               client_.later([this] { client_.answer(); }));
}

void StreamSubscriptions::unsubscribe(const stream::Command& command) {
  const auto found = subscriptions_.find(command.id);
  if (found == subscriptions_.end()) return client_.answer(stream::Code::kNoSubscription);
  StreamSession& session = *found->second.session;
  const std::string tag = found->second.tag;
  remove(command.id);
  client_.continue_on(session);
  // The loss of the stream ends the subscription just as well.
  client_.on_request_failure([this](stream::Code) { client_.answer(); });
  session.session().cancel(tag, client_.later([this] { client_.answer(); }));
}

void StreamSubscriptions::remove(std::uint8_t id) {
  const auto found = subscriptions_.find(id);
  if (found == subscriptions_.end()) return;
  --found->second.session->users;
  release_grant(found->second);
  subscriptions_.erase(found);
}

void StreamSubscriptions::add_credit(const stream::Command& command) {
  const auto found = subscriptions_.find(command.id);
  if (found == subscriptions_.end()) {
    client_.count_error(stream::Code::kNoSubscription);
    return client_.send(stream::Writer::response(stream::Key::kCredit)
                            .code(stream::Code::kNoSubscription)
                            .u8(command.id));
  }
  Subscription& subscription = found->second;
  subscription.credit += std::min(command.count, UINT32_MAX - subscription.credit);
  want_credit(subscription);
}

void StreamSubscriptions::want_credit(Subscription& subscription) {
  if (std::exchange(subscription.credit_due, true)) return;
  credit_due_.push_back(subscription.id);
  client_.resume();
}

// The credit is taken back at once, before the session reports the announcement as written.
void StreamSubscriptions::take_announcement(Subscription& subscription, std::uint32_t size) {
  if (size == 0) return want_credit(subscription);
  subscription.grant = Subscription::Grant::kWaiting;
  grants_.announce(subscription.id, size);
  subscription.session->session().subscriptions().set_credit(subscription.tag, 0);
  client_.resume();
}

void StreamSubscriptions::release_grant(Subscription& subscription) {
  using Grant = Subscription::Grant;
  const Grant before = std::exchange(subscription.grant, Grant::kNone);
  if (before == Grant::kNone) return;
  grants_.release(subscription.id);
  if (before == Grant::kWaiting) want_credit(subscription);
  client_.resume();
}

void StreamSubscriptions::pass_on_credit() {
  while (const std::optional<std::uint8_t> id = grants_.grant_next()) {
    Subscription& granted = subscriptions_.at(*id);
    granted.grant = Subscription::Grant::kGiven;
    if (!std::exchange(granted.credit_due, true)) credit_due_.push_back(*id);
  }
  for (const std::uint8_t id : credit_due_) {
    const auto found = subscriptions_.find(id);
    if (found == subscriptions_.end() || !std::exchange(found->second.credit_due, false)) continue;
    const Subscription& subscription = found->second;
    if (subscription.grant == Subscription::Grant::kWaiting) continue;
    subscription.session->session().subscriptions().set_credit(subscription.tag,
                                                               subscription.credit);
  }
  credit_due_.clear();
}

StreamSubscriptions::Subscription* StreamSubscriptions::find(std::string_view tag) {
  std::uint8_t id = 0;
  if (!runtime::parse_number(tag.substr(kSubscriptionTagPrefix.size()), id)) return nullptr;
  const auto found = subscriptions_.find(id);
  return found == subscriptions_.end() ? nullptr : &found->second;
}

void StreamSubscriptions::on_chunks(std::string_view tag, std::span<const queue::Delivery> chunks) {
  Subscription* const subscription = find(tag);
  if (subscription == nullptr) return;
  runtime::OutChain& out = client_.out();
  for (const queue::Delivery& delivery : chunks) {
    const queue::Message& chunk = *delivery.message;
    if (chunk.properties().size() < queue::kChunkHeaderSize)
      return client_.fail(stream::Code::kInternalError, "a stream has sent an invalid chunk");
    release_grant(*subscription);
    if (const std::optional<std::uint32_t> size = queue::announced_chunk_size(chunk)) {
      take_announcement(*subscription, *size);
      continue;
    }
    stream::write_deliver_head(
        out, deliver_version_, subscription->id, queue::committed_chunk_of(chunk),
        chunk.properties().first(queue::kChunkHeaderSize), chunk.body_size());
    if (chunk.body_is_inline()) {
      out.append_copy(chunk.inline_body().data(), chunk.inline_body().size());
    } else {
      for (const runtime::Bytes& piece : chunk.large_body().pieces()) out.append(piece);
    }
    subscription->consumed += queue::chunk_records(chunk);
    if (subscription->credit > 0) --subscription->credit;
  }
}

void StreamSubscriptions::on_activity(std::string_view tag, bool active) {
  Subscription* const subscription = find(tag);
  if (subscription == nullptr) return;
  release_grant(*subscription);
  subscription->active = active;
  subscription->update = ++last_update_;
  client_.send(stream::Writer::command(stream::Key::kConsumerUpdate)
                   .u32(last_update_)
                   .u8(subscription->id)
                   .u8(active ? 1 : 0));
}

// The answer to an update that a later one has replaced is ignored.
void StreamSubscriptions::take_update(const stream::Command& command) {
  for (auto& [id, subscription] : subscriptions_) {
    if (subscription.update != command.correlation) continue;
    subscription.update.reset();
    std::optional<queue::StreamStart> start;
    if (subscription.active) {
      const bool is_given = command.offset.type != stream::OffsetSpec::Type::kNone;
      start = is_given ? start_of_spec(command.offset) : subscription.start;
    }
    return subscription.session->session().subscriptions().answer_activity(subscription.tag, start);
  }
}

void StreamSubscriptions::on_stream_lost(const StreamSession& session) {
  for (auto& [id, subscription] : subscriptions_) {
    if (subscription.session == &session) release_grant(subscription);
  }
  std::erase_if(subscriptions_,
                [&session](const auto& one) { return one.second.session == &session; });
}

bool StreamSubscriptions::has_member(const StreamSession& session, std::string_view group) const {
  return std::ranges::any_of(subscriptions_, [&](const auto& one) {
    return one.second.session == &session && one.second.group == group;
  });
}

bool StreamSubscriptions::ends_turn_in_group(const stream::Command& command) const {
  return std::ranges::any_of(subscriptions_, [&command](const auto& entry) {
    const Subscription& one = entry.second;
    if (command.key == stream::Key::kUnsubscribe) return one.id == command.id && !one.group.empty();
    return one.update == command.correlation && !one.active;
  });
}

std::string_view StreamSubscriptions::stream_of(std::uint8_t id) const {
  const auto found = subscriptions_.find(id);
  return found == subscriptions_.end() ? std::string_view() : found->second.stream;
}

std::string_view StreamSubscriptions::stream_of_update(std::uint32_t correlation) const {
  for (const auto& [id, subscription] : subscriptions_) {
    if (subscription.update == correlation) return subscription.stream;
  }
  return {};
}

std::vector<StreamSubscriptionInfo> StreamSubscriptions::infos() const {
  std::vector<StreamSubscriptionInfo> infos;
  infos.reserve(subscriptions_.size());
  for (const auto& [id, subscription] : subscriptions_)
    infos.push_back(static_cast<const StreamSubscriptionInfo&>(subscription));
  return infos;
}

}  // namespace ringtail::broker
