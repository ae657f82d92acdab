#include "tools/ctl/migrate/management.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>

#include "tools/ctl/table.h"

namespace ringtail::ctl::migrate {

using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

// RabbitMQ 3 sends some reasons as a list, in which a text is a list of bytes.
std::string reason_of(const Reply& reply) {
  const Json body = reply.json();
  const auto is_byte = [](const Json& one) { return one.is_number_unsigned() && one < 256; };
  for (const Json& part : field(body, "reason")) {
    if (!part.is_array() || part.empty() || !std::all_of(part.begin(), part.end(), is_byte)) {
      continue;
    }
    std::string text;
    for (const Json& byte : part) text += static_cast<char>(byte.get<unsigned>());
    return text;
  }
  return reply.reason();
}

}  // namespace

bool reply_may_pass(const Reply& reply) { return reply.status >= 500 || reply.status == 429; }

std::string failure_text(const Status& status) {
  // The general advice that comes first is about --url.
  const std::size_t last = status.text().rfind("\n * ");
  return last == std::string::npos ? status.text() : status.text().substr(last + 4);
}

Result<Json> request(Api& api, const char* method, const std::string& path, const Json& body,
                     std::uint32_t timeout_ms) {
  Request message{method, path};
  if (!body.is_null()) message.body = json_line(body);
  message.timeout_ms = timeout_ms;
  const Result<Reply> result = api.call(message);
  if (!result.ok()) return Status(result.status().code(), failure_text(result.status()));
  const Reply& reply = result.value();
  if (reply.good()) {
    Json json = reply.json();
    if (json.is_structured() || message.method != "GET") return json;
    return Status(Code::kInvalid, api.where() + " is not a management API: it does not send JSON");
  }
  std::string reason = reason_of(reply);
  std::replace(reason.begin(), reason.end(), '\n', ' ');
  if ((reply.status == 401 || reply.status == 403) && reason.starts_with("Not ")) {
    reason += " (the user needs the tag 'administrator')";
  }
  Code code = reply_may_pass(reply) ? Code::kUnavailable : Code::kInvalid;
  if (reply.status == 404) code = Code::kNotFound;
  return Status(code, fmt::format("{} refuses {} /api/{}: {}", api.where(), method,
                                  path.substr(0, path.find('?')), cell_text(reason)));
}

Name name_of(const Json& object) { return {text_at(object, "vhost"), text_at(object, "name")}; }

std::string describe(const Name& name) {
  return fmt::format("'{}' in vhost '{}'", cell_text(name.name), cell_text(name.vhost));
}

std::map<Name, const Json*> by_name(const Json& rows) {
  std::map<Name, const Json*> index;
  for (const Json& row : rows) index.emplace(name_of(row), &row);
  return index;
}

std::string text_at(const Json& object, const char* key) {
  const Json& value = field(object, key);
  return value.is_string() ? value.get<std::string>() : std::string();
}

std::optional<std::uint64_t> count_at(const Json& object, const char* key) {
  const Json& value = field(object, key);
  if (!value.is_number_integer() || value.get<std::int64_t>() < 0) return std::nullopt;
  return value.get<std::uint64_t>();
}

bool is_flag_enabled(const Json& flags, std::string_view name) {
  return std::ranges::any_of(flags, [name](const Json& flag) {
    return text_at(flag, "name") == name && text_at(flag, "state") == "enabled";
  });
}

bool flag_at(const Json& object, const char* key) {
  const Json& value = field(object, key);
  return value.is_boolean() && value.get<bool>();
}

const Json& queue_setting(const Json& queue, const char* key) {
  const Json& argument = field(field(queue, "arguments"), (std::string("x-") + key).c_str());
  return argument.is_null() ? field(field(queue, "effective_policy_definition"), key) : argument;
}

bool has_length_limit(const Json& queue) {
  return !queue_setting(queue, "max-length").is_null() ||
         !queue_setting(queue, "max-length-bytes").is_null();
}

bool rejects_when_full(const Json& queue) {
  return queue_setting(queue, "overflow") == "reject-publish";
}

bool equivalent(const Json& a, const Json& b) {
  if (a.empty() && b.empty()) return true;
  if (a.is_object() && b.is_object()) {
    for (const auto& member : a.items()) {
      if (!equivalent(member.value(), field(b, member.key().c_str()))) return false;
    }
    return a.size() == b.size();
  }
  if (a.is_array() && b.is_array()) {
    return std::equal(a.begin(), a.end(), b.begin(), b.end(), equivalent);
  }
  return a == b;
}

std::string grouped(std::uint64_t number) {
  std::string digits = std::to_string(number);
  for (std::size_t end = digits.size(); end > 3; end -= 3) digits.insert(end - 3, ",");
  return digits;
}

std::string counted(std::uint64_t number, std::string_view noun) {
  return fmt::format("{} {}{}", grouped(number), noun, number == 1 ? "" : "s");
}

}  // namespace ringtail::ctl::migrate
