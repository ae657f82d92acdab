#include <fmt/format.h>

#include <istream>
#include <ostream>

#include "broker/runtime/text/parse_number.h"
#include "tools/ctl/command.h"
#include "tools/ctl/named_node.h"

namespace ringtail::ctl {

namespace {

std::string without_line_ends(std::string_view text) {
  while (text.ends_with('\n')) text.remove_suffix(1);
  return std::string(text);
}

const char* control_program(const CommandLine& line) {
  return line.program.starts_with("rabbitmq") ? "rabbitmqctl" : "ringtailctl";
}

}  // namespace

Context::Context(const CommandLine& command_line, Api& broker, std::istream& input,
                 std::ostream& output, std::ostream& errors)
    : line(command_line), api(broker), in(input), out(output), err(errors) {}

bool Context::has_banners() const {
  return !line.quiet() && !json() && line.formatter() != Formatter::kCsv;
}

bool Context::number(std::string_view option, std::uint32_t& value, int& code) {
  const std::string text = line.value(option, "");
  if (!line.has(option) || runtime::parse_number(text, value)) return true;
  code = misused(fmt::format("--{} takes a whole number, not '{}'.", option, text));
  return false;
}

void Context::banner(std::string_view text) {
  if (has_banners()) out << text << '\n' << std::flush;
}

void Context::banner_of_node(std::string_view before, std::string_view after) {
  if (has_banners()) banner(fmt::format("{}{}{}", before, node(), after));
}

int Context::done() { return json() ? print_result(Json::object()) : kExitOk; }

int Context::done(std::string_view message) {
  if (json()) {
    out << json_line(Json{{"message", message}}) << '\n';
  } else {
    out << message << '\n';
  }
  return kExitOk;
}

int Context::fail(int code, std::string_view text) {
  if (json()) {
    Json error = {{"message", without_line_ends(text)}, {"result", "error"}};
    if (!node_.empty()) error["node"] = node_;
    err << json_line(error) << '\n';
  } else {
    err << "Error:\n" << text << '\n';
  }
  return code;
}

int Context::fail(const runtime::Status& status) {
  if (status.code() == runtime::Code::kTimeout) {
    return fail(kExitTimeout,
                fmt::format("operation {} timed out: {}", line.command, status.text()));
  }
  return fail(status.code() == runtime::Code::kInvalid ? kExitUsage : kExitUnavailable,
              status.text());
}

bool Context::password(std::string& text, int& code) {
  if (line.arguments.size() > 1) {
    text = argument(1);
    return true;
  }
  if (!line.quiet() && !json()) out << "Password: " << std::flush;
  std::getline(in, text);
  if (!line.quiet() && !json()) out << '\n';
  if (!text.empty()) return true;
  code = fail(kExitData, "Password is not provided via argument or stdin");
  return false;
}

int Context::misused(std::string_view why) {
  err << fmt::format("Error (argument validation): {}\nArguments given:\n\t{}\n\n{}", why,
                     line.given, usage_of(line.program, *find_command(line.command, line.program)));
  return kExitUsage;
}

int Context::bad_argument(std::string_view why) {
  misused(fmt::format("Bad argument: {}", why));
  return kExitData;
}

int Context::needs_app_running() {
  return fail(kExitUsage, fmt::format("this command requires the 'rabbit' app to be running on the "
                                      "target node. Start it with '{} start_app'.",
                                      control_program(line)));
}

int Context::needs_app_stopped() {
  return fail(kExitUsage, fmt::format("this command requires the 'rabbit' app to be stopped on the "
                                      "target node. Stop it with '{} stop_app'.",
                                      control_program(line)));
}

int Context::refused(const Reply& reply) {
  if (reply.status == 401) {
    std::string text = fmt::format("{} refuses the user: {}", api.where(), reply.reason());
    if (const std::string sockets = api.passed_over(); !sockets.empty()) {
      text +=
          "\nGive a login with --url. None is needed on the node's local socket (--data-dir), "
          "but:" +
          sockets;
    }
    if (reply.reason() == "User not authorised to access virtual host") {
      text += fmt::format(
          "\nAn administrator can give read-only access: set_permissions -p {} NAME '^$' '^$' '^$'",
          line.vhost());
    }
    return fail(kExitUnavailable, text);
  }
  if (reply.status == 404) {
    return fail(kExitUnavailable,
                fmt::format("not_found: the node at {} does not support this request ({})",
                            api.where(), reply.reason()));
  }
  if (reply.status == 503 && reply.reason().ends_with("start_app")) return needs_app_running();
  const std::string awaited = awaited_by_start(*this, reply);
  return fail(kExitUnavailable,
              reply.reason() + (awaited.empty() ? "" : ", and waits for " + awaited));
}

int Context::print(const Table& table) {
  print_table(table, {*line.formatter(), line.headers()}, out);
  return kExitOk;
}

int Context::print_lines(const Json& list) {
  if (json()) {
    out << json_line(list) << '\n';
  } else {
    for (const Json& item : list) out << cell_text(item) << '\n';
  }
  return kExitOk;
}

int Context::print_value(std::string_view value) {
  if (!json()) return done(value);
  out << json_line(Json{{"result", "ok"}, {"value", value}}) << '\n';
  return kExitOk;
}

int Context::print_result(Json members) {
  members["node"] = node();
  members["result"] = "ok";
  out << json_line(members) << '\n';
  return kExitOk;
}

bool Context::send(const Request& request, Reply& reply, int& code) {
  auto answered = api.call(request);
  if (!answered.ok()) {
    code = fail(answered.status());
    return false;
  }
  reply = std::move(answered).value();
  return true;
}

bool Context::ask(const Request& request, Json& answer, int& code) {
  Reply reply;
  if (!send(request, reply, code)) return false;
  if (!reply.good()) {
    code = refused(reply);
    return false;
  }
  answer = reply.json();
  if (answer.is_structured()) return true;
  code = fail(kExitSoftware, fmt::format("{} answers with something that is not JSON: is its HTTP "
                                         "interface there?",
                                         api.where()));
  return false;
}

bool Context::ask_in_vhost(const Request& request, Json& answer, int& code) {
  Reply reply;
  if (!send(request, reply, code)) return false;
  if (!reply.warning.empty()) err << "Warning: " << reply.warning << '\n';
  if (reply.good()) {
    answer = reply.json();
    return true;
  }
  if (reply.status == 404 && reply.reason().starts_with("no ")) {
    code = fail(kExitUnavailable, reply.reason());
  } else if (reply.status == 400) {
    code = fail(kExitData, reply.reason());
  } else if (reply.status != 404 || vhost_exists(line.vhost(), code)) {
    code = refused(reply);
  }
  return false;
}

int Context::change(const Request& request) {
  int code = kExitOk;
  Reply reply;
  if (!send(request, reply, code)) return code;
  return reply.good() ? done() : refused(reply);
}

bool Context::get(const std::vector<std::string>& path, Json& answer, int& code) {
  return ask({"GET", path_of(path)}, answer, code);
}

int Context::no_vhost(std::string_view vhost) {
  return fail(kExitData, fmt::format("Virtual host '{}' does not exist", vhost));
}

int Context::no_user(std::string_view user) {
  return fail(kExitNoUser, fmt::format("User \"{}\" does not exist", user));
}

int Context::not_in_vhost(int code, std::string_view text, std::string_view thing) {
  const std::string vhost = line.vhost();
  int code_of_vhost = kExitOk;
  if (!vhost_exists(vhost, code_of_vhost)) return code_of_vhost;
  return fail(code, fmt::format("{}: {} in vhost '{}'", text, thing, vhost));
}

int Context::no_queue(int code, std::string_view queue) {
  return not_in_vhost(code, "Queue not found", fmt::format("queue '{}'", queue));
}

bool Context::vhost_exists(const std::string& vhost, int& code) {
  Reply reply;
  // This route waits for no other node, and does not need an administrator.
  const std::string target = path_of({"vhost-limits", vhost});
  if (!send({"GET", target}, reply, code)) return false;
  if (reply.good()) return true;
  code = reply.status == 404 ? no_vhost(vhost) : refused(reply);
  return false;
}

bool Context::user_exists(const std::string& user, int& code) {
  Reply reply;
  if (!send({"GET", path_of({"users", user})}, reply, code)) return false;
  if (reply.good()) return true;
  code = reply.status == 404 ? no_user(user) : refused(reply);
  return false;
}

bool Context::is_final(const runtime::Result<Reply>& reply, int& code) {
  if (reply.ok() && reply.value().status == 401) {
    code = refused(reply.value());
    return true;
  }
  if (reply.ok() || reply.status().code() != runtime::Code::kInvalid) return false;
  code = fail(reply.status());
  return true;
}

std::string awaited_by_start(Context& context, const Reply& reply) {
  if (reply.status != 503 || !reply.reason().ends_with("app is starting")) return {};
  const auto app = context.api.call({"GET", "app"});
  if (!app.ok() || !app.value().good()) return {};
  const Json answer = app.value().json();
  const Json& awaited = field(answer, "awaited");
  return awaited.is_string() ? awaited.get<std::string>() : std::string();
}

void note_failure(const runtime::Result<Reply>& reply, std::string& last) {
  if (reply.ok()) {
    last = reply.value().reason();
  } else if (last.empty() || reply.status().code() != runtime::Code::kTimeout) {
    // That time is up says less than what was seen before.
    last = reply.status().text();
  }
}

const std::string& Context::node() {
  if (!node_.empty()) return node_;
  const auto reply = ask_who(api, {});
  if (reply.ok()) node_ = name_in(reply.value());
  if (node_.empty()) node_ = api.where();
  return node_;
}

}  // namespace ringtail::ctl
