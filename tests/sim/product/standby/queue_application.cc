// Publishers and consumers of one queue, and the checks of promises 3 and 5 for it.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <utility>

#include "tests/sim/product/queue_features.h"
#include "tests/sim/product/standby/application.h"

namespace ringtail::sim::product::paired {

namespace {

constexpr const char* kDuplicateBody = "duplicate";
// Each change of master may bring a delayed message forward by 250 ms.
constexpr Ms kDelayTolerance = 1000;
constexpr int kRetryMax = 1000;

class QueueApplication final : public Application {
 public:
  QueueApplication(Sites& sites, std::string name, QueueKind kind)
      : Application(sites),
        name_(std::move(name)),
        kind_(kind),
        arguments_(draw_queue_type(kind != QueueKind::kPriorities)),
        has_consumers_(kind != QueueKind::kUnconsumed && (!is_wiped() || s_.chance(0.5))) {
    if (kind == QueueKind::kPriorities) arguments_.set("x-max-priority", 3);
    if (kind == QueueKind::kRetried) {
      arguments_.set("x-delayed-retry-type", "all");
      arguments_.set("x-delayed-retry-min", 200).set("x-delayed-retry-max", kRetryMax);
    }
    if (kind == QueueKind::kGrouped) {
      arguments_.set("x-message-group-header", kGroupHeader);
      arguments_.set("x-message-group-look-ahead", static_cast<std::int64_t>(s_.between(1, 30)));
    }
    if (kind == QueueKind::kLimited) {
      arguments_.set("x-overflow", "reject-publish");
      arguments_.set("x-max-length", static_cast<std::int64_t>(s_.between(3, 30)));
    }
    if (kind == QueueKind::kDeduplicated) {
      arguments_.set("x-message-deduplication", true).set("x-cache-ttl", 3'600'000);
    }
  }

  void declare(Session& session) override { declare_bound_queue(session, name_, arguments_); }

  void start() override {
    repeat(10, 500, name_, [this](Session& session) {
      for (auto left = s_.between(1, 25); left > 0 && s_.has_traffic; --left) {
        kind_ == QueueKind::kDeduplicated&& s_.chance(0.3) ? resend(session)
                                                           : void(publish(session));
        if (s_.chance(0.4)) s_.pause(0, 200);
      }
    });
    if (has_consumers_) repeat(10, 900, name_, [this](Session& session) { consume(session); });
    if (is_wiped()) repeat(500, 5000, name_, [this](Session& session) { wipe(session); });
  }

  void fork(const Promotion& promotion) override {
    Branch branch = branches_.at(promotion.branch);
    const bool is_covered =
        promotion.covers(name_) && (kind_ != QueueKind::kDelayed || promotion.covers(kDelayQueue));
    for (Fate& fate : branch.fates) {
      if (!is_covered || fate.confirmed >= promotion.complete) fate.confirmed = kNever;
      if (!is_covered || fate.gone >= promotion.complete) fate.gone = kNever;
      if (!is_covered) fate.delivered = {kNever, kNever};
      fate.may_lack_key |=
          kind_ == QueueKind::kDeduplicated && fate.belongs && fate.confirmed == kNever;
      if (fate.is_required()) s_.note("required after a forced promotion");
      if (fate.gone != kNever) s_.note("forbidden after a forced promotion");
    }
    // The queue or its bindings may be missing.
    if (kind_ == QueueKind::kRedeclared) ++branch.wipes;
    branches_.push_back(std::move(branch));
  }

  void verify(Site& site) override {
    Session session(s_, site, s_.pick(site.nodes));
    if (kind_ == QueueKind::kRedeclared) declare(session);
    if (kind_ == QueueKind::kDelayed) {
      s_.await("the delayed messages", [&] {
        const auto stats = s_.stats(site, kDelayQueue);
        return stats && stats->messages_ready + stats->messages_dlx == 0;
      });
    }
    await_no_consumers(site, name_);
    if (kind_ == QueueKind::kRetried) s_.fibers.pass(kRetryMax + delay_tolerance());
    const std::uint64_t count = s_.stats(site, name_)->messages_ready;
    session.client->subscribe(name_, 0);
    std::vector<std::size_t> present;
    for (std::uint64_t at = 0; at < count; ++at) {
      const std::optional<std::string> body = session.client->receive(kCalmLimit);
      if (!body) throw Stuck{fmt::format("{} delivers {} of {} messages", name_, at, count)};
      present.push_back(take(session, *body));
      // Only that releases the next message of the group.
      if (kind_ == QueueKind::kGrouped) session.client->settle(Settlement::kAcknowledge);
    }
    session.client.reset();
    check_order(session, present);
    check_presence(session, {present.begin(), present.end()});
    await_no_consumers(site, name_);
  }

  std::vector<std::string> steady_queues() const override { return {name_}; }

 private:
  struct Sent {
    Ms sent = 0;
    Ms confirmed = kNever;
    Ms delay = 0;
    std::size_t padding = 0;
    std::uint8_t lane = 0;  // its priority or group; order is kept within each
    bool is_persistent = true;
  };
  // Of one message in one branch.
  struct Fate {
    bool belongs = false;  // it was sent in this branch, or in an earlier one before the fork
    Ms confirmed = kNever;
    bool may_be_gone = false;  // an acknowledgement, purge or deletion was sent
    Ms gone = kNever;          // one of those was known to have taken effect
    // A forced promotion may have come between the message and its deduplication key.
    bool may_lack_key = false;
    std::array<Ms, 2> delivered = {kNever, kNever};  // first, by site

    bool is_required() const { return confirmed != kNever && !may_be_gone; }
  };
  struct Branch {
    std::deque<Fate> fates;
    int wipes = 0;  // purges and deletions that may still take effect
  };

  bool is_wiped() const { return kind_ == QueueKind::kPurged || kind_ == QueueKind::kRedeclared; }

  Ms delay_tolerance() const { return kDelayTolerance + s_.clock_steps; }

  Fate& fate_of(const Session& session, std::size_t id) {
    std::deque<Fate>& fates = branches_.at(session.branch).fates;
    if (id >= fates.size()) fates.resize(id + 1);
    return fates[id];
  }

  std::string body_of(std::size_t id) const {
    return fmt::format("{} #{}.{}", name_, id, std::string(sent_[id].padding, '.'));
  }

  bool send(Session& session, std::size_t id, const std::string& body) {
    const Sent& message = sent_[id];
    amqp::BasicProperties properties;
    if (kind_ == QueueKind::kPriorities) {
      properties.priority = message.lane;
    } else if (kind_ == QueueKind::kGrouped) {
      properties.headers = amqp::FieldTable().set(kGroupHeader, std::to_string(message.lane));
    } else if (kind_ == QueueKind::kDeduplicated) {
      properties.headers = amqp::FieldTable().set("x-deduplication-header", std::to_string(id));
    } else if (message.delay != 0) {
      properties.headers =
          amqp::FieldTable().set("x-delay", static_cast<std::int64_t>(message.delay));
    }
    session.client->persistent = message.is_persistent;
    return session.client->publish(message.delay == 0 ? kDirectExchange : kDelayedExchange, name_,
                                   body, properties);
  }

  // Returns whether a persistent message was confirmed.
  bool publish(Session& session) {
    const std::size_t id = sent_.size();
    Sent& message = sent_.emplace_back(Sent{s_.now()});
    message.padding = s_.chance(0.03) ? s_.between(4000, 20'000) : s_.between(0, 200);
    message.is_persistent = kind_ == QueueKind::kDeduplicated || s_.chance(0.95);
    if (kind_ == QueueKind::kDelayed) message.delay = s_.between(1, 2500);
    if (kind_ == QueueKind::kPriorities || kind_ == QueueKind::kGrouped)
      message.lane = static_cast<std::uint8_t>(s_.between(0, 3));
    Fate& fate = fate_of(session, id);
    fate.belongs = true;
    // A node without a lease may still route to the queue that was deleted.
    fate.may_be_gone = !message.is_persistent || branches_[session.branch].wipes != 0 ||
                       (is_wiped() && !s_.cluster.knows_all(session.node));
    if (!send(session, id, body_of(id))) {
      if (kind_ == QueueKind::kLimited) s_.note("refused by a length limit");
      return false;
    }
    fate.confirmed = message.confirmed = s_.now();
    s_.note("confirmed", fmt::format("{} #{} at node {}", name_, id, session.node));
    if (s_.feed_budget != 0 && message.padding > s_.feed_budget) s_.note("feed overflowed");
    return message.is_persistent;
  }

  // A key that must be known drops the copy. Any other must not, unless its message is there.
  void resend(Session& session) {
    if (sent_.empty()) return;
    const std::size_t id = sent_.size() - s_.between(1, std::min<std::size_t>(sent_.size(), 60));
    Fate& fate = fate_of(session, id);
    const bool is_known = fate.confirmed != kNever && !fate.may_lack_key;
    fate.belongs = true;
    if (!is_known) fate.delivered = {kNever, kNever};
    resent_.insert(id);
    if (!send(session, id, is_known ? kDuplicateBody : body_of(id))) return;
    fate.confirmed = std::min(fate.confirmed, s_.now());
    s_.note(is_known ? "known key sent again" : "doubtful key sent again",
            fmt::format("{} #{} at node {}", name_, id, session.node));
  }

  // Holds some deliveries, and settles the others in any order.
  void consume(Session& session) {
    const std::optional<MasterId> master = s_.master(session.site, name_);
    session.client->subscribe(name_, static_cast<std::uint16_t>(s_.between(1, 30)));
    std::vector<std::pair<std::size_t, Settler>> held;
    for (auto batches = s_.between(1, 5); batches > 0 && s_.has_traffic; --batches) {
      while (const auto body = session.client->receive(s_.between(1, 40))) {
        held.emplace_back(take(session, *body), session.client->settler());
      }
      std::vector<std::size_t> acknowledged;
      for (auto left = s_.between(held.size() / 2, held.size()); left > 0; --left) {
        std::swap(s_.pick(held), held.back());
        const bool requeues = s_.chance(0.15);
        if (!requeues) {
          acknowledged.push_back(held.back().first);
          fate_of(session, held.back().first).may_be_gone = true;
        }
        s_.note(requeues ? "requeued" : "acknowledged",
                fmt::format("{} #{} at node {}", name_, held.back().first, session.node));
        held.back().second(requeues ? Settlement::kRequeue : Settlement::kAcknowledge);
        held.pop_back();
      }
      // A delayed message is moving work, which may be duplicated.
      if (kind_ != QueueKind::kDelayed && publish(session) &&
          session.has_steady_master(name_, master)) {
        for (const std::size_t id : acknowledged) mark_gone(fate_of(session, id));
      }
      s_.pause(0, 300);
    }
  }

  void mark_gone(Fate& fate) {
    if (!fate.may_lack_key) fate.gone = std::min(fate.gone, s_.now());
  }

  void wipe(Session& session) {
    Branch& branch = branches_[session.branch];
    const Ms began = s_.now();
    ++branch.wipes;
    for (Fate& fate : branch.fates) fate.may_be_gone = true;
    const bool deletes = kind_ == QueueKind::kRedeclared;
    s_.note("wipe sent", fmt::format("{} at node {}", name_, session.node));
    deletes ? session.client->call<amqp::QueueDeleteOk>(amqp::QueueDelete{.queue = name_})
            : session.client->call<amqp::QueuePurgeOk>(amqp::QueuePurge{.queue = name_});
    s_.note(deletes ? "queue deleted" : "purged", name_);
    for (Fate& fate : branch.fates) {
      if (fate.confirmed < began && (deletes || !has_consumers_)) mark_gone(fate);
    }
    if (deletes) {
      s_.pause(0, 600);
      declare(session);
    }
    --branch.wipes;
  }

  // Checks a delivery. It may have been under way since the session began.
  std::size_t take(const Session& session, const std::string& body) {
    const std::size_t id = number_after(" #", body).value_or(sent_.size());
    if (id >= sent_.size() || body != body_of(id)) {
      s_.fail(fmt::format("{} at {} has delivered '{:.30}'", name_, session.site.name, body));
      throw ClientError();
    }
    Fate& fate = fate_of(session, id);
    const auto fail = [&](const std::string& what) {
      s_.fail(fmt::format("{} #{} at {} {}", name_, id, session.site.name, what));
    };
    if (!fate.belongs) fail("was sent to the other site after a forced promotion");
    if (fate.gone < session.began) fail(fmt::format("is back; it was gone at {} ms", fate.gone));
    if (s_.now() + delay_tolerance() < sent_[id].sent + sent_[id].delay) fail("has come early");
    const std::size_t here = &session.site == s_.sites.data() ? 0 : 1;
    if (fate.delivered.at(1 - here) < session.began && kind_ != QueueKind::kDelayed &&
        !resent_.contains(id)) {
      s_.note("flag checked at the other site");
      if (session.client->redelivered != true) fail("lacks the redelivered flag");
    }
    fate.delivered.at(here) = std::min(fate.delivered.at(here), s_.now());
    return id;
  }

  void check_order(const Session& session, const std::vector<std::size_t>& present) {
    if (kind_ == QueueKind::kDelayed) return;
    std::map<std::uint8_t, std::size_t> latest;  // by lane
    std::set<std::size_t> seen;
    for (const std::size_t id : present) {
      if (!seen.insert(id).second && !fate_of(session, id).may_lack_key)
        s_.fail(fmt::format("{} has #{} twice", name_, id));
      if (resent_.contains(id) || kind_ == QueueKind::kRetried) continue;
      std::size_t& ahead = latest.try_emplace(sent_[id].lane, id).first->second;
      if (sent_[id].confirmed < sent_[ahead].sent) {
        s_.fail(fmt::format("{}: #{} has overtaken #{}", name_, ahead, id));
      }
      ahead = std::max(ahead, id);
    }
  }

  // What a calm site has must stay, and what a promotion has lost must not return.
  void check_presence(const Session& session, const std::set<std::size_t>& present) {
    for (std::size_t id = 0; id < sent_.size(); ++id) {
      Fate& fate = fate_of(session, id);
      if (present.contains(id)) {
        s_.note("message found", fmt::format("{} #{}", name_, id));
        fate.confirmed = std::min(fate.confirmed, s_.now());
        fate.may_be_gone = !sent_[id].is_persistent || kind_ == QueueKind::kGrouped;
      } else if (fate.is_required()) {
        s_.fail(fmt::format("{} #{} is missing at {}; it was confirmed at {} ms", name_, id,
                            session.site.name, fate.confirmed));
      } else if (sent_[id].confirmed != kNever && !fate.may_be_gone &&
                 kind_ != QueueKind::kDeduplicated) {
        mark_gone(fate);
      }
    }
    branches_[session.branch].wipes = 0;
  }

  const std::string name_;
  const QueueKind kind_;
  amqp::FieldTable arguments_;
  const bool has_consumers_;
  std::deque<Sent> sent_;
  std::set<std::size_t> resent_;
  std::deque<Branch> branches_{1};
};

}  // namespace

std::unique_ptr<Application> make_queue_application(Sites& s, const std::string& name,
                                                    QueueKind kind) {
  return std::make_unique<QueueApplication>(s, name, kind);
}

}  // namespace ringtail::sim::product::paired
