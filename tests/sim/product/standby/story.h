// What the operator of two sites does in one run, and what befalls a whole site.
#pragma once

#include <memory>
#include <vector>

#include "tests/sim/product/standby/application.h"

namespace ringtail::sim::product::paired {

class Story {
 public:
  explicit Story(Sites& sites) : s_(sites) {}

  // Runs in the main fiber. Throws Stuck or ClientError if it cannot go on.
  void play();

 private:
  // The number of ready messages in each queue.
  using Depths = std::map<std::string, std::uint64_t>;

  void set_up();
  void pair_sites();
  void run_traffic(Ms least, Ms most);
  void calm_down();
  void verify(Site& site);
  void await_complete();
  void await_convergence();
  Depths depths(const Site& site);
  void expect_nothing_removed(const Site& site, const Depths& before, const char* promise);
  bool publish_expiring();

  void request_switch();
  void interrupt_switch();
  void switch_sites();
  void force_promotion(Site& site);
  void survive_disaster();
  void exempt_lost_queues();
  void rejoin(Site& former);
  void survive_data_loss();

  Sites& s_;
  std::vector<std::unique_ptr<Application>> applications_;
  std::size_t branches_ = 1;
};

}  // namespace ringtail::sim::product::paired
