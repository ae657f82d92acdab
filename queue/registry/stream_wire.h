// The headers of the letters between sessions and streams, for letters_codec.cc.
#pragma once

#include "broker/runtime/letter_header.h"
#include "queue/common/letters.h"
#include "queue/common/letters.pb.h"

namespace ringtail::queue {

void put(const StreamReading& reading, wire::StreamReading& header);
runtime::Fault take(const wire::StreamReading& header, StreamReading& reading);
void put(const StreamCall& letter, wire::StreamCall& header);
runtime::Fault take(const wire::StreamCall& header, StreamCall& letter);
void put(const StreamSeek& letter, wire::StreamSeek& header);
runtime::Fault take(const wire::StreamSeek& header, StreamSeek& letter);
void put(const StreamReply& letter, wire::StreamReply& header);
runtime::Fault take(const wire::StreamReply& header, StreamReply& letter);
void put(const StreamNotice& letter, wire::StreamNotice& header);
runtime::Fault take(const wire::StreamNotice& header, StreamNotice& letter);

}  // namespace ringtail::queue
