// How a joining replica of a stream gets the part of the master's log that it lacks.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "broker/runtime/envelope.h"
#include "gm/letters.h"
#include "queue/stream/log/log_state.h"

namespace ringtail::queue::stream {

enum StreamLetterKind : runtime::LetterKind {
  kFetch = runtime::kRingLetters + 0x20,
  kPortion,
};

struct Fetch : gm::RingLetter {
  explicit Fetch(std::uint64_t of_ring) : RingLetter(kFetch, of_ring) {}
  gm::Epoch epoch = 0;
  std::uint64_t question = 0;
  std::optional<std::uint64_t> position;  // of a record; none: it asks for the runs
  bool repeated = false;
};

struct Portion : gm::RingLetter {
  explicit Portion(std::uint64_t of_ring) : RingLetter(kPortion, of_ring) {}
  gm::Epoch epoch = 0;
  std::uint64_t question = 0;
  // Where the master's log began and ended when it had applied this entry of the ring.
  std::uint64_t first = 0;
  std::uint64_t end = 0;
  gm::Number entry = 0;
  std::vector<Run> runs;
  // Checked records of one segment, from the position that was asked for, or from `first`.
  std::uint64_t position = 0;
  runtime::BytesChain records;
  bool already_sent = false;  // only a notice that the repeated question has been answered
};

void add_codecs(runtime::LetterCodecs& codecs);

}  // namespace ringtail::queue::stream
