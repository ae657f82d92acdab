// Where the fields of a journal stand; for its writer and its reader.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace ringtail::queue::store {

inline constexpr std::string_view kJournalMagic = "RTJOURNL";
// In the header of a journal.
inline constexpr std::size_t kJournalShardAt = 12;
inline constexpr std::size_t kJournalNumberAt = 16;
inline constexpr std::size_t kJournalSaltAt = 24;
// In the header of a batch, behind size, records and index.
inline constexpr std::size_t kBatchSumAt = 16;
inline constexpr std::uint32_t kBatchGoesOn = 1U << 31;  // a bit of records
// In the header of a record.
inline constexpr std::size_t kRecordTypeAt = 4;
inline constexpr std::size_t kRecordQidAt = 5;
inline constexpr std::size_t kRecordHeadSumAt = 13;
inline constexpr std::size_t kRecordSumAt = 17;

}  // namespace ringtail::queue::store
