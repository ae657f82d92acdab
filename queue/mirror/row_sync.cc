#include "queue/mirror/row_sync.h"

#include <algorithm>
#include <vector>

namespace ringtail::queue {

namespace {

// One differing row makes the master send a range of about this size.
constexpr std::size_t kRowRangeBytes = std::size_t{16} * 1024;
constexpr std::size_t kRowRangesAtOnce = 64;

}  // namespace

void RowSync::ask(const SideTables& own, std::uint64_t ring_from, MissingFields& question) {
  if (ring_from > next_) end_ = std::min(end_, ring_from);
  offered_ = &own;
  question.purpose = Missing::Purpose::kRows;
  question.above = next_;
  for (std::uint64_t first = next_;
       first < end_ && question.row_digests.size() < kRowRangesAtOnce;) {
    Digest digest;
    // The range ends with its last row, so that it still matches if the master has newer ones.
    std::uint64_t end = end_;
    own.visit_range(first, end_, kRowRangeBytes, [&](const SideRow& row) {
      digest.add(row);
      end = store::number_of(row.position) + 1;
    });
    question.row_digests.push_back({end, digest.value()});
    first = end;
  }
}

void RowSync::take(const Older& answer, const SideTables& own, Contents& contents) {
  if (offered_ != &own) return;
  const auto restore = [&contents](const SideRow& row) { contents.restore_row(row); };
  if (&own != &contents.tables()) {
    for (const NumberRange& equal : answer.kept.ranges()) {
      own.visit_range(equal.first, equal.last + 1, SIZE_MAX, restore);
    }
  }
  std::ranges::for_each(answer.side_rows, restore);
  next_ = answer.up_to + 1;
}

std::size_t answer_rows(const Missing& question, const SideTables& tables, std::size_t bytes,
                        Older& answer) {
  std::size_t added = 0;
  std::uint64_t first = question.above;
  for (const Missing::RowDigest& range : question.row_digests) {
    Digest digest;
    std::vector<const SideRow*> rows;
    const std::uint64_t end = tables.visit_range(first, range.end, std::max(bytes, kRowRangeBytes),
                                                 [&](const SideRow& row) {
                                                   digest.add(row);
                                                   rows.push_back(&row);
                                                 });
    if (end == range.end && digest.value() == range.digest) {
      answer.kept.add(NumberRange{first, end - 1});
      rows.clear();
    }
    for (const SideRow* const row : rows) {
      answer.side_rows.push_back(*row);
      added += SideTables::bytes_of(*row);
    }
    answer.up_to = end - 1;
    if (added >= bytes) break;
    first = end;
  }
  return added;
}

}  // namespace ringtail::queue
