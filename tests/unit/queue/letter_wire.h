// Encodes and decodes queue letters as a link between nodes does.
#pragma once

#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <vector>

#include "queue/registry/letters_codec.h"

namespace ringtail::queue::letters_codec_test {

using runtime::EncodedLetter;
using runtime::LetterCodecs;
using runtime::LetterPtr;
using runtime::Result;

inline const LetterCodecs& codecs() {
  static const LetterCodecs all = [] {
    LetterCodecs made;
    add_codecs(made);
    return made;
  }();
  return all;
}

// One letter as bytes.
struct Wire {
  std::string header;
  std::string body;
  std::size_t slices = 0;  // pieces of the body
};

inline Wire to_wire(const runtime::Letter& letter) {
  const runtime::LetterCodec* codec = codecs().find(letter.kind);
  REQUIRE(codec != nullptr);
  EncodedLetter encoded;
  codec->encode(letter, encoded);
  Wire wire{encoded.header, {}, 0};
  while (!encoded.body.empty()) {
    runtime::OutChain::Piece piece{};
    REQUIRE(encoded.body.peek({&piece, 1}) == 1);
    wire.body.append(reinterpret_cast<const char*>(piece.data), piece.size);
    ++wire.slices;
    encoded.body.consume(piece.size);
  }
  return wire;
}

inline Result<LetterPtr> from_wire(runtime::LetterKind kind, std::string_view header,
                                   std::string_view body) {
  // Exact copies, so that AddressSanitizer sees a read behind an end.
  const std::vector<char> header_bytes(header.begin(), header.end());
  const std::vector<std::uint8_t> body_bytes(body.begin(), body.end());
  return codecs().find(kind)->decode({header_bytes.data(), header_bytes.size()}, body_bytes);
}

template <typename LetterType>
std::unique_ptr<LetterType> crossed(const LetterType& letter) {
  const Wire wire = to_wire(letter);
  auto result = from_wire(letter.kind, wire.header, wire.body);
  REQUIRE_MESSAGE(result.ok(), result.status().text());
  LetterPtr got = std::move(result).value();
  REQUIRE(got->kind == letter.kind);
  return std::unique_ptr<LetterType>(static_cast<LetterType*>(got.release()));
}

}  // namespace ringtail::queue::letters_codec_test
