// Under a memory alarm, lets the connections of a shard finish the message bodies that they have
// begun, one connection at a time. Partly received bodies can be neither delivered nor paged out,
// so they could otherwise keep the alarm raised for ever.
#pragma once

#include <boost/intrusive/list.hpp>
#include <memory>

#include "broker/runtime/timer.h"

namespace ringtail::broker {

// One per shard, on its thread.
class BodyTurns {
 public:
  // A connection. It may be destroyed at any time.
  class Reader {
   public:
    virtual void body_turn_came() noexcept = 0;

   protected:
    ~Reader() = default;

   private:
    friend class BodyTurns;
    using Hook = boost::intrusive::list_member_hook<
        boost::intrusive::link_mode<boost::intrusive::auto_unlink>>;
    Hook hook_;
  };

  // A reader that receives nothing for this long loses its turn.
  static constexpr std::uint64_t kStallMs = 1000;

  explicit BodyTurns(runtime::Timers& timers) : timer_(timers.make([this] { check(); })) {}

  // The reader has received a part of a body. False: it must pause until body_turn_came().
  bool may_continue(Reader& reader);
  // Its body is complete.
  void finished(Reader& reader) {
    if (reader.hook_.is_linked()) [[unlikely]]
      leave(reader);
  }

 private:
  void leave(Reader& reader);
  void check();

  // The first one has the turn.
  boost::intrusive::list<Reader,
                         boost::intrusive::member_hook<Reader, Reader::Hook, &Reader::hook_>,
                         boost::intrusive::constant_time_size<false>>
      readers_;
  const Reader* told_ = nullptr;  // that it has the turn; only compared
  bool progressed_ = false;
  std::unique_ptr<runtime::Timer> timer_;
};

}  // namespace ringtail::broker
