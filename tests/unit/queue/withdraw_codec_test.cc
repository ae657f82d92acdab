// The request to cancel delayed messages, and its reply, between nodes.
#include <doctest/doctest.h>

#include <numeric>

#include "queue/common/letters.h"
#include "queue/registry/letters_codec.h"

namespace ringtail::queue::withdraw_codec_test {

runtime::Result<runtime::LetterPtr> sent(const QueueLetter& letter) {
  runtime::LetterCodecs codecs;
  add_codecs(codecs);
  runtime::EncodedLetter encoded;
  codecs.find(letter.kind)->encode(letter, encoded);
  return codecs.find(letter.kind)->decode(encoded.header, {});
}

TEST_CASE("positions to withdraw cross whole, if they are ascending and not too many") {
  Withdrawn reply(Qid{7});
  reply.request = 8;
  reply.answer = Answer::kUnavailable;
  reply.positions = {1, UINT64_MAX};
  const auto got_reply = sent(reply);
  REQUIRE(got_reply.ok());
  const auto& same_reply = runtime::letter_cast<Withdrawn>(*got_reply.value());
  CHECK(same_reply.answer == Answer::kUnavailable);
  CHECK(same_reply.positions == reply.positions);

  Withdraw request(Qid{7});
  request.request = 8;
  request.epoch = 9;
  request.positions.resize(kWithdrawPositionsMax);
  std::iota(request.positions.begin(), request.positions.end(), 1);
  const auto got = sent(request);
  REQUIRE(got.ok());
  const auto& same = runtime::letter_cast<Withdraw>(*got.value());
  CHECK(same.request == 8);
  CHECK(same.epoch == 9);
  CHECK(same.positions == request.positions);

  request.positions.push_back(UINT64_MAX);
  CHECK_FALSE(sent(request).ok());
  request.positions = {2, 2};
  CHECK_FALSE(sent(request).ok());
}

}  // namespace ringtail::queue::withdraw_codec_test
