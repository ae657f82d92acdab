// Cooperative threads in virtual time. They let simulated clients, operators and faults be written
// as straight-line code that blocks, while the whole run stays on one thread and repeats by seed.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "broker/runtime/sim/sim_world.h"

namespace ringtail::sim::product {

using Ms = std::uint64_t;
inline constexpr Ms kNever = UINT64_MAX;

class Fibers {
 public:
  explicit Fibers(runtime::SimWorld& world);
  ~Fibers();
  Fibers(const Fibers&) = delete;
  Fibers& operator=(const Fibers&) = delete;

  Ms now() const { return world_.now_ns() / runtime::kMillisecondNs; }
  void spawn(std::function<void()> body);
  // Runs the world and all fibers until `main` returns, then unwinds the others.
  void run(std::function<void()> main);

  // Called in a fiber, but not in a catch block or a destructor. The condition must not block.
  // Returns false if the limit passed first.
  bool wait(const std::function<bool()>& condition, Ms limit);
  void pass(Ms duration);

 private:
  struct Fiber;

  static void enter();
  void resume(Fiber& fiber);
  void suspend(const std::function<bool()>* condition, Ms limit);

  runtime::SimWorld& world_;
  std::vector<std::unique_ptr<Fiber>> fibers_;
  bool cancelling_ = false;
};

}  // namespace ringtail::sim::product
