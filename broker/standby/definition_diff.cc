#include "broker/standby/definition_diff.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "broker/standby/coverage.h"
#include "cluster/metadata/commands_codec.h"
#include "cluster/metadata/records.pb.h"
#include "cluster/metadata/records_codec.h"
#include "cluster/metadata/vhosts/site_role.h"

namespace ringtail::broker::standby {

namespace md = cluster::metadata;

namespace {

constexpr std::size_t kLocalUsersNamed = 10;

template <typename Wire, typename Record>
std::string bytes_of_record(const Record& record) {
  Wire encoded;
  md::encode(record, encoded);
  return encoded.SerializeAsString();
}

// Calls `put` for each wanted record that is missing or differs, and then `drop` for each other
// one.
template <typename Wire, typename List, typename Key, typename Put, typename Drop>
void compare_records(const List& own, const List& wanted, const Key& key, const Put& put,
                     const Drop& drop) {
  std::map<decltype(key(*own.front())), typename List::value_type> left;
  for (const auto& record : own) left.emplace(key(*record), record);
  for (const auto& record : wanted) {
    const auto found = left.extract(key(*record));
    if (found.empty() || bytes_of_record<Wire>(*found.mapped()) != bytes_of_record<Wire>(*record)) {
      put(*record);
    }
  }
  for (const auto& [name, record] : left) drop(*record);
}

// Lives for one comparison.
class Differ {
 public:
  Differ(const md::Store& view, const md::SavedState& primary, bool prune)
      : view_(view),
        primary_(primary),
        vhost_(primary.vhosts.front()->name),
        own_(covered_definitions(view, vhost_)),
        prune_(prune) {}

  DefinitionDiff run(const std::set<std::uint64_t>& delete_queues) {
    compare_vhost();
    compare_users();
    compare_permissions();
    compare_settings();
    delete_listed(delete_queues);
    compare_exchanges();
    compare_queues();
    compare_bindings();
    return std::move(diff_);
  }

 private:
  void add(md::Command command) { diff_.commands.push_back(std::move(command)); }
  void add_if_pruning(md::Command command) {
    if (prune_) add(std::move(command));
  }

  void compare_vhost() {
    md::VhostRecord wanted = *primary_.vhosts.front();
    if (bytes_of_record<md::wire::Vhost>(wanted) ==
        bytes_of_record<md::wire::Vhost>(*own_.vhosts.front())) {
      return;
    }
    wanted.tracing = view_.vhost(vhost_)->tracing;
    add(md::PutVhost{wanted});
    add(md::SetVhostLimits{vhost_, wanted.limits});
  }

  // A user belongs to the whole cluster. The primary decides only about those who use nothing here
  // but its standbys.
  void compare_users() {
    const std::string peer = view_.vhost(vhost_)->role->peer;
    std::set<std::string> elsewhere;
    std::set<std::string> local;
    view_.for_each_permission([&](const auto& permission) {
      if (permission->vhost == vhost_) return;
      const auto role = view_.vhost(permission->vhost)->role;
      elsewhere.insert(permission->user);
      if (role == nullptr || role->state != md::SiteState::kStandby || role->peer != peer) {
        local.insert(permission->user);
      }
    });
    view_.for_each_user([&](const auto& user) {
      if (std::ranges::count(user->tags, "administrator") != 0) local.insert(user->name);
    });
    std::vector<std::string> kept;
    const auto put = [&](const md::UserRecord& user) {
      if (local.contains(user.name)) return kept.push_back(user.name);
      md::UserRecord copy = user;
      std::erase(copy.tags, "administrator");
      add(md::PutUser{copy});
      add(md::SetUserLimits{user.name, user.limits});
    };
    const auto drop = [&](const md::UserRecord& user) {
      if (local.contains(user.name) || elsewhere.contains(user.name)) return;
      deleted_users_.insert(user.name);
      add_if_pruning(md::DeleteUser{user.name});
    };
    compare_records<md::wire::User>(
        own_.users, primary_.users, [](const auto& one) { return one.name; }, put, drop);
    if (kept.empty()) return;
    const std::size_t count = kept.size();
    kept.resize(std::min(count, kLocalUsersNamed));
    diff_.not_covered.push_back(fmt::format(
        "These users keep the standby cluster's passwords and tags, because they administer it or "
        "use its other vhosts: {}{}.",
        fmt::join(kept, ", "),
        count > kept.size() ? fmt::format(" and {} more", count - kept.size()) : ""));
  }

  void compare_permissions() {
    compare_records<md::wire::TopicPermission>(
        own_.topic_permissions, primary_.topic_permissions,
        [](const auto& one) { return std::pair(one.user, one.exchange); },
        [this](const auto& one) { add(md::PutTopicPermission{one}); },
        [this](const auto& one) {
          if (deleted_users_.contains(one.user)) return;
          add_if_pruning(md::DeleteTopicPermission{vhost_, one.user, one.exchange});
        });
    compare_records<md::wire::Permission>(
        own_.permissions, primary_.permissions, [](const auto& one) { return one.user; },
        [this](const auto& one) { add(md::PutPermission{one}); },
        [this](const auto& one) {
          if (!deleted_users_.contains(one.user)) {
            add_if_pruning(md::DeletePermission{vhost_, one.user});
          }
        });
  }

  void compare_settings() {
    compare_records<md::wire::Policy>(
        own_.policies, primary_.policies,
        [](const auto& one) { return std::pair(one.name, one.of_operator); },
        [this](const auto& one) { add(md::PutPolicy{one}); },
        [this](const auto& one) {
          add_if_pruning(md::DeletePolicy{vhost_, one.name, one.of_operator});
        });
    compare_records<md::wire::Parameter>(
        own_.parameters, primary_.parameters,
        [](const auto& one) { return std::pair(one.component, one.name); },
        [this](const auto& one) { add(md::PutParameter{one}); },
        [this](const auto& one) {
          add_if_pruning(md::DeleteParameter{one.component, vhost_, one.name});
        });
  }

  // What takes their place is declared by the next comparison.
  void delete_listed(const std::set<std::uint64_t>& qids) {
    for (const auto& queue : own_.queues) {
      if (!qids.contains(queue->qid.value)) continue;
      if (queue->delays) {
        add(md::DeleteExchange{vhost_, std::string(queue->delayed_exchange())});
      } else {
        add(md::DeleteQueue{vhost_, queue->name, queue->qid, md::DeletionCause::kOperator});
      }
      deleted_queues_ = true;
    }
  }

  // An exchange that delays goes only with its queue.
  void compare_exchanges() {
    const auto put = [this](const md::ExchangeRecord& wanted) {
      const auto own = view_.exchange(vhost_, wanted.name);
      if (own != nullptr && (own->delays() || own->predeclared)) return;
      if (own != nullptr) add(md::DeleteExchange{vhost_, wanted.name});
      add(md::DeclareExchange{wanted});
    };
    const auto drop = [this](const md::ExchangeRecord& own) {
      if (!own.delays()) add_if_pruning(md::DeleteExchange{vhost_, own.name});
    };
    compare_records<md::wire::Exchange>(
        own_.exchanges, primary_.exchanges, [](const auto& one) { return one.name; }, put, drop);
  }

  void compare_queues() {
    std::map<std::string, const md::QueueRecord*> own;
    for (const auto& queue : own_.queues) own[queue->name] = queue.get();
    for (const auto& wanted : primary_.queues) {
      if (wanted->delays) continue;
      const auto found = own.find(wanted->name);
      if (found == own.end()) {
        declare(*wanted);
      } else if (found->second->origin == wanted->origin) {
        update(*found->second, *wanted);
      }
    }
  }

  void declare(const md::QueueRecord& wanted) {
    // A former primary may have a queue of that name that is not covered.
    if (const auto other = view_.queue(vhost_, wanted.name)) {
      add(md::DeleteQueue{vhost_, wanted.name, other->qid, md::DeletionCause::kOperator});
    }
    md::DeclareQueue command{.record = wanted, .client_shard = {}, .fewest_queues = true};
    command.record.qid = {};
    add(std::move(command));
  }

  void update(const md::QueueRecord& own, md::QueueRecord wanted) {
    wanted.qid = own.qid;
    if (wanted.paused != own.paused) add(md::PauseQueue{vhost_, own.name, own.qid, wanted.paused});
    if (wanted.arguments != own.arguments) add(md::SetQueueArguments{wanted, own.arguments});
  }

  // After deletions of queues, their bindings would fail.
  void compare_bindings() {
    if (deleted_queues_) return;
    std::map<std::string, const md::BindingRecord*> left;
    for (const md::BindingRecord& one : own_.bindings) left.emplace(md::encode_alone(one), &one);
    for (const md::BindingRecord& one : primary_.bindings) {
      if (left.erase(md::encode_alone(one)) == 0) add(md::Bind{one});
    }
    for (const auto& [key, one] : left) add_if_pruning(md::Unbind{*one});
  }

  const md::Store& view_;
  const md::SavedState& primary_;
  const std::string vhost_;
  const md::SavedState own_;
  const bool prune_;
  std::set<std::string> deleted_users_;
  bool deleted_queues_ = false;
  DefinitionDiff diff_;
};

}  // namespace

runtime::Result<md::SavedState> decode_definitions(std::string_view bytes,
                                                   const std::string& vhost) {
  auto decoded = md::decode_state(bytes);
  if (!decoded.ok()) return decoded.status().within("the primary's description of its definitions");
  const md::SavedState& state = decoded.value();
  const auto are_ours = [&vhost](const auto& list) {
    return std::ranges::all_of(list, [&vhost](const auto& one) { return one->vhost == vhost; });
  };
  const auto is_copyable = [](const auto& queue) {
    return is_covered(*queue) && queue->origin != 0 && queue->view == nullptr;
  };
  if (state.vhosts.size() == 1 && state.vhosts.front()->name == vhost &&
      are_ours(state.permissions) && are_ours(state.topic_permissions) &&
      are_ours(state.policies) && are_ours(state.parameters) && are_ours(state.exchanges) &&
      are_ours(state.queues) && std::ranges::all_of(state.queues, is_copyable) &&
      std::ranges::all_of(state.bindings,
                          [&vhost](const auto& one) { return one.vhost == vhost; })) {
    return decoded;
  }
  return runtime::Status(
      runtime::Code::kInvalid,
      fmt::format("the primary's definitions are not those of vhost '{}'", vhost));
}

DefinitionDiff diff_definitions(const md::Store& view, const md::SavedState& primary, bool prune,
                                const std::set<std::uint64_t>& delete_queues) {
  return Differ(view, primary, prune).run(delete_queues);
}

}  // namespace ringtail::broker::standby
