// A joining replica's outstanding request to its master. The answer may take any time, and is valid
// whenever it arrives. A request can be lost, so it is repeated under the same number; the master
// does not answer it twice (sync_reply.h).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "queue/replica/membership.h"

namespace ringtail::queue {

// Owned by a catch-up, on its replica's shard.
class SyncRequest {
 public:
  enum class Answer : std::uint8_t { kSmall, kBulk };
  // Builds the request, each time that it is sent.
  using Make = std::function<std::unique_ptr<gm::RingLetter>(std::uint64_t number, bool repeated)>;

  explicit SyncRequest(Membership& own) : own_(own) {}

  // Replaces the outstanding request, if there is one.
  void send(Answer expected, Make make);
  void cancel() { make_ = nullptr; }
  bool is_pending() const { return make_ != nullptr; }
  // Whether the request is pending, and the link to the master carries bulk data.
  bool may_be_in_transit() const;
  // Returns whether this is the awaited answer, which ends the request. `already_sent`: it is only
  // the master's notice that it has answered before.
  bool accept(std::uint64_t number, bool already_sent);
  // Repeats the request if that is due.
  void tick();

 private:
  const gm::MemberId& master() const { return own_.member->view().members.front().id; }
  std::uint64_t first_interval_ms() const;
  bool repeat_may_duplicate_answer() const;
  void repeat();

  Membership& own_;
  Make make_;
  Answer expected_ = Answer::kSmall;
  std::uint64_t number_ = 0;
  std::uint64_t sent_ms_ = 0;
  std::uint64_t interval_ms_ = 0;
  std::uint64_t revision_ = 0;  // of the view
};

}  // namespace ringtail::queue
