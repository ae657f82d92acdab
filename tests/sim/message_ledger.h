// What clients of a cluster have published, been told and seen, and what must follow from it
// (TESTING, "Simulation"). A contradiction fails the running doctest case.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace ringtail::sim {

// A publisher is one life of one channel; it numbers its messages from 1.
struct MessageId {
  std::uint32_t publisher = 0;
  std::uint32_t number = 0;
  friend auto operator<=>(const MessageId&, const MessageId&) = default;

  std::string text() const;
  // Of a body that text() begins; fails the case where there is none.
  static MessageId of(const std::string& body);
};

// What a consumer of one queue has seen in order; one per consumer.
class SeenInOrder {
 public:
  // Not redelivered: later ones of a publisher come later.
  void fresh(MessageId id);

 private:
  std::map<std::uint32_t, std::uint32_t> last_;  // by publisher
};

class MessageLedger {
 public:
  // A new life of a channel.
  std::uint32_t new_publisher() { return ++last_publisher_; }

  // Is sent now: to queues that it must reach, once it is confirmed, and others that it may.
  void publishing(MessageId id, const std::set<std::string>& must,
                  const std::set<std::string>& may);
  // It waits in an exchange until then, and nobody sees it before.
  void delaying(MessageId id, std::uint64_t until_ns) { waits_until_ns_[id] = until_ns; }
  // From now on nodes do not know the time.
  void clocks_are_wrong() { clocks_are_right_ = false; }
  void confirmed(MessageId id);

  void delivered(const std::string& queue, MessageId id, bool redelivered, std::uint64_t now_ns);
  // Of a mirrored queue nobody who lived had a whole copy any more, and one leads with what its
  // disk had: what was under way then may be there already, and is sent again; and the disk need
  // not know yet what was delivered.
  void led_from_disk(const std::string& queue);
  // A queue without mirrors does not recognise what is sent to it again.
  void lost_mirrors(const std::string& queue);
  bool may_repeat(const std::string& queue, MessageId id) { return copy(queue, id).may_repeat; }
  // The client has said so; the broker may not have heard it.
  void acknowledged(const std::string& queue, MessageId id);
  // Somebody asks for it: until the answer has come all that is there may go. Who dies in between
  // gets none: what he has asked for has happened when all that is under way has arrived.
  void purging(const std::string& queue);
  void purged(const std::string& queue) { --queues_[queue].purges; }
  void all_has_arrived();

  // All that a queue held in the end, in its order, when nobody else used it.
  struct Held {
    MessageId id;
    bool redelivered = false;
  };
  void held(const std::string& queue, const std::vector<Held>& all);

  std::uint64_t deliveries() const { return deliveries_; }
  std::uint64_t confirms() const { return confirms_; }

 private:
  struct Copy {
    bool must = false;         // be in the queue, when it is confirmed
    bool seen = false;         // by somebody
    bool fresh = false;        // by somebody, and not marked as redelivered
    bool may_be_gone = false;  // acknowledged or purged
    bool may_repeat = false;
  };
  struct Queue {
    std::map<MessageId, Copy> copies;
    int purges = 0;  // under way
  };

  Copy& copy(const std::string& queue, MessageId id);

  std::uint32_t last_publisher_ = 0;
  std::map<std::string, Queue> queues_;
  std::set<MessageId> confirmed_;
  std::map<MessageId, std::uint64_t> waits_until_ns_;
  bool clocks_are_right_ = true;
  std::uint64_t deliveries_ = 0;
  std::uint64_t confirms_ = 0;
};

}  // namespace ringtail::sim
