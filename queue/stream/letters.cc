#include "queue/stream/letters.h"

#include "gm/letter_codec.h"
#include "queue/stream/letters.pb.h"

namespace ringtail::queue::stream {

namespace {

void put_fetch(const Fetch& letter, wire::Fetch& header, runtime::OutChain& /*body*/) {
  header.set_question(letter.question);
  if (letter.position) header.set_position(*letter.position);
  header.set_repeated(letter.repeated);
}
runtime::Fault take_fetch(const wire::Fetch& header, Octets body, Fetch& letter) {
  letter.question = header.question();
  if (header.has_position()) letter.position = header.position();
  letter.repeated = header.repeated();
  return body.empty() ? nullptr : "a request with a body";
}

void put_portion(const Portion& letter, wire::Portion& header, runtime::OutChain& body) {
  header.set_question(letter.question);
  header.set_already_sent(letter.already_sent);
  header.set_first(letter.first);
  header.set_end(letter.end);
  header.set_entry(letter.entry);
  header.set_position(letter.position);
  for (const Run& run : letter.runs) {
    header.add_runs(run.id);
    header.add_runs(run.first);
  }
  for (const runtime::Bytes& piece : letter.records.pieces()) body.append(piece);
}
runtime::Fault take_portion(const wire::Portion& header, Octets body, Portion& letter) {
  letter.question = header.question();
  letter.already_sent = header.already_sent();
  letter.first = header.first();
  letter.end = header.end();
  letter.entry = header.entry();
  letter.position = header.position();
  if (header.runs_size() % 2 != 0) return "a run that is cut off";
  for (int at = 0; at < header.runs_size(); at += 2) {
    letter.runs.push_back({header.runs(at), header.runs(at + 1)});
  }
  if (check_records(body, letter.position).size != body.size()) return "an invalid stream record";
  if (!body.empty()) letter.records.append(runtime::Bytes::copy(body));
  return nullptr;
}

using FetchCodec = gm::LetterCodec<Fetch, wire::Fetch, put_fetch, take_fetch>;
using PortionCodec = gm::LetterCodec<Portion, wire::Portion, put_portion, take_portion>;

}  // namespace

void add_codecs(runtime::LetterCodecs& codecs) {
  codecs.add(kFetch, {FetchCodec::encode, FetchCodec::decode});
  codecs.add(kPortion, {PortionCodec::encode, PortionCodec::decode});
}

}  // namespace ringtail::queue::stream
