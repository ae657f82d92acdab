#include "broker/boot.h"

#include <utility>

#include "broker/auth/passwords.h"
#include "broker/definitions/vhost_defaults.h"
#include "broker/message/json_table.h"
#include "broker/routing/event_exchange.h"
#include "broker/runtime/log/log.h"
#include "broker/topology/cluster_name.h"
#include "cluster/metadata/service.h"
#include "cluster/metadata/store.h"
#include "queue/registry/recovery.h"
#include "queue/store/store_shard.h"

namespace ringtail::broker {

using cluster::metadata::CommandResult;
using cluster::metadata::ParameterRecord;
using cluster::metadata::PermissionRecord;
using cluster::metadata::PutParameter;
using cluster::metadata::PutPermission;
using cluster::metadata::PutUser;
using cluster::metadata::PutVhost;
using cluster::metadata::QueueRecord;
using cluster::metadata::UserRecord;
using runtime::log;
using runtime::LogLevel;
using runtime::Status;

namespace {

// Queues that a line of the log names.
constexpr std::size_t kNamedMax = 5;

}  // namespace

void Boot::start(bool empty, std::function<void(const Status&)> done) {
  done_ = std::move(done);
  tell_of_emptied_queues();
  recover_queues(empty);
}

// A node that has lost its disk gets the queues of its former self, without their messages. The
// first start of a data directory is the one that finds no journals.
void Boot::tell_of_emptied_queues() {
  runtime::Shard& shard = broker_shard_.shard();
  if (shard.env().disk().list(broker_shard_.stores().journals()).ok()) return;
  std::size_t count = 0;
  std::string names;
  broker_shard_.view().for_each_queue([&](const std::shared_ptr<const QueueRecord>& queue) {
    // A mirrored one is brought what it had.
    if (queue->home != shard.node() || !queue->durable || queue->view != nullptr) return;
    if (++count > kNamedMax) return;
    names += (count == 1 ? "'" : ", '") + queue->name + "' in vhost '" + queue->vhost + "'";
  });
  if (count == 0) return;
  log(LogLevel::kWarning, "node",
      "the data directory {} was empty: durable queues of this node were recreated without "
      "messages, {} of them: {}{}",
      broker_shard_.config().data_dir, count, names, count > kNamedMax ? ", ..." : "");
}

void Boot::recover_queues(bool empty) {
  broker_shard_.recovery().set_missed_deletions(broker_shard_.metadata().take_replayed_deletions());
  broker_shard_.recovery().start([this, empty](const Status& status) {
    if (!status.ok()) return end(status);
    if (empty) name_cluster();
    // As RabbitMQ: who brings definitions brings vhosts and users too.
    if (!empty || !broker_shard_.config().definitions_file.empty()) return declare_event_exchange();
    create_defaults();
  });
}

// So that all its nodes say the same, whichever of them is asked.
void Boot::name_cluster() {
  ParameterRecord record;
  record.name = kClusterNameParameter;
  record.value = json_text(Json(configured_cluster_name(broker_shard_.config())));
  broker_shard_.propose(PutParameter{std::move(record)}, [](const CommandResult&) {});
}

void Boot::create_defaults() {
  const runtime::Config& config = broker_shard_.config();
  log(LogLevel::kInfo, "node", "the data directory {} is new: creating vhost '{}' and user '{}'",
      config.data_dir, config.default_vhost, config.default_user);
  // In one turn, so that one write keeps all of it: who dies in between begins anew.
  PutVhost vhost;
  vhost.record.name = config.default_vhost;
  vhost.record.description = "Default virtual host";
  broker_shard_.propose(std::move(vhost), [](const CommandResult&) {});
  for (auto& command : vhost_default_commands(broker_shard_, config.default_vhost)) {
    broker_shard_.propose(std::move(command), [](const CommandResult&) {});
  }
  UserRecord user;
  user.name = config.default_user;
  user.tags = config.default_user_tags;
  user.hashing = configured_hashing(config.passwords);
  user.password_hash = hash_password(user.hashing, config.default_pass,
                                     make_salt(broker_shard_.shard().env().rng()));
  broker_shard_.propose(PutUser{std::move(user)}, [](const CommandResult&) {});
  PermissionRecord permission{.vhost = config.default_vhost,
                              .user = config.default_user,
                              .configure = config.default_permissions_configure,
                              .write = config.default_permissions_write,
                              .read = config.default_permissions_read};
  broker_shard_.propose(PutPermission{std::move(permission)},
                        [this](const CommandResult&) { declare_event_exchange(); });
}

// Before the definitions, which may bind to it.
void Boot::declare_event_exchange() {
  const std::string& vhost = broker_shard_.events().vhost();
  if (!broker_shard_.events().enabled() ||
      broker_shard_.view().exchange(vhost, kEventExchangeName) != nullptr) {
    return import_definitions();
  }
  if (!broker_shard_.view().has_vhost(vhost)) {
    broker_shard_.propose(
        PutVhost{{.name = vhost}}, [](const CommandResult&) {}, true);
  }
  broker_shard_.propose(
      cluster::metadata::DeclareExchange{{.vhost = vhost,
                                          .name = kEventExchangeName,
                                          .type = "topic",
                                          .durable = true,
                                          .internal = true}},
      [this](const CommandResult&) { import_definitions(); }, true);
}

// Runs at every start.
void Boot::import_definitions() {
  const runtime::Config& config = broker_shard_.config();
  if (config.definitions_file.empty()) return end({});
  if (config.cluster.witness) {  // it may be the only node so far, and can hold no queue
    log(LogLevel::kWarning, "node", "a witness does not import {}; the data nodes do",
        config.definitions_file);
    return end({});
  }
  ImportOptions options = import_options(config);
  options.hash_password = [this, hashing = options.hashing](std::string_view password) {
    return hash_password(hashing, password, make_salt(broker_shard_.shard().env().rng()));
  };
  loader_ = std::make_unique<DefinitionsLoader>(broker_shard_, std::move(options));
  loader_->start(config.definitions_file, [this](const Status& status) { end(status); });
}

void Boot::end(const Status& status) {
  const auto done = std::exchange(done_, nullptr);
  done(status);
}

}  // namespace ringtail::broker
