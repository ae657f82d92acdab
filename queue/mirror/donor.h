// What the master does for copies that join: puts together what they ask for, a portion at a time,
// while the queue serves. What is on the disk is read there and goes when it is sent.
//
// What leaves the queue while a portion is put together may still be in it: its copy has heard of
// that by the ring, or will (MR7).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "queue/classic/features/backlog_walk.h"
#include "queue/mirror/former.h"
#include "queue/mirror/letters.h"
#include "queue/replica/sync_reply.h"

namespace ringtail::queue {

// Lives with its queue's master, on its shard; ends before the process.
class Donor {
 public:
  // go_on() is to be called in each turn of `own`.
  Donor(MasterPort& queue, Membership& own);

  // Takes the place of what the same copy has asked before, unless it repeats that. `most`:
  // messages in the answer; 0: as many as there is room for. `had_below`: it once had all
  // persistent messages below this number.
  void ask(std::unique_ptr<Missing> question, std::uint64_t most, std::uint64_t had_below);
  // Whoever is not among these asks no more.
  void keep(const std::function<bool(const gm::MemberId&)>& joins);
  // Sends the answers that are whole: messages, and up to which number that is all.
  using Send = std::function<void(const Missing&, std::unique_ptr<Older>)>;
  void go_on(const Send& send);
  // How many messages it has heard of.
  std::uint64_t given(const gm::MemberId& id) const;

 private:
  struct Guest {
    gm::MemberId id;
    std::unique_ptr<SyncReply> reply;
    std::unique_ptr<Missing> question;  // null: it is answered
    std::unique_ptr<Older> answer;
    Digest digest;
    std::size_t weight = 0;      // of the answer
    std::size_t weight_min = 0;  // of each message in it
    std::uint64_t above = 0;     // it has had answers up to there,
    std::uint64_t messages = 0;  // with so many
    std::uint64_t had_below = 0;
    std::unique_ptr<BacklogWalk> walk;

    bool lacks(std::uint64_t number) const;
    std::size_t weight_of(Position position, const Message& message) const;
  };
  using Part = BacklogWalk::Step;

  std::size_t portion_octets() const;
  void say_already_sent(const Missing& question) const;
  Part prepare(Guest& guest);
  Part put_together(Guest& guest);
  Part list_alive(Guest& guest);
  void add(Guest& guest, Position position, const MessageRef& message, std::uint64_t expires_at_ms);

  MasterPort& queue_;
  Membership& own_;
  store::StoreShard* const stores_;
  const std::function<void()> moved_;
  std::vector<Guest> guests_;
};

}  // namespace ringtail::queue
