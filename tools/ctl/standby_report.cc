#include "tools/ctl/standby_report.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cstdint>
#include <vector>

#include "tools/ctl/table.h"

namespace ringtail::ctl {

namespace {

// The other site chooses some of these texts, so control characters are escaped.
std::string status_text(const Json& status, const char* name) {
  return cell_text(field(status, name));
}

std::string standby_age(std::uint64_t ms) {
  const std::uint64_t seconds = ms / 1000;
  if (seconds < 120) return fmt::format("{}.{} s", seconds, ms % 1000 / 100);
  if (seconds < 7200) return fmt::format("{} min", seconds / 60);
  return fmt::format("{} h {} min", seconds / 3600, seconds % 3600 / 60);
}

// Empty: the standby has not caught up yet.
std::string complete_up_to(const Json& status) {
  if (field(status, "complete_up_to_ms").is_null()) return {};
  const auto ms = field(status, "complete_up_to_ms").get<std::int64_t>();
  return fmt::format("{:%Y-%m-%dT%H:%M:%S}.{:03}Z ({} ago)", fmt::gmtime(ms / 1000), ms % 1000,
                     standby_age(field(status, "lag_ms").get<std::uint64_t>()));
}

// Empty: there are none.
std::string exempt_queues(const Json& status) {
  std::vector<std::string> names;
  for (const Json& name : field(status, "exempt")) names.push_back("'" + cell_text(name) + "'");
  const auto count = field(status, "exempt_count").get<std::size_t>();
  return fmt::format("{}{}", fmt::join(names, ", "),
                     count > names.size() ? fmt::format(" and {} more", count - names.size()) : "");
}

bool is_halted(const Json& status) { return !status_text(status, "halt").empty(); }

std::string_view next_standby_step(const Json& status) {
  const Json& state = field(status, "state");
  if (state == "superseded" && field(status, "replacing") == true) {
    return "this site deletes its queues and follows the primary as soon as the link works.";
  }
  if (state == "superseded") {
    return "the other site was promoted by force. This one keeps its data and refuses clients. "
           "Save what you need with backup, then run resume_standby --replace.";
  }
  if (state == "demoted") {
    return "wait for the planned switch to finish. If the other site is lost, run promote_standby "
           "--force here.";
  }
  if (!is_halted(status)) return {};
  return "this site keeps its data, which may be better than the primary's. To serve it, run "
         "promote_standby --force. If the primary is repaired, run resume_standby. To give it up "
         "for the primary's, run resume_standby --replace.";
}

std::string risk_list(const std::string& heading, const std::vector<std::string>& risks) {
  return fmt::format("{}\n  - {}", heading, fmt::join(risks, "\n  - "));
}

void add_standby_gaps(const Json& status, std::vector<std::string>& risks) {
  const std::string time = complete_up_to(status);
  risks.push_back(time.empty()
                      ? "This standby has not caught up yet: any message or definition may be "
                        "missing."
                      : fmt::format("It is complete up to {}. Everything confirmed after that may "
                                    "be missing, and what was acknowledged after it may return.",
                                    time));
  if (const std::string exempt = exempt_queues(status); !exempt.empty()) {
    risks.push_back(fmt::format("These exempt queues may lack older messages too: {}.", exempt));
  }
  for (const Json& sentence : field(status, "not_covered")) risks.push_back(cell_text(sentence));
  risks.emplace_back("The copied messages will be marked as redelivered.");
}

}  // namespace

std::string describe_standby(const Json& status) {
  std::string text = fmt::format("Virtual host '{}' is {} at this site (generation {})",
                                 status_text(status, "vhost"), status_text(status, "state"),
                                 status_text(status, "generation"));
  const auto add = [&text](std::string_view label, std::string_view value) {
    if (!value.empty()) text += fmt::format("\n{}: {}", label, value);
  };
  add("Other site", status_text(status, "peer"));
  for (const Json& uri : field(status, "uris")) add("Connects to", cell_text(uri));
  if (field(status, "state") != "superseded") {
    const std::string time = complete_up_to(status);
    text += time.empty() ? "\nThe standby is not complete yet"
                         : "\nThe standby is complete up to " + time;
    add("Queues", fmt::format("{}, of which {} behind", status_text(status, "queues"),
                              status_text(status, "queues_behind")));
  }
  add("Exempt queues, which may lack older messages", exempt_queues(status));
  for (const Json& sentence : field(status, "not_covered")) add("Not covered", cell_text(sentence));
  add("Error", status_text(status, "error"));
  add("Halted", status_text(status, "halt"));
  if (field(status, "switch_requested") == true) add("Planned switch", "requested");
  add("Last planned switch abandoned", status_text(status, "switch_error"));
  add("Next", next_standby_step(status));
  return text;
}

std::string risks_of_forced_promotion(const Json& status) {
  const Json& state = field(status, "state");
  if (state == "primary" || state == "promoting") return {};
  std::vector<std::string> risks;
  if (state == "standby") {
    add_standby_gaps(status, risks);
  } else if (state == "superseded") {
    risks.emplace_back(
        "Everything confirmed at the other site since its promotion is missing here.");
    if (field(status, "replacing") == true) {
      risks.emplace_back("resume_standby --replace may have deleted queues here already.");
    }
  } else {
    risks.emplace_back(
        "This cancels the planned switch. If the other site has been promoted meanwhile, "
        "everything confirmed there is missing here.");
  }
  risks.emplace_back(
      "If the other site still runs, both serve clients until they are in contact. Then the other "
      "one is superseded: it keeps its data and refuses clients.");
  return risk_list(fmt::format("Promoting vhost '{}' by force:", status_text(status, "vhost")),
                   risks);
}

std::string risks_of_replacement(const Json& status) {
  const bool is_superseded = field(status, "state") == "superseded";
  if (!is_superseded && !is_halted(status)) return {};
  std::vector<std::string> risks;
  if (is_superseded) {
    risks.emplace_back(
        "All its durable queues at this site are deleted, including the messages that never "
        "reached the other site.");
  } else {
    risks.push_back(fmt::format("The standby halted because {}.", status_text(status, "halt")));
    risks.emplace_back(
        "Every queue here that the primary lacks, or that differs from the primary's, is deleted. "
        "This site may be the only one that has those messages.");
  }
  risks.emplace_back(
      "Classic and quorum queues go to the deleted queues, within their limits of time and size; "
      "they can be restored only while this site is the primary. Streams are lost. Run backup "
      "first to keep everything.");
  risks.emplace_back(
      "The primary's definitions replace this site's, and there is no complete standby until it "
      "has caught up.");
  return risk_list(
      fmt::format("Replacing vhost '{}' with the primary's:", status_text(status, "vhost")), risks);
}

}  // namespace ringtail::ctl
