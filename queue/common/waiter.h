// A callback that waits in a list, and leaves that list when its owner destroys it.
#pragma once

#include <boost/intrusive/list.hpp>
#include <functional>

namespace ringtail::queue {

struct Waiter
    : boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
  std::function<void()> wake;
};

using Waiters = boost::intrusive::list<Waiter, boost::intrusive::constant_time_size<false>>;

}  // namespace ringtail::queue
