// Why a queue does not drain or accept messages, and which queues have such a problem.
//
// The node of a queue's master makes the findings. The node that was asked then puts in the names
// of clients, which only the nodes of their connections know.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <set>
#include <tuple>
#include <utility>

#include "broker/http/router.h"
#include "broker/http/routes/routes.h"
#include "broker/http/views/client_names.h"
#include "broker/http/views/incidents.h"
#include "broker/http/views/queue_facts.h"
#include "broker/http/views/queue_health.h"
#include "broker/http/views/unroutable_rows.h"
#include "broker/http/views/usage_rows.h"
#include "broker/runtime/text/parse_number.h"
#include "cluster/metadata/views/queue_view.h"

namespace ringtail::broker::http {

namespace {

constexpr std::uint64_t kStalledAfterDefaultS = 60;
constexpr std::uint64_t kStalledAfterMaxS = 86'400;
constexpr std::size_t kProblemsListedMax = 50;

std::optional<Response> read_stalled_after(const Request& request, std::uint64_t& ms) {
  std::uint64_t seconds = kStalledAfterDefaultS;
  const std::string_view text = request.parameter("stalled_after");
  if (request.query.contains("stalled_after") &&
      (!runtime::parse_number(text, seconds) || seconds == 0 || seconds > kStalledAfterMaxS)) {
    return bad_request(
        fmt::format("stalled_after must be a number of seconds from 1 to {}, not '{}'",
                    kStalledAfterMaxS, text));
  }
  ms = seconds * 1000;
  return std::nullopt;
}

bool asks_for_clients(const Call& call) {
  return call.for_peer() && call.request().query.contains(kSessionsParameter);
}

Json finding_json(const Finding& finding) {
  Json json = {{"cause", name_of(finding.cause)},
               {"problem", finding.problem},
               {"text", finding.text},
               {"advice", finding.advice}};
  if (finding.client) json["session"] = session_key(*finding.client);
  return json;
}

// Completes the member `text` of those rows that have a `session`, and replaces that.
void name_clients(Call& call, Json& rows, const char* text) {
  std::set<std::string> sessions;
  for (const Json& row : rows) {
    if (row.contains("session")) sessions.insert(row.value("session", ""));
  }
  const ClientNames names(call, sessions);
  for (Json& row : rows) {
    const std::string session = row.value("session", "");
    if (row.erase("session") != 0) row[text] = names.subject(session) + " " + row.value(text, "");
    row["connection"] = names.connection(session);
  }
}

// --- one queue ---

Json findings_json(const FactReader& reader, const cluster::metadata::QueueRecord& queue,
                   QueueFacts facts, std::uint64_t stalled_after_ms) {
  facts.alarms = reader.alarms();
  facts.holds = reader.holds_of(queue);
  Json findings = Json::array();
  for (const Finding& one : explain(facts, stalled_after_ms)) findings.push_back(finding_json(one));
  return findings;
}

// Null if the master's node does not have the route, or does not answer.
Json findings_from_master(Call& call, FactReader& reader,
                          const cluster::metadata::QueueRecord& queue,
                          std::uint64_t stalled_after_ms) {
  if (auto facts = reader.served_here(queue)) {
    return findings_json(reader, queue, std::move(*facts), stalled_after_ms);
  }
  const ClusterNode* const home = reader.nodes().find(queue.home);
  if (home == nullptr || home->own) return {};
  const auto share = call.ask_node(home->name);
  return share && share->status == 200 && share->json.is_array() ? share->json : Json();
}

// A master of an earlier release knows nothing of holds.
void add_missing_holds(const std::vector<HoldFacts>& holds, Json& findings) {
  const auto later = std::find_if(findings.begin(), findings.end(), [](const Json& one) {
    return !one.value("problem", false) ||
           cause_named(one.value("cause", "")).value_or(Cause::kOk) >= Cause::kPublishersHeld;
  });
  if (later != findings.end() && later->value("cause", "") == name_of(Cause::kPublishersHeld))
    return;
  Json missing = Json::array();
  for (const HoldFacts& hold : holds) missing.push_back(finding_json(finding_of_hold(hold)));
  findings.insert(later, missing.begin(), missing.end());
}

Response get_explanation(Call& call) {
  if (asks_for_clients(call)) return json_response(clients_here(call));
  std::uint64_t stalled_after_ms = 0;
  if (auto fault = read_stalled_after(call.request(), stalled_after_ms)) return *fault;
  QueueRow row;
  call.read([&](const auto& view) { row.record = view.queue(call.part(0), call.part(1)); });
  if (row.record == nullptr) return not_found();
  FactReader reader(call);
  Json findings = findings_from_master(call, reader, *row.record, stalled_after_ms);
  if (call.for_peer()) return findings.empty() ? not_found() : json_response(findings);
  const bool complete = !findings.empty();
  if (!complete) {
    QueueFacts facts = reader.declared(*row.record);
    if (!facts.replicas.down && call.silent_nodes().empty()) read_figures(call, std::array{&row});
    if (row.gone) return not_found();
    if (row.known) facts.stats = row.stats;
    findings = findings_json(reader, *row.record, std::move(facts), stalled_after_ms);
  }
  add_missing_holds(reader.holds_of(*row.record), findings);
  name_clients(call, findings, "text");
  const Json& first = findings.front();
  return json_response({{"vhost", row.record->vhost},
                        {"name", row.record->name},
                        {"problem", first.value("problem", false)},
                        {"cause", first.value("cause", "")},
                        {"summary", first.value("text", "")},
                        {"complete", complete},
                        {"findings", findings}});
}

// --- all queues ---

struct Problem {
  Call::QueuePtr queue;
  Finding finding;
  std::optional<std::uint64_t> messages;
};

std::optional<Problem> problem_of(const Call::QueuePtr& queue, const QueueFacts& facts,
                                  std::uint64_t stalled_after_ms) {
  Problem problem{queue, std::move(explain(facts, stalled_after_ms).front()), std::nullopt};
  if (!problem.finding.problem) return std::nullopt;
  if (facts.stats) {
    problem.messages = facts.stats->messages_ready + facts.stats->messages_unacknowledged;
  }
  return problem;
}

// Keeps those that are listed, the most serious first. Returns how many others there were.
std::size_t keep_worst(std::vector<Problem>& problems) {
  const std::size_t found = problems.size();
  const auto end =
      problems.begin() + static_cast<std::ptrdiff_t>(std::min(found, kProblemsListedMax));
  std::partial_sort(problems.begin(), end, problems.end(), [](const Problem& a, const Problem& b) {
    return std::tie(a.finding.cause, b.messages, a.queue->vhost, a.queue->name) <
           std::tie(b.finding.cause, a.messages, b.queue->vhost, b.queue->name);
  });
  problems.erase(end, problems.end());
  return found - problems.size();
}

// The problems of one node or of several, in the form in which nodes exchange them.
class ProblemList {
 public:
  void add(const Problem& problem) {
    Json row = {{"vhost", problem.queue->vhost},
                {"name", problem.queue->name},
                {"cause", name_of(problem.finding.cause)},
                {"summary", problem.finding.text},
                {"messages", problem.messages ? Json(*problem.messages) : Json()}};
    if (problem.finding.client) row["session"] = session_key(*problem.finding.client);
    queues_.push_back(std::move(row));
    ++count_;
  }
  void add_unlisted(std::size_t queues) { count_ += queues; }
  void add_unroutable(const Json& rows) {
    for (const Json& row : rows) unroutable_.push_back(row);
  }
  void merge(const Json& other) {
    for (const Json& row : other.at("queues")) queues_.push_back(row);
    count_ += other.value("queue_count", std::size_t{0});
    add_unroutable(other.at("unroutable"));
  }

  Json json() {
    const auto rank = [](const Json& row) {
      const Json& messages = row.at("messages");
      return std::pair(cause_named(row.value("cause", "")).value_or(Cause::kOk),
                       messages.is_number() ? -messages.get<std::int64_t>() : 0);
    };
    std::stable_sort(queues_.begin(), queues_.end(),
                     [&rank](const Json& a, const Json& b) { return rank(a) < rank(b); });
    queues_.resize(std::min(queues_.size(), kProblemsListedMax));
    return {{"queues", queues_},
            {"queue_count", count_},
            {"unroutable", sum_unroutable(unroutable_, kProblemsListedMax)}};
  }

 private:
  std::vector<Json> queues_;
  std::size_t count_ = 0;
  Json unroutable_ = Json::array();
};

// The survey reads no consumers. Only the queues that are listed are read in full.
void add_served_queues(Call& call, FactReader& reader, const std::set<std::string>& vhosts,
                       std::uint64_t stalled_after_ms, ProblemList& list) {
  std::deque<std::tuple<Call::QueuePtr, queue::QueueStats, queue::FlowFacts>> surveyed;
  visit_served_queues(call, [&](const queue::ServedQueue& process) {
    if (!vhosts.contains(process.record().vhost)) return;
    queue::FlowFacts flow = process.flow_facts();
    const queue::QueueStats stats = process.stats();
    if (may_have_problem(flow, stats.features, stalled_after_ms) ||
        reader.may_lack_replicas(process.record())) {
      surveyed.emplace_back(process.shared_record(), stats, std::move(flow));
    }
  });
  std::vector<Problem> problems;
  for (auto& [queue, stats, flow] : surveyed) {
    QueueFacts facts = reader.declared(*queue);
    facts.stats = stats;
    facts.flow = std::move(flow);
    if (auto problem = problem_of(queue, facts, stalled_after_ms)) {
      problems.push_back(std::move(*problem));
    }
  }
  list.add_unlisted(keep_worst(problems));
  for (const Problem& suspect : problems) {
    const std::optional<QueueFacts> facts = reader.served_here(*suspect.queue);
    if (!facts) continue;
    if (const auto problem = problem_of(suspect.queue, *facts, stalled_after_ms))
      list.add(*problem);
  }
}

// Those that no node has reported on, as far as the metadata shows a problem.
void add_unreported_queues(Call& call, const FactReader& reader,
                           const std::vector<std::string>& vhosts,
                           const std::set<std::string>& reporters, ProblemList& list) {
  std::vector<Problem> problems;
  for (const Call::QueuePtr& queue : records_in(call, vhosts)) {
    const QueueTrouble trouble = trouble_of(*queue, reader.nodes());
    if (trouble == QueueTrouble::kNone || trouble == QueueTrouble::kUnderRepair) continue;
    const QueueFacts facts = reader.declared(*queue);
    const bool vacant = queue->view != nullptr && queue->view->vacant();
    if (!vacant && reporters.contains(facts.replicas.master)) continue;
    if (auto problem = problem_of(queue, facts, 0)) problems.push_back(std::move(*problem));
  }
  list.add_unlisted(keep_worst(problems));
  for (const Problem& problem : problems) list.add(problem);
}

Json alarms_json(const std::vector<AlarmFacts>& alarms) {
  Json rows = Json::array();
  for (const AlarmFacts& alarm : alarms) {
    const Finding finding = finding_of_alarm(alarm);
    rows.push_back({{"node", alarm.node},
                    {"resource", alarm.memory ? "memory" : "disk"},
                    {"summary", finding.text},
                    {"advice", finding.advice}});
  }
  return rows;
}

Response problems_response(Call& call, const std::string& vhost) {
  if (asks_for_clients(call)) return json_response(clients_here(call));
  std::uint64_t stalled_after_ms = 0;
  if (auto fault = read_stalled_after(call.request(), stalled_after_ms)) return *fault;
  const std::vector<std::string> names = vhost.empty() ? visible_vhosts(call) : std::vector{vhost};
  const std::set<std::string> vhosts(names.begin(), names.end());
  FactReader reader(call);
  ProblemList list;
  add_served_queues(call, reader, vhosts, stalled_after_ms, list);
  list.add_unroutable(unroutable_here(call, vhosts));
  if (call.for_peer()) return json_response(list.json());

  std::set<std::string> reporters = {reader.nodes().own().name};
  for (const Call::Share& share : call.ask_others()) {
    if (share.status != 200 || !share.json.contains("queues")) continue;
    list.merge(share.json);
    reporters.insert(share.node);
  }
  add_unreported_queues(call, reader, names, reporters, list);
  Json answer = list.json();
  name_clients(call, answer["queues"], "summary");
  answer["alarms"] = alarms_json(reader.alarms());
  put_holds(answer, reader.holds(), vhosts);
  answer["complete"] = have_all_reported(reader.nodes(), reporters);
  return json_response(answer);
}

Response list_flow_problems(Call& call) { return problems_response(call, ""); }

Response flow_problems_of_vhost(Call& call) { return problems_response(call, call.part(0)); }

}  // namespace

void add_queue_explanation_routes(Router& router) {
  router.add({"GET", "/api/queues/{vhost}/{queue}/explanation", Access::kVhostVisible,
              get_explanation,
              own_route("[Explains](#explanations) why a queue is stuck",
                        "Parameter: `stalled_after`, in seconds.")});
  router.add_listing(
      {"GET", "/api/flow-problems", Access::kManagement, list_flow_problems,
       own_route(
           "Lists [alarms, holds, queues with problems and unroutable publishes](#explanations)",
           "Parameter: `stalled_after`, in seconds.")});
  router.add_listing({"GET", "/api/flow-problems/{vhost}", Access::kVhostVisible,
                      flow_problems_of_vhost,
                      own_route("Lists the flow problems of a virtual host",
                                "Parameter: `stalled_after`, in seconds.")});
}

}  // namespace ringtail::broker::http
