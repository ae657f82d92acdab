// A RingBench in a direct view, with its first entry on every disk.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <numeric>
#include <utility>
#include <vector>

#include "tests/sim/ring_bench.h"

namespace ringtail::sim {

struct DirectRing : RingBench {
  using Kind = gm::ViewChange::Kind;
  using Numbers = std::vector<std::uint32_t>;

  DirectRing(std::uint32_t count, std::uint32_t slack,
             std::shared_ptr<Judges> shared = std::make_shared<Judges>())
      : RingBench(count, {.direct = true, .slack = slack, .slack_limit = slack}, std::move(shared)),
        all(count) {
    std::iota(all.begin(), all.end(), 1U);
    settle(all);
  }

  // These members exchange all frames, and write what they have applied.
  void settle(const Numbers& members) {
    run(members);
    for (const std::uint32_t number : members) store(number);
    run(members);
  }
  void append_bulk(std::uint32_t by) {
    gm::Entry entry;
    entry.changes = runtime::Bytes::copy(std::vector<std::uint8_t>(std::size_t{32} * 1024));
    member(by).append(std::move(entry));
  }
  // Time passes for a master, in steps that are no pause.
  void pass(std::uint32_t master, std::uint64_t ms) {
    for (const std::uint64_t end_ms = now_ms + ms; now_ms < end_ms;) {
      now_ms = std::min(end_ms, now_ms + 10);
      member(master).tick(now_ms);
      turn(master);
    }
  }
  bool proposed(Kind kind, std::uint32_t number) const {
    return std::any_of(proposals.begin(), proposals.end(), [&](const gm::ViewChange& one) {
      return one.kind == kind && one.member.node.value == number && one.revision == view.revision;
    });
  }
  gm::Number last(std::uint32_t number) { return member(number).log().last().number; }

  Numbers all;
};

}  // namespace ringtail::sim
