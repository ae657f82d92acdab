#include "tools/ctl/migrate/shovels.h"

#include <fmt/format.h>

#include <cstddef>
#include <cstdint>
#include <utility>

#include "broker/runtime/migration_names.h"

namespace ringtail::ctl::migrate {

using runtime::Code;
using runtime::Result;
using runtime::Status;

namespace {

// FNV-1a.
std::uint64_t stable_hash(const std::string& text) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const char c : text) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
  return hash;
}

std::string shovel_path(const Name& queue) {
  return path_of({"parameters", "shovel", queue.vhost, shovel_name(queue.name)});
}

Result<std::map<Name, Json>> rows_by_queue(Api& home, const char* path, const SavedState& state) {
  const Result<Json> listing = request(home, "GET", path);
  RT_TRY(listing.status());
  const auto index = by_name(listing.value());
  std::map<Name, Json> rows;
  for (const auto& [queue, ledger] : state.ledgers) {
    const auto row = index.find({queue.vhost, shovel_name(queue.name)});
    if (row != index.end()) rows.emplace(queue, *row->second);
  }
  return rows;
}

}  // namespace

std::string shovel_name(const std::string& queue) {
  std::string readable = queue.substr(0, 64);
  for (char& c : readable) {
    if (encoded({&c, 1}).size() > 1) c = '_';
  }
  return fmt::format("{}{}-{:016x}", kShovelPrefix, readable, stable_hash(queue));
}

Json remote_uris(const Name& queue, const Settings& settings,
                 const std::vector<AmqpEndpoint>& endpoints) {
  Json uris = Json::array();
  // Each queue starts with another node, to spread the connections.
  const std::size_t first = stable_hash(queue.name) % endpoints.size();
  for (std::size_t i = 0; i < endpoints.size(); ++i) {
    const AmqpEndpoint& endpoint = endpoints[(first + i) % endpoints.size()];
    uris.push_back(endpoint.uri(settings.remotes.front(), queue.vhost));
  }
  return uris;
}

Json shovel_definition(const Name& queue, const Settings& settings,
                       const std::vector<AmqpEndpoint>& endpoints) {
  const Json remote = remote_uris(queue, settings, endpoints);
  const Json local = "amqp:///" + encoded(queue.vhost);
  Json definition = {{"src-uri", settings.outbound ? local : remote},
                     {"src-queue", queue.name},
                     {"src-predeclared", true},
                     {"src-prefetch-count", settings.window},
                     {"dest-uri", settings.outbound ? remote : local},
                     {"ack-mode", "on-confirm"},
                     {"reconnect-delay", 1}};
  if (settings.outbound) {
    definition["dest-exchange"] = entry_exchange_name(queue.name);
    if (settings.forwards) definition["dest-reply-queue"] = runtime::kReplyQueue;
  } else {
    definition["dest-queue"] = queue.name;
    definition["dest-predeclared"] = true;
    definition["dest-keep-route"] = true;
  }
  return definition;
}

std::string entry_exchange_name(const std::string& queue) {
  return fmt::format("{}to.{:016x}", runtime::kMigrationPrefix, stable_hash(queue));
}

Status put_entry_exchange(Api& destination, const Name& queue) {
  const std::string exchange = entry_exchange_name(queue.name);
  RT_TRY(request(destination, "PUT", path_of({"exchanges", queue.vhost, exchange}),
                 {{"type", "fanout"}, {"durable", true}})
             .status());
  return request(destination, "POST",
                 path_of({"bindings", queue.vhost, "e", exchange, "q", queue.name}),
                 {{"routing_key", ""}})
      .status();
}

Status delete_entry_exchanges(Api& destination, const SavedState& state) {
  for (const auto& [queue, ledger] : state.ledgers) {
    const std::string path = path_of({"exchanges", queue.vhost, entry_exchange_name(queue.name)});
    Status status = request(destination, "DELETE", path).status();
    if (!status.ok() && status.code() != Code::kNotFound) return status;
  }
  return {};
}

Status put_shovel(Api& home, const Name& queue, const Json& definition) {
  return request(home, "PUT", shovel_path(queue), {{"value", definition}}).status();
}

Status delete_shovel(Api& home, const Name& queue) {
  const Status status = request(home, "DELETE", shovel_path(queue)).status();
  return status.code() == Code::kNotFound ? Status() : status;
}

Result<std::map<Name, Json>> stored_shovels(Api& home, const SavedState& state) {
  auto rows = rows_by_queue(home, "parameters/shovel", state);
  RT_TRY(rows.status());
  for (auto& [queue, row] : rows.value()) row = Json(field(row, "value"));
  return rows;
}

Result<std::map<Name, Json>> shovel_rows(Api& home, const SavedState& state) {
  return rows_by_queue(home, "shovels", state);
}

}  // namespace ringtail::ctl::migrate
