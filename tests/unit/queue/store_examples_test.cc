// The examples of docs/FORMATS.md, "Queues on disk", are what is written: the numbers there are
// read from the document.
#include <doctest/doctest.h>

#include <cctype>
#include <fstream>
#include <string>

#include "queue/store/deleted/deletion_format.h"
#include "queue/store/index_format.h"
#include "queue/store/journal/journal_format.h"
#include "queue/store/segment_format.h"
#include "tests/unit/queue/store_fixture.h"

namespace store_examples_test {

using namespace ringtail;
using namespace ringtail::queue;
using namespace ringtail::queue::store;
using namespace ringtail::queue::store::test;

namespace {

constexpr std::uint64_t kSalt = 7;
constexpr runtime::Qid kOrders{42};
constexpr runtime::Qid kAudit{43};

// The octets that a line begins with: pairs of digits with one space between them.
std::string octets_of(const std::string& line) {
  std::string octets;
  std::size_t at = line.find_first_not_of(' ');
  while (at != std::string::npos && at + 2 <= line.size() &&
         std::isxdigit(static_cast<unsigned char>(line[at])) != 0 &&
         std::isxdigit(static_cast<unsigned char>(line[at + 1])) != 0) {
    octets += line.substr(at, 2);
    if (at + 2 >= line.size() || line[at + 2] != ' ') break;
    at += 3;
  }
  return octets;
}

// The block that follows a line which begins so.
std::string example(const std::string& title) {
  std::ifstream document(RINGTAIL_SOURCE_DIR "/docs/FORMATS.md");
  REQUIRE(document.good());
  std::string octets;
  bool found = false;
  bool inside = false;
  for (std::string line; std::getline(document, line);) {
    if (!found) {
      found = line.rfind(title, 0) == 0;
    } else if (line == "```") {
      if (inside) return octets;
      inside = true;
    } else if (inside) {
      octets += octets_of(line);
    }
  }
  FAIL("no block behind the line \"" << title << "\"");
  return octets;
}

// Routed by the default exchange, delivery-mode 2.
MessageRef hi(const std::string& key) {
  Parts parts;
  parts.key = key;
  parts.properties = std::string("\x10\x00\x02", 3);
  parts.body = "hi";
  parts.traits.persistent = true;
  return make(parts);
}

}  // namespace

TEST_CASE("the journal in docs/FORMATS.md") {
  ByteBuffer out;
  put_journal_header(out, {0, 1, kSalt});
  BatchWriter batch;
  batch.begin(kSalt, 1, out.size());
  const MessageRef message = hi("orders");
  const MessageRef other = message;
  batch.begin_publish(kOrders);
  batch.add(position_at(0, 1), *message, kNoExpiration, false);
  batch.end_publish();
  batch.begin_publish(kAudit);
  batch.add(position_at(1, 300), *message, 1'700'000'000'000, false);
  batch.end_publish();
  out.append(batch.finish());
  batch.begin(kSalt, 2, out.size());
  batch.delivered(kOrders, position_at(0, 1));
  batch.remove(kAudit, std::vector<PositionRange>{{position_at(1, 298), position_at(1, 300)}});
  batch.deleted(kAudit);
  out.append(batch.finish());
  CHECK(hex(out.span()) == example("Example: journal"));
}

TEST_CASE("the annotations in docs/FORMATS.md") {
  const SideRow written{SideTable::kAnnotations, position_at(0, 7), 2, true,
                        "\xc1\x07\x02\xa3\x03x-aA"};
  ByteBuffer out;
  put_untagged_row(out, written);
  CHECK(hex(out.span()) == example("Example: the second revision"));
  for (std::size_t size = 0; size <= out.size(); ++size) {
    ByteReader in(out.span().first(size));
    SideRow read;
    CHECK((take_untagged_row(in, read) && read == written) == (size == out.size()));
  }
}

TEST_CASE("the delivery count in docs/FORMATS.md") {
  const SideRow written{SideTable::kDeliveryCounts, position_at(1, 7), 3, true, "\x83\x80\x08"};
  ByteBuffer out;
  put_side_row(out, written);
  CHECK(hex(out.span()) == example("Example: the row"));
  for (std::size_t size = 0; size <= out.size(); ++size) {
    ByteReader in(out.span().first(size));
    SideRow read;
    CHECK((take_side_row(in, read) && read == written) == (size == out.size()));
  }
}

TEST_CASE("the segment in docs/FORMATS.md") {
  ByteBuffer out;
  put_segment_header(out, {kOrders, 0, 1, kSalt});
  put_segment_record(out, kSalt, position_at(0, 1), *hi("orders"), kNoExpiration, true);
  CHECK(hex(out.span()) == example("Example: segment"));
}

TEST_CASE("the shared body in docs/FORMATS.md") {
  Parts parts;
  parts.key = "orders";
  parts.properties = std::string("\x10\x00\x02", 3);
  parts.body = std::string(5000, 'x');
  parts.traits.persistent = true;
  const MessageRef message = make(parts);
  FileBodies bodies(kSalt);
  BatchWriter batch;
  batch.begin(kSalt, 1, kJournalHeaderSize, &bodies);
  batch.begin_publish(kOrders);
  batch.add(position_at(0, 1), *message, kNoExpiration, false);
  batch.end_publish();
  ByteBuffer record;
  put_segment_record(record, kSalt, position_at(0, 1), *message, kNoExpiration, false,
                     bodies.find(*message)->place(*message));
  CHECK(hex(record.span()) == example("Example: a segment record with a shared body"));

  const SegmentState segment{.number = 1,
                             .first = 1,
                             .last = 1,
                             .bytes = kSegmentHeaderSize + record.size(),
                             .live = 1,
                             .live_bytes = 5000,
                             .body_file = bodies.id(),
                             .shared_bytes = 5000};
  IndexState state;
  state.covered = 1;
  state.next = state.next_segment = 2;
  const SegmentState* changed[] = {&segment};
  ByteBuffer commit;
  put_index_commit(commit, kSalt, changed, {}, state);
  CHECK(hex(commit.span()) == example("Example: the index commit"));
}

TEST_CASE("the index in docs/FORMATS.md") {
  SegmentState segment;
  segment.number = 1;
  segment.first = 1;
  segment.last = 9;
  segment.bytes = 300;
  segment.live = 5;
  segment.live_bytes = 10;
  segment.removed.add(2, 3);
  segment.removed.add(5, 5);
  segment.removed.add(9, 9);
  IndexState state;
  state.covered = 9;
  state.next = 13;
  state.next_segment = 2;
  state.delivered[0] = 4;
  const SegmentState* changed[] = {&segment};
  ByteBuffer out;
  put_index_header(out, {kOrders, kSalt});
  put_index_commit(out, kSalt, changed, {}, state);
  state.covered = 12;
  const std::uint64_t gone[] = {1};
  put_index_commit(out, kSalt, {}, gone, state);
  CHECK(hex(out.span()) == example("Example: index"));
}

TEST_CASE("the identity in docs/FORMATS.md") {
  ByteBuffer out;
  put_identity(out, {kOrders, "/", "orders"});
  CHECK(hex(out.span()) == example("Example: identity"));
}

TEST_CASE("the deletion in docs/FORMATS.md") {
  ByteBuffer out;
  put_deletion(out, {.qid = kOrders,
                     .vhost = "/",
                     .name = "orders",
                     .deleted_at_ms = 1'700'000'000'000,
                     .cause = cluster::metadata::DeletionCause::kExpired,
                     .declarable = true,
                     .messages = 5,
                     .message_bytes = 10,
                     .disk_bytes = 16'684});
  CHECK(hex(out.span()) == example("Example: deletion"));
}

}  // namespace store_examples_test
