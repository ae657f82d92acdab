#include "queue/stream/master.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <type_traits>
#include <utility>

#include "broker/runtime/log/log.h"
#include "cluster/metadata/views/queue_view.h"
#include "queue/common/requests.h"
#include "queue/store/format_parts.h"
#include "queue/stream/importer.h"
#include "queue/stream/standby_port.h"

namespace ringtail::queue::stream {

namespace {

using Until = Writer::Until;

constexpr std::uint64_t kRetentionTickMinMs = 100;
constexpr std::uint64_t kRetentionTickMaxMs = 60'000;
constexpr std::uint64_t kWarnAgainMs = 60'000;

std::vector<NamedNumber> listed(const NameTable& table) {
  std::vector<NamedNumber> all;
  all.reserve(table.rows().size());
  for (const auto& [name, row] : table.rows()) all.push_back({name, row.value});
  return all;
}

}  // namespace

Master::Master(StreamShard& shard, Membership& own, ChunkLog& log, NameBudget& names)
    : shard_(shard),
      own_(own),
      log_(log),
      names_(names),
      links_(own.services.shard, own.address, own.turn),
      writer_(own, log),
      rates_(own.now_ms()) {
  record_changed();
  nodes_changed();
}

Master::~Master() {
  if (is_busy_) shard_.count_busy_streams(-1);
  if (going_) shard_.removals().process_ended(own_.record->qid);
  links_.flush_all();
}

std::uint64_t Master::wall_ms() const { return own_.services.shard.env().clock().wall_ms(); }

// --- events -------------------------------------------------------------------------------------

void Master::record_changed() {
  const cluster::metadata::QueueOptions options = options_in_force(*own_.record);
  const store::StoreOptions& sizes = own_.services.stores->options();
  retention_ = Retention(options);
  writer_.sealer().set_sizes(
      {retention_.segment_bytes(sizes.segment_bytes), sizes.stream_checkpoint_bytes,
       std::clamp<std::size_t>(options.stream ? options.stream->filter_bytes : 0, kFilterBytesMin,
                               kFilterBytesMax)});
  writer_.view_changed();
  own_.ask_turn();
}

void Master::peer_down(runtime::NodeId peer) {
  for (ChannelLink* link : links_.of_node(peer)) {
    readers_.forget(link->address);
    refused_channels_.erase(link->address);
    links_.erase(*link);
  }
  own_.ask_turn();
}

void Master::nodes_changed() {
  std::vector<Producer> gone;
  for (const auto& [producer, number] : writer_.sealer().seal().producers) {
    if (!producer.is_queue() && producer_of(producer.channel, {}) != producer) {
      gone.push_back(producer);
    }
  }
  for (const Producer& producer : gone) writer_.sealer().set_producer(producer, std::nullopt);
  own_.ask_turn();
}

void Master::removed() {
  const Qid qid = own_.record->qid;
  going_ = true;
  shard_.removals().queue_removed(qid);
  if (standby_ != nullptr) standby_->refuse();
  writer_.run_all();
  browser_.refuse_all();
  links_.flush_all();
  readers_.cancel_all([this, qid](const runtime::Address& channel, runtime::LetterPtr notice) {
    if (shard_.removals().owe_notice(qid, channel, notice)) return;
    own_.services.shard.post(own_.address, channel, std::move(notice));
  });
}

// --- requests -----------------------------------------------------------------------------------

void Master::handle(runtime::LetterPtr letter) {
  if (const std::uint64_t now = own_.now_ms(); rates_.due(now) && letter->kind != kInspect) {
    rates_.note(now, totals());
  }
  writer_.sealer().set_time(wall_ms());
  if (own_.services.view.feature_level() >= runtime::kDeliverySafetyLevel) {
    writer_.sealer().count_message_bytes();
  }
  with_request_kind(letter->kind, [&](auto kind) {
    using Request = typename decltype(kind)::Request;
    using Reply = typename decltype(kind)::Reply;
    auto& request = runtime::letter_cast<Request>(*letter);
    if constexpr (std::is_same_v<Request, Get> || std::is_same_v<Request, Take> ||
                  std::is_same_v<Request, Purge> || std::is_same_v<Request, Withdraw>) {
      auto reply = reply_to<Reply>(request);
      reply->answer = Answer::kNotFound;
      links_.reply(request.from, std::move(reply));
    } else if constexpr (requires {
                           this->handle(request);
                         }) {  // nothing is annotated or reclaimed
      this->handle(request);
    }
  });
  own_.ask_turn();
}

Producer Master::producer_of(const runtime::Address& channel, Qid source) const {
  if (source != Qid{}) return Producer::of_queue(source);
  const auto node = own_.services.view.node(channel.node);
  return {channel, node == nullptr ? 0 : node->process};
}

bool Master::is_frozen() {
  const cluster::metadata::View& view = own_.services.view;
  if (std::exchange(mode_version_, view.access_version()) != view.access_version()) {
    is_frozen_ = vhost_mode_of(view, *own_.record) == cluster::metadata::VhostMode::kFrozen;
  }
  return is_frozen_;
}

void Master::handle(const FeedRequest& letter) {
  if (standby_ == nullptr) standby_ = std::make_unique<StandbyPort>(own_, log_, writer_, links_);
  readers_.store_offsets();
  standby_->handle(letter);
}

// MR3. What it has already is settled with what has come since.
void Master::handle(Publish& letter) {
  if (letter.messages.empty()) return;
  Sealer& sealer = writer_.sealer();
  const Producer producer = producer_of(letter.from, letter.source);
  const std::uint64_t taken = sealer.producer(producer).value_or(0);
  // SB4. The source may not know yet that the vhost is frozen, and would drop what is rejected.
  const bool must_wait = letter.source != Qid{} && !letter.is_from_backup() && is_frozen();
  if (must_wait || (letter.waits && (taken < letter.after || going_ || writer_.has_failed()))) {
    auto held = std::make_unique<Settled>(letter.qid);
    held->held_from = letter.first_number;
    return links_.reply(letter.from, std::move(held));
  }
  links_.find_or_add(letter.from);
  if (is_frozen()) {
    return writer_.when(Until::kSafe, [this, channel = letter.from, first = letter.first_number,
                                       count = letter.messages.size()] {
      links_.reject(channel, first, first + count - 1);
    });
  }
  const bool is_refused = refused_channels_.contains(letter.from);
  std::uint64_t number = letter.first_number;
  for (const MessageRef& message : letter.messages) {
    if (number > taken && !writer_.has_failed()) {
      writer_.flush_if_full();
      if (is_refused || !append(*message, letter.from, letter.moved)) {
        refused_channels_.insert(letter.from);
        break;
      }
      sealer.set_producer(producer, number);
    }
    ++number;
  }
  writer_.when(Until::kSafe,
               [this, channel = letter.from, first = letter.first_number, refused = number,
                up_to = letter.first_number + letter.messages.size() - 1, waits = letter.waits] {
                 if (writer_.has_failed() && !going_)
                   return waits ? void() : links_.reject(channel, first, up_to);
                 refused > up_to ? links_.settle(channel, up_to)
                                 : links_.reject(channel, refused, up_to);
               });
}

bool Master::append(const Message& message, const runtime::Address& channel, bool is_restored) {
  Sealer& sealer = writer_.sealer();
  if (message.format() != Format::kStream) {
    ++counts_[MessageEvent::kPublish];
    sealer.add_message(message, shard_.codec().filter_value(message));
    return true;
  }
  const std::optional<StreamBatch> batch = read_stream_batch(message);
  if (!batch) return true;
  const bool is_offset = batch->is_offset();
  if (!is_restored &&
      !names_.admits(sealer, is_offset ? Names::kOffsets : Names::kPublishers, batch->name)) {
    refused_names_.add(own_.now_ms());
    // StoreOffset has no reply, and a rejection would take the session's other messages with it.
    return is_offset;
  }
  std::string joined;
  Octets body;
  if (message.body_is_inline()) {
    body = message.inline_body();
  } else if (message.large_body().pieces().size() == 1) {
    body = message.large_body().pieces().front().span();
  } else {
    joined = message.copy_body();  // an entry may lie across two pieces
    body = runtime::as_bytes(joined);
  }
  if (batch->kind == StreamBatch::Kind::kHistory) {
    counts_[MessageEvent::kPublish] += import_page(writer_, batch->name, runtime::as_text(body));
    return true;
  }
  if (is_offset) {
    store_offset(*batch, body, channel);
    return true;
  }
  counts_[MessageEvent::kPublish] +=
      sealer.add_entries(batch->name, batch->kind == StreamBatch::Kind::kFilteredEntries, body);
  return true;
}

// An outdated offset may still be the highest, if nobody has taken over from its consumer.
void Master::store_offset(const StreamBatch& batch, Octets body, const runtime::Address& channel) {
  Sealer& sealer = writer_.sealer();
  const auto offset = store::number_at<std::uint64_t>(body, 0);
  const std::uint64_t stored = sealer.name(Names::kOffsets, batch.name).value_or(kOffsetBeforeZero);
  const bool lowers = offset + 1 < stored + 1;  // kOffsetBeforeZero wraps to 0
  if (!lowers || batch.kind != StreamBatch::Kind::kClientOffset ||
      !is_outdated(read_offset_origin(body), batch.name, channel)) {
    sealer.set_name(Names::kOffsets, batch.name, offset);
  } else if (may_warn()) {
    runtime::log(runtime::LogLevel::kWarning, "stream",
                 "stream '{}' in vhost '{}' keeps the stored offset {} of '{}' and ignores {}, "
                 "which comes from an inactive group member or through a node that was declared "
                 "down. To lower it, run reset_offset",
                 own_.record->name, own_.record->vhost, stored, batch.name, offset);
  }
}

// Some clients store a group's offsets on another connection, for which only the incarnation tells.
bool Master::is_outdated(const OffsetOrigin& origin, std::string_view name,
                         const runtime::Address& channel) const {
  const auto node = own_.services.view.node(channel.node);
  return node == nullptr || origin.incarnation < node->life ||
         (origin.is_member && !readers_.groups().is_held_by(name, channel));
}

void Master::handle(const Consume& letter) {
  if (!going_) return readers_.consume(letter, shard_.codec());
  auto reply = reply_to<ConsumeOk>(letter);
  reply->answer = Answer::kNotFound;
  links_.reply(letter.from, std::move(reply));
}

void Master::handle(const Cancel& letter) {
  readers_.cancel(letter.from, letter.consumer);
  links_.reply(letter.from, reply_to<CancelOk>(letter));
}

void Master::handle(const Inspect& letter) {
  auto reply = reply_to<Inspected>(letter);
  reply->answer = going_ ? Answer::kNotFound : Answer::kOk;
  QueueStats now = stats();
  now.messages_ready = messages_taken();  // the answer follows what the channel has published
  put_stats(now, *reply);
  if (letter.source != Qid{}) {
    reply->source_mark = writer_.sealer().producer(Producer::of_queue(letter.source)).value_or(0);
  }
  links_.reply(letter.from, std::move(reply));
}

void Master::handle(const Delete& letter) {
  using cluster::metadata::DeletionCause;
  auto reply = reply_to<DeleteResult>(letter);
  const std::uint64_t messages = messages_taken();
  if (going_) {
    reply->answer = Answer::kNotFound;
  } else if (letter.if_empty && messages > 0) {
    reply->answer = Answer::kNotEmpty;
  } else if (letter.if_unused && readers_.count() > 0) {
    reply->answer = Answer::kInUse;
  } else {
    reply->messages = messages;
    going_ = true;
    shard_.removals().start(own_.record,
                            letter.by_operator ? DeletionCause::kOperator : DeletionCause::kClient,
                            [this] { going_ = false; });
  }
  if (going_) return shard_.removals().owe(letter.qid, letter.from, std::move(reply));
  links_.reply(letter.from, std::move(reply));
}

void Master::handle(const ChannelGone& letter) {
  readers_.forget(letter.from);
  refused_channels_.erase(letter.from);
  if (ChannelLink* const link = links_.find(letter.from)) links_.erase(*link);
  const Producer producer = producer_of(letter.from, letter.source);
  const bool has_published = writer_.sealer().producer(producer).has_value();
  if (letter.wants_notice) {
    const auto notify = [this, letter] {
      own_.services.shard.post(own_.address, letter.notify,
                               std::make_unique<ChannelForgotten>(letter));
    };
    has_published ? writer_.when(Until::kCommitted, notify) : notify();
  }
  if (has_published && !letter.may_repeat) writer_.sealer().set_producer(producer, std::nullopt);
}

// An answer that a client acts on is given once no failover can contradict it.
void Master::handle(const StreamCall& letter) {
  using What = StreamQuestion::What;
  if (letter.question.what == What::kOffsetAtTime) return browser_.find_time(letter);
  StreamReply reply(letter.qid);
  reply.request = letter.request;
  answer(letter, reply);
  const What what = letter.question.what;
  const bool with_lag =
      what == What::kDetails ||
      (what == What::kStatus && letter.question.value != StreamQuestion::kFromClient);
  const bool is_snapshot = what == What::kImported || what == What::kSnapshot;
  auto send = [this, to = letter.from, reply, with_lag, is_snapshot,
               next_offset = writer_.sealer().next_offset()]() mutable {
    reply.found.status = status(with_lag);
    if (is_snapshot) reply.found.status.next_offset = next_offset;
    if (is_snapshot && writer_.has_failed()) reply.answer = Answer::kDamaged;
    links_.reply(to, std::make_unique<StreamReply>(std::move(reply)));
  };
  const bool only_looks = what == What::kDetails || what == What::kBacklog ||
                          (what == What::kStatus && writer_.safe().entry != 0);
  only_looks ? send() : writer_.when(Until::kCurrent, std::move(send));
}

void Master::answer(const StreamCall& call, StreamReply& reply) {
  using What = StreamQuestion::What;
  const StreamQuestion& question = call.question;
  Sealer& sealer = writer_.sealer();
  readers_.store_offsets();
  const auto look_up = [&](Names which) {
    reply.found.value = sealer.name(which, question.name);
    if (question.value == StreamQuestion::kFromClient &&
        !names_.admits(sealer, which, question.name)) {
      reply.answer = Answer::kInUse;
    }
  };
  switch (question.what) {
    case What::kStatus:
    case What::kOffsetAtTime:
      break;
    case What::kDetails:
      sealer.seal();
      return describe(reply.found);
    case What::kSequence:
      look_up(Names::kPublishers);
      break;
    case What::kOffset:
    case What::kForgetOffset:
      look_up(Names::kOffsets);
      if (question.what == What::kForgetOffset && reply.found.value) {
        sealer.set_name(Names::kOffsets, question.name, std::nullopt);
      }
      break;
    case What::kBacklog:
      reply.found.value = readers_.backlog_of(call.from);
      break;
    case What::kStartAt:
      if (messages_taken() > 0 || question.value < sealer.next_offset() ||
          question.value > std::uint64_t{INT64_MAX} / 2) {
        reply.answer = Answer::kNotEmpty;
      } else if (question.value > sealer.next_offset()) {
        sealer.skip_to(question.value);
      }
      break;
    case What::kActivate:
      if (readers_.activate(question.name)) reply.found.value = 1;
      break;
    case What::kImported:
      return describe_import(sealer, question.value, reply.found);
    case What::kSnapshot:
      reply.found.offsets = listed(sealer.seal().offsets);
      reply.found.publishers = listed(sealer.sealed().publishers);
      break;
  }
  if (writer_.has_failed() && question.what == What::kSequence) reply.answer = Answer::kDamaged;
}

// --- turns --------------------------------------------------------------------------------------

bool Master::has_readers() const {
  return readers_.count() > 0 || !browser_.is_idle() ||
         (standby_ != nullptr && standby_->is_reading());
}

void Master::begin_turn_end() {
  Sealer& sealer = writer_.sealer();
  readers_.begin_turn_end();
  // ST4. A replica that is overtaken empties itself, so a majority must be beyond the trim.
  if (!writer_.has_failed()) retention_.apply(log_, sealer, writer_.safe().end, wall_ms());
  writer_.flush();
  names_.charge(sealer);
  warn_of_limits();
}

void Master::warn_of_limits() {
  const std::uint64_t evicted = writer_.sealer().evicted_names() - reported_evictions_;
  const std::uint64_t refused = refused_names_.total() - reported_refusals_;
  if ((evicted == 0 && refused == 0 && !readers_.is_over_budget()) || !may_warn()) return;
  const auto warn = [this](const std::string& what) {
    runtime::log(runtime::LogLevel::kWarning, "stream", "stream '{}' in vhost '{}' {}",
                 own_.record->name, own_.record->vhost, what);
  };
  if (evicted != 0) {
    warn(
        fmt::format("has forgotten its {} least recently used publisher names or stored offsets, "
                    "because each kind is limited to {} bytes",
                    evicted, kNameTableBytesMax));
  }
  if (refused != 0) {
    warn(
        fmt::format("has refused {} offsets or publishes under new names: it has used its share of "
                    "the node's {} bytes for names, of which {} are in use. Delete unused offsets "
                    "or streams, or raise the memory high watermark",
                    refused, names_.pool().limit(), names_.pool().used()));
  }
  if (readers_.is_over_budget()) {
    warn(
        "has paused a consumer below its prefetch count, because unacknowledged deliveries take "
        "too much memory. It continues when it acknowledges some");
  }
  reported_evictions_ += evicted;
  reported_refusals_ += refused;
}

bool Master::may_warn() {
  if (own_.now_ms() < warn_again_ms_) return false;
  warn_again_ms_ = own_.now_ms() + kWarnAgainMs;
  return true;
}

void Master::end_turn() {
  const std::uint64_t was_safe = writer_.safe().end;
  writer_.end_turn(has_readers() || retention_.is_held_back());
  if (retention_.is_held_back() && writer_.safe().end != was_safe) own_.ask_turn();
  read();
  // Retention looks at a segment once it is committed.
  const std::uint64_t segments = log_.state().segment_position;
  if (std::exchange(last_segment_, segments) != segments || writer_.sealer().size() != 0) {
    own_.ask_turn();
  }
  links_.flush_all();
}

void Master::read() {
  if (std::exchange(is_busy_, false)) shard_.count_busy_streams(-1);
  if (!has_readers()) return;
  const std::int64_t budget = shard_.read_budget();
  Source source{log_,
                shard_.logs().cache,
                shard_.codec(),
                own_.record->name,
                writer_.safe().end,
                budget,
                own_.services.view.feature_level() >= runtime::kDeliverySafetyLevel};
  const bool browses = browser_.read(source);
  source.budget = budget;
  const bool feeds = standby_ != nullptr && standby_->read(source);
  source.budget = budget;
  is_busy_ = readers_.read(source) || browses || feeds;
  if (is_busy_) {
    shard_.count_busy_streams(1);
    own_.ask_turn();
  }
  if (source.undecodable && may_warn()) {
    runtime::log(runtime::LogLevel::kWarning, "stream",
                 "the batch at offset {} of stream '{}' in vhost '{}' cannot be decompressed, and "
                 "is delivered as one message",
                 *source.undecodable, own_.record->name, own_.record->vhost);
  }
}

std::uint64_t Master::tick_ms() const {
  if (const std::uint64_t for_readers = readers_.tick_ms()) return for_readers;
  const auto& members = own_.view().members;
  std::uint64_t wanted = writer_.needs_tick() || !members.back().in_sync ? kMirrorTickMs : 0;
  if (const std::uint64_t due_ms = retention_.due_ms(); wanted == 0 && due_ms != 0) {
    wanted =
        std::clamp(due_ms - std::min(due_ms, wall_ms()), kRetentionTickMinMs, kRetentionTickMaxMs);
  }
  return wanted;
}

// --- listings -----------------------------------------------------------------------------------

Master::Rates::Totals Master::totals() const {
  Rates::Totals totals{};
  auto* const depth = std::copy(counts_.all.begin(), counts_.all.end(), totals.begin());
  depth[0] = log_.persistent().messages;
  return totals;
}

// Reading removes nothing, so all messages count as ready.
std::uint64_t Master::messages_before(std::uint64_t offset) const {
  const std::uint64_t first = std::max(log_.first().offset, writer_.sealer().sealed().first.offset);
  return offset - std::min(offset, first);
}

QueueStats Master::stats() const {
  QueueStats stats;
  stats.messages_ready = messages_before(writer_.counted_offset());
  stats.messages_persistent = stats.messages_paged_out = stats.messages_ready;
  stats.message_bytes_ready = stats.message_bytes_persistent = log_.persistent().bytes;
  stats.counts = counts_;
  stats.rates = rates_.per_second(own_.now_ms(), totals());
  stats.idle_ms = rates_.idle_ms(own_.now_ms());
  stats.consumers = readers_.count();
  return stats;
}

StreamStatus Master::status(bool with_lag) const {
  const LogState& state = log_.state();
  const Place first = log_.first();
  const auto if_kept = [&first](const std::optional<Place>& chunk) {
    return chunk && chunk->position >= first.position ? std::optional(chunk->offset) : std::nullopt;
  };
  StreamStatus status{.first_offset = first.offset,
                      .next_offset = state.next_offset,
                      .last_chunk = if_kept(state.last_chunk),
                      .committed_chunk = if_kept(writer_.safe().last_chunk),
                      .segments = log_.segments().size(),
                      .bytes = log_.persistent().bytes,
                      .evicted_names = writer_.sealer().evicted_names()};
  if (!with_lag) return status;
  readers_.visit([&](const Reader& reader) {
    status.max_consumer_lag = std::max(status.max_consumer_lag, readers_.progress_of(reader).lag);
  });
  return status;
}

void Master::describe(StreamAnswer& found) const {
  readers_.visit([&](const Reader& reader) {
    if (reader.is_cancelled()) return;
    const ConsumerStats stats = reader.stats();
    found.consumers.push_back({stats.channel, stats.tag, reader.reading().group, stats.active,
                               readers_.progress_of(reader)});
  });
  found.offsets = listed(writer_.sealer().sealed().offsets);
  found.publishers = listed(writer_.sealer().sealed().publishers);
}

std::vector<ConsumerStats> Master::holders() const {
  std::vector<ConsumerStats> all;
  readers_.visit([&](const Reader& reader) {
    all.push_back(reader.stats());
    all.back().stream = readers_.progress_of(reader);
  });
  return all;
}

FlowFacts Master::flow_facts() const {
  FlowFacts facts;
  facts.confirm_wait_ms = writer_.wait_ms(own_.now_ms());
  facts.had_consumer = readers_.count() > 0;
  facts.damaged = !log_.damage().ok() || !log_.failure().ok();
  facts.replicas = own_.replica_lags();
  facts.stream = status(true);
  facts.refused_names = refused_names_.summary(own_.now_ms());
  facts.overtaken = readers_.overtaken().summary(own_.now_ms());
  return facts;
}

}  // namespace ringtail::queue::stream
