// There is no Erlang in the node. But scripts of others ask a few things by `eval`, always in the
// same words; these are answered as RabbitMQ does.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <array>
#include <vector>

#include "tools/ctl/command.h"
#include "tools/ctl/login.h"
#include "tools/ctl/terms.h"

namespace ringtail::ctl {

namespace {

int own_name(Context& context, const std::vector<std::string>&) {
  Json overview;
  int code = kExitOk;
  if (!context.get({"overview"}, overview, code)) return code;
  return context.done(atom(cell_text(field(overview, "node"))));
}

int running_nodes(Context& context, const std::vector<std::string>&) {
  Json nodes;
  int code = kExitOk;
  if (!context.get({"nodes"}, nodes, code)) return code;
  std::vector<std::string> names;
  for (const Json& node : nodes) {
    if (field(node, "running") == true) names.push_back(atom(cell_text(field(node, "name"))));
  }
  return context.done(fmt::format("[{}]", fmt::join(names, ",")));
}

int reached_target_size(Context& context, const std::vector<std::string>&) {
  Reply reply;
  int code = kExitOk;
  if (!context.send({"GET", "health/checks/reached-target-cluster-size"}, reply, code)) return code;
  if (reply.status == 503 && reply.json().contains("target")) return context.done("false");
  // Releases before 0.3.0 lack the check.
  return reply.good() || reply.status == 404 ? context.done("true") : context.refused(reply);
}

int check_login(Context& context, const std::vector<std::string>& words) {
  int code = kExitOk;
  bool accepted = false;
  if (!try_login(context, words[0], words[1], accepted, code)) return code;
  if (!accepted) {
    return context.done(
        fmt::format("{{refused,<<\"{}\">>,\"user '~s' - invalid credentials\","
                    "[<<\"{}\">>]}}",
                    words[0], words[0]));
  }
  Json user;
  if (!context.get({"users", words[0]}, user, code)) return code;
  std::string tags = cell_text(field(user, "tags"));
  std::erase(tags, ' ');
  return context.done(
      fmt::format("{{ok,{{user,<<\"{}\">>,{},[{{rabbit_auth_backend_internal,"
                  "none}}]}}}}",
                  words[0], tags));
}

struct Known {
  std::string_view words;  // without spaces; ? stands for a text between quotes
  int (*answer)(Context& context, const std::vector<std::string>& texts);
};

constexpr std::array kKnown = {
    Known{"node().", own_name},
    Known{"rabbit_mnesia:cluster_nodes(running).", running_nodes},
    Known{"rabbit_nodes:list_running().", running_nodes},
    Known{"rabbit_nodes:reached_target_cluster_size().", reached_target_size},
    Known{"rabbit_access_control:check_user_pass_login(<<?>>,<<?>>).", check_login},
    Known{"rabbit_access_control:check_user_pass_login(list_to_binary(?),list_to_binary(?)).",
          check_login},
};

// Its words without spaces, with ? in the place of each text, which goes to `texts`.
std::string without_texts(std::string_view expression, std::vector<std::string>& texts) {
  std::string words;
  bool in_text = false;
  for (std::size_t i = 0; i < expression.size(); ++i) {
    const char c = expression[i];
    if (c == '"') {
      in_text = !in_text;
      if (in_text) {
        texts.emplace_back();
        words += '?';
      }
    } else if (in_text) {
      const bool escaped = c == '\\' && i + 1 < expression.size();
      texts.back() += escaped ? expression[++i] : c;
    } else if (c != ' ' && c != '\n' && c != '\t') {
      words += c;
    }
  }
  if (!words.ends_with('.')) words += '.';
  return words;
}

int eval(Context& context) {
  std::vector<std::string> texts;
  const std::string words = without_texts(context.argument(0), texts);
  for (const Known& known : kKnown) {
    if (known.words == words) return known.answer(context, texts);
  }
  return context.fail(kExitSoftware,
                      "there is no Erlang in the node. 'help eval' lists the few expressions that "
                      "are answered all the same");
}

}  // namespace

std::span<const Command> eval_commands() {
  static constexpr std::array kCommands = {
      Command{"Operations", "eval", "<expression>",
              "Evaluates a fixed set of Erlang expressions that scripts often use", 1, 1, "", eval,
              "Ringtail has no Erlang runtime. Only these expressions are supported:\n"
              "  node().\n"
              "  rabbit_mnesia:cluster_nodes(running).\n"
              "  rabbit_nodes:list_running().\n"
              "  rabbit_nodes:reached_target_cluster_size().\n"
              "  rabbit_access_control:check_user_pass_login(<<\"user\">>, <<\"password\">>).\n"
              "Other expressions exit with 70.",
              "'rabbit_mnesia:cluster_nodes(running).'"},
  };
  return kCommands;
}

}  // namespace ringtail::ctl
