#include "tools/ctl/maintenance.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <string>

namespace ringtail::ctl {

namespace {

// The node bounds the drain, so the command has no default timeout. This one detects a hung node.
constexpr std::uint32_t kDrainSilenceMs = 60'000;

// Nodes before 0.4.0 finish within the first request, and do not report `finished`.
int await_drained(Context& context, Json state) {
  const Request poll{.method = "GET", .path = "app/drain", .timeout_ms = kDrainSilenceMs};
  while (field(state, "finished") == false) {
    if (field(state, "drained") == false) {
      return context.fail(kExitUnavailable,
                          "The node left maintenance mode before the drain had finished");
    }
    if (!context.api.pause()) {
      return context.fail(kExitTimeout,
                          fmt::format("Time is up with {} connections left. The drain continues",
                                      cell_text(field(state, "connections"))));
    }
    int code = kExitOk;
    if (!context.ask(poll, state, code)) return code;
  }
  if (const Json& cut = field(state, "interrupted"); cut.is_number() && cut != 0) {
    context.err << "Warning: the time ran out, and " << cell_text(cut)
                << " connections were closed with acknowledgements or confirms outstanding.\n";
  }
  const std::string led = cell_text(field(state, "queues_led"));
  context.banner_of_node("Node ",
                         " is drained. It stays in maintenance mode until revive or a restart.");
  if (led == "0") return context.done();
  return context.done(fmt::format(
      "The node still leads {} mirrored queues: no other node in service has a synchronised mirror",
      led));
}

}  // namespace

int drain(Context& context) {
  int code = kExitOk;
  std::uint32_t grace_period_s = 0;
  if (!context.number("grace-period", grace_period_s, code)) return code;
  Json body = Json::object();
  if (context.line.has("grace-period")) body["grace_period"] = grace_period_s;
  if (const double timeout_s = context.line.timeout_s().value_or(0); timeout_s > 0) {
    body["timeout"] = static_cast<std::uint32_t>(std::clamp<double>(timeout_s, 1, UINT32_MAX));
  }
  context.banner_of_node(
      "Will put node ",
      " into maintenance mode. The node will no longer serve any client traffic!");
  const Request begin{
      .method = "POST", .path = "app/drain", .body = body.dump(), .timeout_ms = kDrainSilenceMs};
  Json state;
  return context.ask(begin, state, code) ? await_drained(context, state) : code;
}

int revive(Context& context) {
  context.banner_of_node("Will put node ",
                         " back into regular operating mode. The node will again serve client "
                         "traffic and host primary queue replicas.");
  return context.change({"POST", "app/revive"});
}

}  // namespace ringtail::ctl
