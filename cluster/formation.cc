#include "cluster/formation.h"

#include <algorithm>
#include <utility>

#include "broker/runtime/feature_level.h"
#include "cluster/control.pb.h"
#include "cluster/link/link_limits.h"

namespace ringtail::cluster {

using runtime::Code;
using runtime::log;
using runtime::LogLevel;
using runtime::Result;
using runtime::Status;

namespace {

constexpr std::uint64_t kAgainMs = 500;
constexpr std::uint64_t kSoonMs = 50;

}  // namespace

Formation::Formation(runtime::Shard& shard, ControlBus& bus, MemberAddress own,
                     FormationOptions options, std::function<void(const Outcome&)> done)
    : shard_(shard),
      bus_(bus),
      own_(std::move(own)),
      options_(std::move(options)),
      done_(std::move(done)),
      discovery_(shard, bus, own_, options_.discovery),
      join_(options_.join) {
  timer_ = shard_.env().timers().make([this] { attempt(); });
}

void Formation::start() { again(0); }

void Formation::again(std::uint64_t after_ms) { timer_->start(after_ms); }

void Formation::attempt() {
  if (!join_.empty()) {
    ask_to_join(join_[next_ % join_.size()]);
  } else if (options_.discovery.any()) {
    discovery_.survey([this](const Discovery::Survey& survey) { surveyed(survey); });
  } else if (!options_.listed.empty()) {
    look_around();
  } else {
    Outcome outcome;
    outcome.begins = !options_.again;
    if (options_.again) {
      outcome.status = {Code::kInvalid,
                        "the node has joined a cluster, and has nothing of it yet: name a member "
                        "(--join), or remove the data directory"};
    }
    end(std::move(outcome));
  }
}

// --- joining -------------------------------------------------------------------------------------

void Formation::ask_to_join(const PeerAddress& address) {
  wire::Question question;
  question.set_supported_level(runtime::kSupportedLevel);
  question.set_witness(options_.witness);
  question.mutable_join()->set_node(own_.node.value);
  question.mutable_join()->set_address(to_text(own_));
  bus_.ask(address, question.SerializeAsString(), kAskTimeoutMs,
           lifeline_.guard([this, address](const Result<ControlAnswer>& answer) {
             join_answered(address, answer);
           }));
}

void Formation::join_answered(const PeerAddress& address, const Result<ControlAnswer>& result) {
  wire::Answer answer;
  std::string said;
  if (!result.ok()) {
    said = result.status().text();
    ++next_;
  } else if (!answer.ParseFromString(result.value().text)) {
    said = to_text(address) + " sent an invalid response";
    ++next_;
  } else if (answer.verdict() == wire::Answer::JOINED) {
    Outcome outcome;
    // An earlier release has taken it for a data node, and drops it when it does not come.
    if (options_.witness && !answer.admits_witness()) {
      outcome.status = {Code::kInvalid, "cannot join the cluster of " + to_text(address) + ": " +
                                            kWitnessNeedsFlag};
    }
    outcome.cluster = result.value().from.cluster;
    outcome.force_generation = result.value().from.force_generation;
    for (const wire::Member& member : answer.members()) {
      if (auto known = parse_member(member.address())) outcome.members.push_back(*std::move(known));
    }
    return end(std::move(outcome));
  } else if (answer.verdict() == wire::Answer::REFUSED) {
    Outcome outcome;
    outcome.status = {Code::kInvalid,
                      "cannot join the cluster of " + to_text(address) + ": " + answer.reason()};
    return end(std::move(outcome));
  } else if (answer.verdict() == wire::Answer::ELSEWHERE) {
    const auto leader = parse_member(answer.leader().address());
    if (leader && leader->where != address) {
      join_.insert(join_.begin(), leader->where);
      next_ = 0;
      if (join_.size() > options_.join.size() + options_.listed.size() + 8) join_.pop_back();
      return again(kSoonMs);
    }
    said = to_text(address) + " reports another leader without its address";
    ++next_;
  } else {
    said = to_text(address) + ": " +
           (answer.reason().empty() ? "its cluster has no leader" : answer.reason());
    ++next_;
  }
  wait_for(LogLevel::kWarning, "a cluster to join: " + said);
  // Who was found by looking around may be gone: look again.
  const bool met_empty = result.ok() && result.value().from.cluster == ClusterId{};
  if ((options_.join.empty() && next_ >= join_.size()) || (met_empty && options_.discovery.any())) {
    join_.clear();
    next_ = 0;
  }
  again(kAgainMs);
}

// --- beginning together --------------------------------------------------------------------------

void Formation::surveyed(const Discovery::Survey& survey) {
  if (!survey.members.empty()) {
    join_ = survey.members;
    join_.insert(join_.end(), options_.join.begin(), options_.join.end());
    next_ = 0;
    return again(0);
  }
  if (survey.founds && !options_.again) {
    Outcome outcome;
    outcome.begins = true;
    return end(std::move(outcome));
  }
  wait_for(LogLevel::kInfo, "a cluster to join: " + survey.obstacle);
  again(kAgainMs);
}

const MemberAddress& Formation::first_listed() const {
  return *std::min_element(
      options_.listed.begin(), options_.listed.end(),
      [](const MemberAddress& a, const MemberAddress& b) { return a.name < b.name; });
}

void Formation::look_around() {
  empty_ = 0;
  silent_.clear();
  found_.clear();
  awaited_ = 1;
  const std::string question = wire::Question().SerializeAsString();
  for (const MemberAddress& one : options_.listed) {
    if (one.name == own_.name) {
      ++empty_;
      continue;
    }
    ++awaited_;
    bus_.ask(one.where, question, kAskTimeoutMs,
             lifeline_.guard(
                 [this, &one](const Result<ControlAnswer>& answer) { looked_at(one, answer); }));
  }
  if (--awaited_ == 0) looked_around();
}

void Formation::looked_at(const MemberAddress& who, const Result<ControlAnswer>& answer) {
  if (!answer.ok()) {
    silent_.insert(answer.status().text());
  } else if (answer.value().from.cluster != ClusterId{}) {
    found_.push_back(who.where);
  } else {
    ++empty_;
  }
  if (--awaited_ == 0) looked_around();
}

void Formation::looked_around() {
  if (!found_.empty()) {
    join_ = found_;
    next_ = 0;
    return again(0);
  }
  const MemberAddress& first = first_listed();
  const bool is_first = first.name == own_.name;
  if (!options_.again && is_first && empty_ > options_.listed.size() / 2) {
    Outcome outcome;
    outcome.begins = true;
    return end(std::move(outcome));
  }
  std::string said = is_first ? "cannot connect to a majority of the listed nodes yet"
                              : first.name + ", the first of them, creates it";
  for (const std::string& one : silent_) said += "; " + one;
  wait_for(LogLevel::kInfo,
           "a cluster of the " + std::to_string(options_.listed.size()) + " listed nodes: " + said);
  again(kAgainMs);
}

void Formation::wait_for(LogLevel level, std::string what) {
  awaited_text_ = std::move(what);
  if (!quiet_.due(awaited_text_, shard_.env().clock().monotonic_ms())) return;
  log(level, "cluster", "waiting for {}", awaited_text_);
}

void Formation::end(Outcome outcome) {
  const auto done = std::exchange(done_, nullptr);
  timer_->stop();
  done(outcome);
}

}  // namespace ringtail::cluster
