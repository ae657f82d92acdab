// Starts, promotes, resumes and stops the standby of a virtual host.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <istream>
#include <iterator>
#include <optional>
#include <ostream>

#include "tools/ctl/command.h"
#include "tools/ctl/standby_report.h"

namespace ringtail::ctl {

namespace {

constexpr unsigned kLinkPollsMax = 10'000 / kPauseMs;
// A shorter error may be that of one of several URIs, or of the former ones.
constexpr unsigned kLinkErrorPolls = 3000 / kPauseMs;

std::string standby_path(const Context& context) {
  return path_of({"standby", context.line.vhost()});
}

// False: the error is printed.
bool ask_of_standby(Context& context, const Request& request, Json& answer, int& code) {
  Reply reply;
  if (!context.send(request, reply, code)) return false;
  answer = reply.json();
  if (reply.good()) return true;
  const bool is_refusal =
      reply.status == 400 || (reply.status == 404 && reply.reason().starts_with("vhost "));
  code = is_refusal ? context.fail(kExitData, reply.reason()) : context.refused(reply);
  return false;
}

// Polls the status until `judge` returns an exit code. A node that is briefly away does not end it.
int watch_standby(Context& context, const std::function<std::optional<int>(const Json&)>& judge) {
  std::string last;
  do {
    const auto reply = context.api.call({"GET", standby_path(context)});
    if (int code = kExitOk; context.is_final(reply, code)) return code;
    if (reply.ok() && reply.value().status == 404) {
      return context.fail(kExitUnavailable, reply.value().reason());
    }
    if (!reply.ok() || !reply.value().good()) {
      note_failure(reply, last);
      continue;
    }
    const Json status = reply.value().json();
    if (const std::optional<int> code = judge(status)) return *code;
    last = cell_text(field(status, "error"));
  } while (context.api.pause());
  return context.fail(kExitTimeout,
                      fmt::format("Timed out{}{}. The request stays in force; see standby_status.",
                                  last.empty() ? "" : ": ", last));
}

int print_standby_outcome(Context& context, const Json& status, std::string_view text) {
  return context.json() ? context.print_result({{"standby", status}}) : context.done(text);
}

// The members that only a working link changes.
Json link_progress(const Json& status) {
  Json progress = Json::array();
  for (const char* name : {"complete_up_to_ms", "queues", "queues_behind", "not_covered", "error"})
    progress.push_back(field(status, name));
  return progress;
}

int await_standby_link(Context& context) {
  Json first;
  unsigned polls = 0;
  unsigned failing_polls = 0;
  return watch_standby(context, [&](const Json& status) -> std::optional<int> {
    if (++polls == 1) first = link_progress(status);
    if (!cell_text(field(status, "halt")).empty()) {
      return context.fail(kExitUnavailable, describe_standby(status));
    }
    const std::string error = cell_text(field(status, "error"));
    failing_polls = error.empty() ? 0 : failing_polls + 1;
    if (failing_polls > kLinkErrorPolls) {
      return context.fail(kExitUnavailable,
                          fmt::format("{}\nThe cluster keeps trying. To correct the URIs, run "
                                      "start_standby again.",
                                      error));
    }
    if (!error.empty() || (link_progress(status) == first && polls < kLinkPollsMax)) return {};
    if (link_progress(status) == first && cell_text(field(status, "peer")).empty()) {
      return context.fail(kExitTimeout,
                          "The other site has not answered yet. The cluster keeps trying; see "
                          "standby_status.");
    }
    return print_standby_outcome(context, status, describe_standby(status));
  });
}

// Shows `risks` of the present status and asks. False: nothing may be changed; that is printed.
bool accepts_risks(Context& context, std::string (*risks)(const Json&), int& code) {
  Json status;
  if (!ask_of_standby(context, {"GET", standby_path(context)}, status, code)) return false;
  const std::string text = risks(status);
  if (text.empty()) {
    code = context.fail(kExitData, "The command does not apply.\n" + describe_standby(status));
    return false;
  }
  context.err << text << '\n';
  if (context.line.has("yes")) return true;
  context.err << "Type yes to continue: " << std::flush;
  std::string answer;
  if (!std::getline(context.in, answer)) context.err << '\n';
  if (answer == "yes") return true;
  code = context.fail(kExitUsage, "Nothing was changed. Type yes, or add --yes in a script.");
  return false;
}

int start_standby(Context& context) {
  std::vector<std::string> uris = context.line.arguments;
  if (uris.size() == 1 && uris.front() == "-") {
    uris.assign(std::istream_iterator<std::string>(context.in), {});
  }
  context.banner(fmt::format("Connecting vhost '{}' to the other site ...", context.line.vhost()));
  int code = kExitOk;
  Json answer;
  const Request request{"PUT", standby_path(context), json_line(Json{{"uris", uris}})};
  if (!ask_of_standby(context, request, answer, code)) return code;
  // The node has checked that each scheme is amqp or amqps, in any case.
  if (std::any_of(uris.begin(), uris.end(), [](const auto& uri) { return uri.find(':') == 4; })) {
    context.err << "Warning: amqp:// sends the administrator's password, the users' password "
                   "hashes and all messages unencrypted. Use amqps:// between sites.\n";
  }
  return await_standby_link(context);
}

int standby_status(Context& context) {
  const bool is_one = context.line.has("vhost");
  int code = kExitOk;
  Json answer;
  if (!ask_of_standby(context, {"GET", is_one ? standby_path(context) : "standby"}, answer, code)) {
    return code;
  }
  if (context.json()) {
    context.out << json_line(answer) << '\n';
    return kExitOk;
  }
  if (is_one) return context.done(describe_standby(answer));
  std::string text;
  for (const Json& status : answer) text += (text.empty() ? "" : "\n\n") + describe_standby(status);
  return context.done(text.empty() ? "No virtual host is paired with another site." : text);
}

int promote_standby(Context& context) {
  const bool force = context.line.has("force");
  if (context.line.has("yes") && !force) return context.misused("--yes goes only with --force.");
  int code = kExitOk;
  if (force && !accepts_risks(context, risks_of_forced_promotion, code)) return code;
  const std::string vhost = context.line.vhost();
  context.banner(fmt::format("Making this site the primary of vhost '{}' ...", vhost));
  Json answer;
  const Request request{"POST", standby_path(context) + "/promote",
                        json_line(Json{{"force", force}})};
  if (!ask_of_standby(context, request, answer, code)) return code;
  return watch_standby(context, [&](const Json& status) -> std::optional<int> {
    const Json& state = field(status, "state");
    if (state == "primary") {
      return print_standby_outcome(
          context, status,
          fmt::format("This site is the primary of vhost '{}' and accepts clients. {}", vhost,
                      force ? "Keep clients away from the other site."
                            : "The other site becomes its standby."));
    }
    if (state == "promoting" || field(status, "switch_requested") == true) return {};
    const std::string why = cell_text(field(status, "switch_error"));
    if (force || why.empty()) return context.fail(kExitUnavailable, describe_standby(status));
    return context.fail(
        kExitUnavailable,
        fmt::format("The switch was abandoned: {}.\nRun standby_status at the other "
                    "site. If that is demoted, the switch finishes when the link "
                    "works again.",
                    why));
  });
}

int resume_standby(Context& context) {
  const bool replace = context.line.has("replace");
  if (context.line.has("yes") && !replace) {
    return context.misused("--yes goes only with --replace.");
  }
  int code = kExitOk;
  if (replace && !accepts_risks(context, risks_of_replacement, code)) return code;
  context.banner(fmt::format("Resuming the standby of vhost '{}' ...", context.line.vhost()));
  Json answer;
  const Request request{"POST", standby_path(context) + "/resume",
                        json_line(Json{{"replace", replace}})};
  return ask_of_standby(context, request, answer, code) ? await_standby_link(context) : code;
}

int stop_standby(Context& context) {
  context.banner(fmt::format("Ending the pairing of vhost '{}' ...", context.line.vhost()));
  int code = kExitOk;
  Json answer;
  if (!ask_of_standby(context, {"DELETE", standby_path(context)}, answer, code)) return code;
  context.banner("The other site keeps its data until you delete or promote the vhost there.");
  return context.done();
}

}  // namespace

std::span<const Command> standby_commands() {
  static constexpr std::string_view kGroup = "Standby site";
  static constexpr std::array kCommands = {
      Command{kGroup, "promote_standby", "[--vhost <vhost>] [--force [--yes]]",
              "Makes this site the primary of a virtual host", 0, 0, "vhost force yes",
              promote_standby,
              "Run it at the standby. A planned switch closes the primary's clients, loses\n"
              "nothing that is covered and reverses the direction. --force works without the\n"
              "other site: it says what may be missing and asks, unless you add --yes."},
      Command{kGroup, "resume_standby", "[--vhost <vhost>] [--replace [--yes]]",
              "Lets a halted or superseded site follow the primary again", 0, 0,
              "vhost replace yes", resume_standby,
              "--replace allows deleting this site's queues, which a superseded site needs. It\n"
              "says what may be deleted and asks, unless you add --yes."},
      Command{kGroup, "standby_status", "[--vhost <vhost>]",
              "Displays this site's role, and the time up to which the standby is complete", 0, 0,
              "vhost", standby_status, "Without --vhost, displays every paired virtual host."},
      Command{kGroup, "start_standby", "[--vhost <vhost>] <uri> [<uri> ...]",
              "Makes a virtual host the standby of the one with its name in another cluster", 1,
              kAnyNumber, "vhost", start_standby,
              "The virtual host must be new or have no queues; the primary's definitions replace\n"
              "its own. Each URI names a node of the other cluster and an administrator there.\n"
              "With -, the URIs are read from standard input. Run it again to change them.",
              "--vhost shop amqps://admin:secret@east-1 amqps://admin:secret@east-2"},
      Command{kGroup, "stop_standby", "[--vhost <vhost>]",
              "Ends a virtual host's pairing with another site", 0, 0, "vhost", stop_standby,
              "Run it at the primary. The standby keeps its data."},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
