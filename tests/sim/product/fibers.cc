#include "tests/sim/product/fibers.h"

#include <ucontext.h>

#include <utility>

#if __has_include(<sanitizer/common_interface_defs.h>) && defined(__SANITIZE_ADDRESS__)
#include <sanitizer/common_interface_defs.h>
#define RINGTAIL_FIBER_ASAN 1
#endif

namespace ringtail::sim::product {

namespace {

// Handlers of the HTTP API and the shard code that they call run on these stacks.
constexpr std::size_t kStackBytes = std::size_t{512} * 1024;

struct Cancelled {};

struct Context {
  ucontext_t registers{};
  const void* stack = nullptr;
  std::size_t stack_bytes = 0;
};

// AddressSanitizer has to be told of each change of stack. It reports the stack that was left.
void arrive([[maybe_unused]] void* fake_stack, [[maybe_unused]] Context& left) {
#ifdef RINGTAIL_FIBER_ASAN
  __sanitizer_finish_switch_fiber(fake_stack, &left.stack, &left.stack_bytes);
#endif
}

void switch_context(Context& from, Context& to) {
  void* fake_stack = nullptr;
#ifdef RINGTAIL_FIBER_ASAN
  __sanitizer_start_switch_fiber(&fake_stack, to.stack, to.stack_bytes);
#endif
  swapcontext(&from.registers, &to.registers);
  arrive(fake_stack, to);
}

}  // namespace

struct Fibers::Fiber {
  static inline Fiber* current = nullptr;

  std::function<void()> body;
  std::unique_ptr<char[]> stack;
  Context own;
  Context scheduler;
  const std::function<bool()>* condition = nullptr;
  Ms deadline = 0;
  bool started = false;
  bool finished = false;
};

Fibers::Fibers(runtime::SimWorld& world) : world_(world) {}
Fibers::~Fibers() = default;

void Fibers::spawn(std::function<void()> body) {
  auto fiber = std::make_unique<Fiber>();
  fiber->body = std::move(body);
  fiber->stack = std::make_unique_for_overwrite<char[]>(kStackBytes);
  fiber->own.stack = fiber->stack.get();
  fiber->own.stack_bytes = kStackBytes;
  getcontext(&fiber->own.registers);
  fiber->own.registers.uc_stack.ss_sp = fiber->stack.get();
  fiber->own.registers.uc_stack.ss_size = kStackBytes;
  makecontext(&fiber->own.registers, &Fibers::enter, 0);
  fibers_.push_back(std::move(fiber));
}

void Fibers::enter() {
  Fiber& fiber = *Fiber::current;
  arrive(nullptr, fiber.scheduler);
  try {
    fiber.body();
    fiber.finished = true;
  } catch (const Cancelled&) {
    fiber.finished = true;
  }
  switch_context(fiber.own, fiber.scheduler);
}

void Fibers::resume(Fiber& fiber) {
  Fiber::current = &fiber;
  fiber.started = true;
  switch_context(fiber.scheduler, fiber.own);
  Fiber::current = nullptr;
}

void Fibers::run(std::function<void()> main) {
  bool done = false;
  spawn([&done, body = std::move(main)] {
    body();
    done = true;
  });
  while (!done) {
    // A fiber may spawn others, so iterators would not stay valid.
    for (std::size_t at = 0; at < fibers_.size() && !done; ++at) {
      Fiber& fiber = *fibers_[at];
      if (now() >= fiber.deadline || (fiber.condition != nullptr && (*fiber.condition)())) {
        resume(fiber);
      }
    }
    std::erase_if(fibers_, [](const auto& fiber) { return fiber->finished; });
    world_.run_for(world_.rng().between(200, 5000) * runtime::kMicrosecondNs);
  }
  cancelling_ = true;
  for (const auto& fiber : std::exchange(fibers_, {})) {
    if (fiber->started) resume(*fiber);
  }
}

void Fibers::suspend(const std::function<bool()>* condition, Ms limit) {
  Fiber& fiber = *Fiber::current;
  fiber.condition = condition;
  fiber.deadline = limit == kNever ? kNever : now() + limit;
  switch_context(fiber.own, fiber.scheduler);
  if (cancelling_) throw Cancelled();
}

bool Fibers::wait(const std::function<bool()>& condition, Ms limit) {
  if (condition()) return true;
  suspend(&condition, limit);
  return condition();
}

void Fibers::pass(Ms duration) { suspend(nullptr, duration); }

}  // namespace ringtail::sim::product
