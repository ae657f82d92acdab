// Limits the bytes that the queues of a shard have on their way to segments. Queues under an even
// load reach their memory allowance together. Without a limit, one turn would encode the whole
// memory budget, and the journal's next sync would find all of it ahead at the device.
#pragma once

#include <boost/intrusive/list.hpp>
#include <cstddef>
#include <functional>
#include <memory>

#include "broker/runtime/timer.h"

namespace ringtail::queue::store {

// Used on its shard's thread. Outlives its shares.
class WriteWindow {
 public:
  // One queue's part. Destroying it frees its bytes or leaves the waiting list.
  class Share : public boost::intrusive::list_base_hook<
                    boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
   public:
    explicit Share(WriteWindow& window) : window_(window) {}
    ~Share() { release(); }
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    // Returns whether a write may begin. If not, `on_admitted` runs when it may, in the order of
    // the requests and outside of any turn. That call may ask again, and is then admitted.
    bool admit(std::function<void()> on_admitted);
    // The write that was admitted has this size. It may exceed what is left of the window.
    void hold(std::size_t bytes);
    void release();

   private:
    friend class WriteWindow;
    WriteWindow& window_;
    std::function<void()> on_admitted_;
    std::size_t bytes_ = 0;
  };

  WriteWindow(runtime::Timers& timers, std::size_t bytes);

 private:
  void admit_waiting();

  const std::size_t limit_;
  std::size_t held_ = 0;
  const Share* admitted_ = nullptr;  // while its callback runs
  boost::intrusive::list<Share, boost::intrusive::constant_time_size<false>> waiting_;
  const std::unique_ptr<runtime::Timer> timer_;
};

}  // namespace ringtail::queue::store
