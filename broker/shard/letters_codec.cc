#include "broker/shard/letters_codec.h"

#include <memory>
#include <string>
#include <utility>

#include "broker/mqtt_cluster/letters.h"
#include "broker/queue_client/master_barrier.h"
#include "broker/runtime/letter_header.h"
#include "broker/session/alarms.h"
#include "broker/session/direct_reply.h"
#include "broker/shard/letters.pb.h"
#include "broker/shard/peer_calls.h"
#include "queue/registry/letters_codec.h"

namespace ringtail::broker {

using runtime::EncodedLetter;
using runtime::Letter;
using runtime::LetterPtr;
using runtime::Octets;
using runtime::Result;

namespace {

runtime::Status corrupt(const char* why) {
  return {runtime::Code::kCorrupt, std::string("an inter-node broker message: ") + why};
}

void encode_reply(const Letter& letter, EncodedLetter& out) {
  const auto& own = static_cast<const DirectReply&>(letter);
  wire::DirectReply header;
  header.set_name(own.name);
  queue::encode_message(*own.message, *header.mutable_head(), out.body);
  runtime::write_header(header, out);
}
Result<LetterPtr> decode_reply(std::string_view bytes, Octets body) {
  wire::DirectReply header;
  if (!runtime::read_header(bytes, header)) return corrupt("an invalid header");
  auto message = queue::decode_message(header.head(), body);
  if (!message.ok()) return message.status();
  auto letter = std::make_unique<DirectReply>();
  letter->name = header.name();
  letter->message = std::move(message).value();
  return LetterPtr(std::move(letter));
}

void encode_probe(const Letter& letter, EncodedLetter& out) {
  const auto& own = static_cast<const ProbeReply&>(letter);
  wire::ProbeReply header;
  header.set_request(own.request);
  header.set_name(own.name);
  runtime::write_header(header, out);
}
Result<LetterPtr> decode_probe(std::string_view bytes, Octets body) {
  wire::ProbeReply header;
  if (!runtime::read_header(bytes, header)) return corrupt("an invalid header");
  if (!body.empty()) return corrupt("extra bytes after the header");
  auto letter = std::make_unique<ProbeReply>();
  letter->request = header.request();
  letter->name = header.name();
  return LetterPtr(std::move(letter));
}

void encode_probed(const Letter& letter, EncodedLetter& out) {
  const auto& own = static_cast<const ReplyProbed&>(letter);
  wire::ReplyProbed header;
  header.set_request(own.request);
  header.set_exists(own.exists);
  runtime::write_header(header, out);
}
Result<LetterPtr> decode_probed(std::string_view bytes, Octets body) {
  wire::ReplyProbed header;
  if (!runtime::read_header(bytes, header)) return corrupt("an invalid header");
  if (!body.empty()) return corrupt("extra bytes after the header");
  auto letter = std::make_unique<ReplyProbed>();
  letter->request = header.request();
  letter->exists = header.exists();
  return LetterPtr(std::move(letter));
}

void encode_alarm(const Letter& letter, EncodedLetter& out) {
  const auto& own = static_cast<const PeerAlarm&>(letter);
  wire::PeerAlarm header;
  header.set_memory(own.shortage.memory);
  header.set_disk(own.shortage.disk);
  for (const Hold& hold : own.holds) {
    wire::Hold& to = *header.add_holds();
    to.set_cause(static_cast<std::uint32_t>(hold.cause));
    to.set_vhost(hold.vhost);
    to.set_qid(hold.qid.value);
    to.set_queue(hold.queue);
    to.set_feeds(hold.feeds);
    to.set_usage(hold.usage);
    to.set_limit(hold.limit);
  }
  runtime::write_header(header, out);
}
Result<LetterPtr> decode_alarm(std::string_view bytes, Octets body) {
  wire::PeerAlarm header;
  if (!runtime::read_header(bytes, header)) return corrupt("an invalid header");
  if (!body.empty()) return corrupt("extra bytes after the header");
  auto alarm = std::make_unique<PeerAlarm>(Shortage{header.memory(), header.disk()});
  for (const wire::Hold& from : header.holds()) {
    // A later release may have further causes.
    if (from.cause() == 0 || from.cause() > static_cast<std::uint32_t>(kLastHoldCause)) continue;
    alarm->holds.push_back({static_cast<HoldCause>(from.cause()), runtime::NodeId{}, from.vhost(),
                            runtime::Qid{from.qid()}, from.queue(), from.feeds(), from.usage(),
                            from.limit()});
  }
  return LetterPtr(std::move(alarm));
}

void encode_question(const Letter& letter, EncodedLetter& out) {
  const auto& own = static_cast<const PeerQuestion&>(letter);
  wire::PeerQuestion header;
  header.set_number(own.number);
  header.set_user(own.request.user);
  header.set_local_operator(own.request.local_operator);
  header.set_method(own.request.method);
  header.set_target(own.request.target);
  for (const auto& [name, value] : own.request.headers) (*header.mutable_headers())[name] = value;
  runtime::write_header(header, out);
}
Result<LetterPtr> decode_question(std::string_view bytes, Octets body) {
  wire::PeerQuestion header;
  if (!runtime::read_header(bytes, header)) return corrupt("an invalid header");
  if (!body.empty()) return corrupt("extra bytes after the header");
  auto letter = std::make_unique<PeerQuestion>();
  letter->number = header.number();
  letter->request = {header.user(), header.method(), header.target(), {}, header.local_operator()};
  for (const auto& [name, value] : header.headers()) letter->request.headers[name] = value;
  return LetterPtr(std::move(letter));
}

void encode_answer(const Letter& letter, EncodedLetter& out) {
  const auto& own = static_cast<const PeerAnswer&>(letter);
  wire::PeerAnswer header;
  header.set_number(own.number);
  header.set_status(own.reply.status);
  runtime::write_header(header, out);
  out.body.append(runtime::Bytes::copy(runtime::as_bytes(own.reply.body)));
}
Result<LetterPtr> decode_answer(std::string_view bytes, Octets body) {
  wire::PeerAnswer header;
  if (!runtime::read_header(bytes, header)) return corrupt("an invalid header");
  auto letter = std::make_unique<PeerAnswer>();
  letter->number = header.number();
  letter->reply = {header.status(), std::string(runtime::as_text(body))};
  return LetterPtr(std::move(letter));
}

void encode_client_id(const Letter& letter, EncodedLetter& out) {
  const auto& own = static_cast<const ClientIdLetter&>(letter);
  wire::ClientId header;
  header.set_request(own.request);
  header.set_key(own.key);
  runtime::write_header(header, out);
}
template <BrokerLetterKind kKind>
Result<LetterPtr> decode_client_id(std::string_view bytes, Octets body) {
  wire::ClientId header;
  if (!runtime::read_header(bytes, header) || !body.empty()) return corrupt("an invalid header");
  return LetterPtr(std::make_unique<ClientIdLetter>(kKind, header.key(), header.request()));
}

void encode_fetch(const Letter& letter, EncodedLetter& out) {
  const auto& own = static_cast<const FetchRetained&>(letter);
  wire::FetchRetained header;
  header.set_request(own.request);
  header.set_vhost(own.vhost);
  header.set_filter(own.filter);
  header.set_after(own.after);
  runtime::write_header(header, out);
}
Result<LetterPtr> decode_fetch(std::string_view bytes, Octets body) {
  wire::FetchRetained header;
  if (!runtime::read_header(bytes, header) || !body.empty()) return corrupt("an invalid header");
  auto letter = std::make_unique<FetchRetained>();
  letter->request = header.request();
  letter->vhost = header.vhost();
  letter->filter = header.filter();
  letter->after = header.after();
  return LetterPtr(std::move(letter));
}

void encode_page(const Letter& letter, EncodedLetter& out) {
  const auto& own = static_cast<const RetainedPage&>(letter);
  wire::RetainedPage header;
  header.set_request(own.request);
  header.set_next_after(own.next_after);
  for (const queue::MessageRef& message : own.messages) {
    const std::size_t before = out.body.size();
    queue::encode_message(*message, *header.add_heads(), out.body);
    header.add_sizes(out.body.size() - before);
  }
  runtime::write_header(header, out);
}
Result<LetterPtr> decode_page(std::string_view bytes, Octets body) {
  wire::RetainedPage header;
  if (!runtime::read_header(bytes, header) || header.heads_size() != header.sizes_size())
    return corrupt("an invalid header");
  auto letter = std::make_unique<RetainedPage>();
  letter->request = header.request();
  letter->next_after = header.next_after();
  for (int at = 0; at < header.heads_size(); ++at) {
    if (header.sizes(at) > body.size()) return corrupt("a message is cut off");
    auto message = queue::decode_message(header.heads(at), body.first(header.sizes(at)));
    if (!message.ok()) return message.status();
    letter->messages.push_back(std::move(message).value());
    body = body.subspan(header.sizes(at));
  }
  return LetterPtr(std::move(letter));
}

void encode_will_request(const Letter& letter, EncodedLetter& out) {
  const auto& own = static_cast<const WillRequest&>(letter);
  wire::WillRequest header;
  header.set_request(own.request);
  header.set_action(static_cast<std::uint32_t>(own.action));
  header.set_vhost(own.vhost);
  header.set_client_id(own.client_id);
  header.set_user(own.user);
  header.set_life(own.life);
  header.set_delay_s(own.delay_s);
  header.set_spares_delayed(own.spares_delayed);
  if (own.will) queue::encode_message(*own.will, *header.mutable_head(), out.body);
  runtime::write_header(header, out);
}
Result<LetterPtr> decode_will_request(std::string_view bytes, Octets body) {
  wire::WillRequest header;
  if (!runtime::read_header(bytes, header) || header.action() == 0 ||
      header.action() > static_cast<std::uint32_t>(WillRequest::Action::kDiscard))
    return corrupt("an invalid header");
  auto letter = std::make_unique<WillRequest>();
  letter->request = header.request();
  letter->action = static_cast<WillRequest::Action>(header.action());
  letter->vhost = header.vhost();
  letter->client_id = header.client_id();
  letter->user = header.user();
  letter->life = header.life();
  letter->delay_s = header.delay_s();
  letter->spares_delayed = header.spares_delayed();
  if (header.head().empty() && body.empty()) return LetterPtr(std::move(letter));
  auto will = queue::decode_message(header.head(), body);
  if (!will.ok()) return will.status();
  letter->will = std::move(will).value();
  if (letter->will->format() != queue::Format::kMqtt)
    return corrupt("a will is not an MQTT message");
  return LetterPtr(std::move(letter));
}

void encode_will_reply(const Letter& letter, EncodedLetter& out) {
  const auto& own = static_cast<const WillReply&>(letter);
  wire::WillReply header;
  header.set_request(own.request);
  header.set_outcome(static_cast<std::uint32_t>(own.outcome));
  runtime::write_header(header, out);
}
Result<LetterPtr> decode_will_reply(std::string_view bytes, Octets body) {
  wire::WillReply header;
  if (!runtime::read_header(bytes, header) || !body.empty() || header.outcome() == 0 ||
      header.outcome() > static_cast<std::uint32_t>(WillReply::Outcome::kDenied))
    return corrupt("an invalid header");
  auto letter = std::make_unique<WillReply>();
  letter->request = header.request();
  letter->outcome = static_cast<WillReply::Outcome>(header.outcome());
  return LetterPtr(std::move(letter));
}

void encode_master_barrier(const Letter& letter, EncodedLetter& out) {
  const auto& own = static_cast<const MasterBarrierLetter&>(letter);
  wire::MasterBarrier header;
  header.set_index(own.index);
  header.set_claims(own.claims);
  header.set_applied(own.applied);
  runtime::write_header(header, out);
}
template <BrokerLetterKind kKind>
Result<LetterPtr> decode_master_barrier(std::string_view bytes, Octets body) {
  wire::MasterBarrier header;
  if (!runtime::read_header(bytes, header) || !body.empty()) return corrupt("an invalid header");
  auto letter = std::make_unique<MasterBarrierLetter>(kKind);
  letter->index = header.index();
  letter->claims = header.claims();
  letter->applied = header.applied();
  return LetterPtr(std::move(letter));
}

}  // namespace

void add_codecs(runtime::LetterCodecs& codecs) {
  codecs.add(kDirectReply, {&encode_reply, &decode_reply});
  codecs.add(kProbeReply, {&encode_probe, &decode_probe});
  codecs.add(kReplyProbed, {&encode_probed, &decode_probed});
  codecs.add(kPeerAlarm, {&encode_alarm, &decode_alarm});
  codecs.add(kPeerQuestion, {&encode_question, &decode_question});
  codecs.add(kPeerAnswer, {&encode_answer, &decode_answer});
  codecs.add(kEvictClientId, {&encode_client_id, &decode_client_id<kEvictClientId>});
  codecs.add(kClientIdFree, {&encode_client_id, &decode_client_id<kClientIdFree>});
  codecs.add(kFetchRetained, {&encode_fetch, &decode_fetch});
  codecs.add(kRetainedPage, {&encode_page, &decode_page});
  codecs.add(kWillRequest, {&encode_will_request, &decode_will_request});
  codecs.add(kWillReply, {&encode_will_reply, &decode_will_reply});
  codecs.add(kAwaitMasters, {&encode_master_barrier, &decode_master_barrier<kAwaitMasters>});
  codecs.add(kMastersKnown, {&encode_master_barrier, &decode_master_barrier<kMastersKnown>});
}

}  // namespace ringtail::broker
