// The bytes of the letters that follow a change of master.
#include <doctest/doctest.h>

#include "queue/common/letters.h"
#include "tests/unit/queue/letter_wire.h"

namespace ringtail::queue::letters_codec_test {

TEST_CASE("the letters of a change of master have the format of level 10") {
  using namespace std::string_literals;
  Reclaim reclaim(Qid{7});
  reclaim.epoch = 3;
  reclaim.held_epoch = 2;
  reclaim.claims = {{5, 9, 1, Settlement::kAccept, true}, {6, 0, 0, Settlement::kAccept, false}};
  std::string stored =
      "\x08\x07\x10\x02\x1A\x0D\x09\x05\0\0\0\0\0\0\0\x10\x09\x18\x01"
      "\x1A\x0B\x09\x06\0\0\0\0\0\0\0\x20\0\x20\x01\x78\x03"s;
  CHECK(to_wire(reclaim).header == stored);
  CHECK(crossed(reclaim)->claims == reclaim.claims);
  stored[stored.size() - 5] = 5;  // an unknown settlement
  CHECK(!from_wire(kReclaim, stored, "").ok());
  reclaim.claims.resize(kClaimsPerLetterMax + 1);
  CHECK(!from_wire(kReclaim, to_wire(reclaim).header, "").ok());

  DeliveredBefore report(Qid{7});
  report.led_epoch = 2;
  report.delivered = {{0, 40}, {8}};
  CHECK(to_wire(report).header == "\x08\x07\x12\x02\0\x28\x1A\x08\x08\0\0\0\0\0\0\0\x20\x02"s);
  CHECK(crossed(report)->delivered.up_to == report.delivered.up_to);
  CHECK(crossed(report)->delivered.skipped == report.delivered.skipped);

  Reclaimed reply(Qid{7});
  reply.granted = true;
  reply.epoch = 3;
  CHECK(to_wire(reply).header == "\x08\x07\x10\x01\x78\x03");
}

}  // namespace ringtail::queue::letters_codec_test
