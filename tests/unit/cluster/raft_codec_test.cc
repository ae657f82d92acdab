// Raft's messages: what is encoded is decoded, and nothing that a peer sends does harm.
#include "cluster/raft/raft_codec.h"

#include <doctest/doctest.h>

#include <random>

#include "cluster/raft/libraft.h"
#include "cluster/raft/log_format.h"

namespace raft_codec_test {

using namespace ringtail;
using namespace ringtail::cluster::raft;

namespace {

std::vector<std::pair<std::string, std::string>> samples() {
  std::vector<std::pair<std::string, std::string>> out;
  const auto add = [&](const Message& message) {
    const Encoded encoded = encode_message(message);
    out.emplace_back(encoded.header, std::string(runtime::as_text(encoded.body.span())));
  };
  const std::string change = encode_configuration({{{3}, "three", Role::kStandby}});
  add(AppendEntries{6,
                    10,
                    4,
                    12,
                    {{4, EntryKind::kCommand, "payload"},
                     {5, EntryKind::kChange, change},
                     {5, EntryKind::kBarrier, ""}}});
  add(AppendResult{6, 3, 9});
  add(VoteRequest{6, {2}, {5, 10}, true, false});
  add(VoteResult{6, true, true});
  add(TimeoutNow{6, {5, 10}});
  add(SnapshotPart{7, 6, 100, 5, 90, change, 20, 10});
  out.back().second = "0123456789";
  add(SnapshotProgress{7, 20});
  return out;
}

}  // namespace

TEST_CASE("raft codec: messages come back as they were") {
  const auto all = samples();
  const auto append = decode_message({2}, all[0].first, all[0].second);
  REQUIRE_MESSAGE(append.ok(), append.status().text());
  const auto& message = std::get<AppendEntries>(append.value());
  CHECK(message.term == 6);
  CHECK(message.previous_index == 10);
  CHECK(message.leader_commit == 12);
  REQUIRE(message.entries.size() == 3);
  CHECK(message.entries[0].payload == "payload");
  for (const auto& [header, body] : all) {
    const auto decoded = decode_message({2}, header, body);
    REQUIRE(decoded.ok());
    CHECK(encode_message(decoded.value()).header == header);
  }
  const auto part = decode_message({2}, all[5].first, all[5].second);
  CHECK(std::get<SnapshotPart>(part.value()).offset == 10);
}

TEST_CASE("raft codec: rubbish and mutilated messages are refused or harmless") {
  std::mt19937 random(1);
  const auto all = samples();
  int refused = 0;
  for (int i = 0; i < 40000; ++i) {
    auto [header, body] = all[random() % all.size()];
    const unsigned cuts = 1 + random() % 4;
    for (unsigned cut = 0; cut < cuts; ++cut) {
      std::string& target = random() % 3 == 0 ? body : header;
      switch (random() % 4) {
        case 0:
          if (!target.empty()) target[random() % target.size()] = static_cast<char>(random());
          break;
        case 1:
          target.resize(random() % (target.size() + 1));
          break;
        case 2:
          target += static_cast<char>(random());
          break;
        default:
          if (!target.empty())
            target[random() % target.size()] ^= static_cast<char>(1 << random() % 8);
      }
    }
    const auto decoded = decode_message({2}, header, body);
    if (!decoded.ok()) ++refused;
    (void)decode_configuration(body);
  }
  CHECK(refused > 1000);
  for (int i = 0; i < 10000; ++i) {
    std::string rubbish(random() % 200, '\0');
    for (char& byte : rubbish) byte = static_cast<char>(random());
    (void)decode_message({2}, rubbish, rubbish);
    (void)decode_configuration(rubbish);
    (void)visit_operations(rubbish, {[](Index, const EntryView&) { return runtime::Status(); },
                                     [](Index) { return runtime::Status(); },
                                     [](Index, Term) { return runtime::Status(); }});
  }
}

TEST_CASE("raft codec: configurations are libraft's own") {
  const Configuration configuration = {{{1}, "a:1", Role::kVoter}, {{9}, "b", Role::kSpare}};
  raft_configuration library;
  raft_configuration_init(&library);
  REQUIRE(raft_configuration_add(&library, 1, "a:1", RAFT_VOTER) == 0);
  REQUIRE(raft_configuration_add(&library, 9, "b", RAFT_SPARE) == 0);
  raft_buffer encoded{};
  REQUIRE(raft_configuration_encode(&library, &encoded) == 0);
  // But for the bytes that fill it up to a multiple of 8: libraft leaves them as they are.
  const std::string ours = encode_configuration(configuration);
  CHECK(ours.size() == encoded.len);
  CHECK(decode_configuration({static_cast<const char*>(encoded.base), encoded.len}).value() ==
        configuration);
  CHECK(decode_configuration(encode_configuration(configuration)).value() == configuration);
  raft_configuration_close(&library);
  raft_free(encoded.base);
  CHECK_FALSE(decode_configuration({}).ok());
  CHECK_FALSE(decode_configuration(
                  encode_configuration({{{1}, "a", Role::kVoter}, {{1}, "b", Role::kVoter}}))
                  .ok());
}

TEST_CASE("raft codec: the example of docs/FORMATS.md") {
  const LogHeader header{1, 0, 7};
  std::string operations;
  append_entry(operations, 2, {3, EntryKind::kCommand, "hi"});
  std::string file = encode_header(header);
  append_record(file, header, 1, operations);
  std::string hex;
  for (const char byte : file) {
    const char* const digits = "0123456789abcdef";
    hex += digits[static_cast<unsigned char>(byte) >> 4];
    hex += digits[byte & 15];
  }
  CHECK(hex ==
        "52545246544c4f4700000001000000000000000100000000000000000000000000000007"
        "00f6ed2a000000181300bd88000000000000000101000000000000000200000000000000"
        "0301000000026869");
}

}  // namespace raft_codec_test
