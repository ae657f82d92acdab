// The steps of a client's request, each of which starts when the one before it has completed.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <utility>

namespace ringtail::broker {

class Steps {
 public:
  using Step = std::function<void()>;

  // Steps that a step adds run next, in their order. Others run last.
  void add(Step step) { steps_.insert(running_ ? next_ : steps_.end(), std::move(step)); }
  // No step starts until release(), for work that no session knows of.
  void hold() { ++holds_; }
  void release() { --holds_; }
  bool held() const { return holds_ > 0; }
  bool empty() const { return steps_.empty(); }
  // Not from within a step.
  void clear() { steps_.clear(); }

  // `must_repeat()` says afterwards whether the step had no effect and must run again. Such a step
  // adds no others.
  template <typename MustRepeat>
  void run_first(const MustRepeat& must_repeat) {
    Step step = std::move(steps_.front());
    steps_.pop_front();
    next_ = steps_.begin();
    running_ = true;
    step();
    running_ = false;
    if (must_repeat()) steps_.push_front(std::move(step));
  }

 private:
  std::list<Step> steps_;
  std::list<Step>::iterator next_;
  unsigned holds_ = 0;
  bool running_ = false;
};

}  // namespace ringtail::broker
