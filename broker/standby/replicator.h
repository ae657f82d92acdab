// Keeps one site of a pair following the other, for as long as one connection between them lasts.
// It runs at the site that connects, in either direction.
//
// Each tick describes both sites and then takes the one step that their roles call for. It keeps
// nothing that it could not find out again, and a second one that runs beside it does no harm.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/standby/copier.h"
#include "broker/standby/pairing.h"

namespace ringtail::broker::standby {

class Replicator {
 public:
  // `failed`: the connection must be replaced. It must not destroy this object.
  Replicator(runtime::Env& env, Site& local, Site& remote,
             std::function<void(const std::string&)> failed);

 private:
  // What a site has last said, and what it was last told.
  struct Known {
    wire::Description description;
    wire::Contents contents;
    std::optional<SiteRole> role;
    std::optional<std::uint64_t> reported_ms;
    bool is_reporting = false;
  };
  struct Round {
    std::uint64_t began_ms = 0;  // by the source's clock
    RoundFacts facts = {};
    std::set<std::uint64_t> gone = {};  // the target's queues that the source lacked at that time
    RoundResult result = {};
  };
  // The state of following in one direction and generation.
  struct Following {
    Side source = Side::kLocal;
    std::pair<std::uint64_t, std::uint64_t> generation;  // with the history
    std::unique_ptr<Copier> copier = {};
    bool round_begins = false;
    std::optional<Round> running = {};
    std::optional<Round> ended = {};  // and not yet acted on
    std::optional<Round> previous = {};
    std::uint64_t active_ms = 0;  // when the source changed its state, or a message was last copied
    std::uint64_t stored_pages = 0;
    cluster::metadata::StandbyProgress progress = {};
    // The digests of both sites at the last Define, and at the last one that pruned.
    std::pair<std::uint64_t, std::uint64_t> defined = {};
    std::pair<std::uint64_t, std::uint64_t> pruned = {};
    std::uint64_t sent_digest = 0;
    std::uint64_t checkpoint_digest = 0;  // the source's, at the last checkpoint
    std::string define_error = {};
    std::uint64_t define_retry_ms = 0;
    std::vector<std::string> not_copied = {};
  };
  using Next = std::function<void()>;

  Known& known(Side side) { return known_.at(static_cast<std::size_t>(side)); }
  void ask(Side side, wire::Request request, Site::Done next);
  void tick();
  void describe(Side side, Next next);
  void decide();
  void begin_following(Side source);
  void note_stored_page();
  void follow();
  // True: the tick has ended, because the source may lack what the target has.
  bool stop_if_restored(const std::vector<Divergence>& diverged);
  void act_on(std::optional<Round> ended, const std::vector<Divergence>& diverged);
  void define(const std::set<std::uint64_t>& delete_queues, bool prune, Next next);
  void copy(std::optional<Round> ended);
  void take_round(Round& round);
  void erase(Side side);
  void change_role(const RoleChange& change);
  void report(Side side, const cluster::metadata::StandbyProgress& progress, Next next = {});
  void report_progress(std::string error);
  void wait(const std::string& error);
  void end_tick(bool hurry = false);

  runtime::Env& env_;
  const std::array<Site*, 2> sites_;
  const std::function<void(const std::string&)> failed_;
  runtime::Lifeline lifeline_;
  const std::unique_ptr<runtime::Timer> timer_;
  std::array<Known, 2> known_;
  std::optional<Following> following_;
  bool is_ticking_ = false;
  bool seemed_restored_ = false;  // the source did when it was last looked at
  int undescribed_ = 0;           // sites, in this tick
  std::uint64_t tick_began_ms_ = 0;
};

}  // namespace ringtail::broker::standby
