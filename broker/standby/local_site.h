// Serves the requests of link.proto for one virtual host of this cluster, whether the Replicator
// runs here or at the other site. It decides nothing.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "broker/runtime/lifeline.h"
#include "broker/standby/services.h"
#include "broker/standby/site.h"
#include "cluster/metadata/saved_state.h"

namespace ringtail::broker::standby {

class LocalSite final : public Site {
 public:
  LocalSite(const Services& services, std::string vhost);

  void ask(wire::Request request, Done done) override;

 private:
  // A Define in progress.
  struct Batch {
    std::deque<cluster::metadata::Command> commands;
    std::size_t outstanding = 0;
    wire::Reply reply;
    Done done;
  };

  void describe(const wire::Describe& request, Done done);
  void refresh_contents();
  void define(const wire::Define& request, Done done);
  void propose_more();
  void change_role(const wire::ChangeRole& request, Done done);
  void call_queue(const wire::QueueCall& request, Done done);
  // Fails the request unless the command replaces the role.
  void propose(cluster::metadata::Command command, Done done);
  void reply(Done done, wire::Reply reply);
  void fail(Done done, const std::string& error);

  const Services& services_;
  const cluster::metadata::Store& view_;
  const std::string vhost_;
  runtime::Lifeline lifeline_;
  std::deque<std::pair<Done, wire::Reply>> finished_;
  const std::unique_ptr<runtime::Timer> reply_timer_;

  // What the contents were read at: the site, changes of resources and of access, and the policies.
  std::optional<std::tuple<std::uint64_t, std::uint64_t, std::uint64_t, std::string>> read_at_;
  wire::Contents contents_;
  std::uint64_t digest_ = 0;
  std::vector<std::string> uncovered_;
  std::optional<std::uint64_t> uncovered_ms_;

  std::optional<cluster::metadata::SavedState> primary_;  // of the last Define
  std::optional<Batch> batch_;
};

}  // namespace ringtail::broker::standby
