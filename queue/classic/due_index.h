// Messages by the time when they are due, those of the same time by their numbers, and how large
// they are: 12 octets each, some 17 with the room between them, since a queue may have tens of
// millions that wait.
//
// A search tree of two levels: leaves with some hundred records each, in a map by their first ones.
// What comes in order, as where all delays are equal, fills them.
#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <vector>

namespace ringtail::queue {

struct Due {
  std::uint64_t time_ms = 0;  // of the shard's monotonic clock
  std::uint64_t number = 0;
  std::uint8_t body_bits = 0;  // of its body's length

  static Due of(std::uint64_t time_ms, std::uint64_t number, std::uint64_t body_size);
  // What it takes in memory, by half more or a quarter less.
  std::uint64_t weight() const;
  auto operator<=>(const Due&) const = default;
};

// What is kept in memory, at most: the message with which the octets are reached is the last one.
struct HeadLimit {
  std::size_t messages = 0;
  std::uint64_t bytes = 0;
};

// Behind all that can be.
inline constexpr Due kDueNever{std::numeric_limits<std::uint64_t>::max(), 0};

class DueIndex {
 public:
  DueIndex() = default;
  ~DueIndex() { clear(); }
  DueIndex(const DueIndex&) = delete;
  DueIndex& operator=(const DueIndex&) = delete;

  // None is there twice.
  void add(Due due);
  // The same, of many at once; takes them, in any order. A fraction of the time for each.
  void add_all(std::vector<Due>& some);
  // False: it is not there.
  bool remove(Due due);
  void clear();
  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  // Only when not empty.
  Due first() const;
  void drop_first();
  // So many lie before it; kDueNever: there are no more. Takes time in proportion to them.
  Due behind_first(HeadLimit limit) const;
  // Those that are not before `from`, in order, until `visit` returns false.
  void visit_from(Due from, const std::function<bool(Due)>& visit) const;

 private:
  // 40 bits of the time (34 years), 50 of the number, 6 of the size: their order is that of the
  // words.
  using Record = std::array<std::uint32_t, 3>;
  static constexpr std::size_t kLeafRecords = 340;
  struct Leaf {
    std::size_t size = 0;
    std::array<Record, kLeafRecords> records;
    Record* begin() { return records.data(); }
    Record* end() { return records.data() + size; }
    const Record* begin() const { return records.data(); }
    const Record* end() const { return records.data() + size; }
  };
  // By a record that is not above any of the leaf, and above all before it.
  using Leaves = std::map<Record, std::unique_ptr<Leaf>>;

  static Record pack(Due due);
  static Due unpack(const Record& record);
  Leaves::iterator leaf_of(const Record& record);
  Leaves::const_iterator leaf_of(const Record& record) const;
  Leaves::iterator make_leaf(const Record& first);
  // Returns where it went.
  Leaves::iterator add(const Record& record, Leaves::iterator leaf);
  Leaves::iterator split(Leaves::iterator leaf, const Record& record);
  void erase_leaf(Leaves::iterator leaf);

  Leaves leaves_;
  std::size_t size_ = 0;
};

}  // namespace ringtail::queue
