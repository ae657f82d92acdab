// STOMP frames of every version. A frame reads the same in two pieces, and its headers become valid
// AMQP 0-9-1 properties that cannot break a MESSAGE frame.
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/codec/amqp091/content_header.h"
#include "broker/protocol/stomp/headers.h"
#include "broker/protocol/stomp/stream_headers.h"
#include "broker/runtime/check.h"
#include "broker/topology/consumer_arguments.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ringtail;
  constexpr std::size_t kLimit = 100'000;
  std::string_view input(reinterpret_cast<const char*>(data), size);
  input.remove_prefix(stomp::FrameReader::leading_blanks(input));
  if (input.size() < 2) return 0;
  for (const stomp::Version version :
       {stomp::Version::kV10, stomp::Version::kV11, stomp::Version::kV12}) {
    stomp::Frame frame;
    const std::size_t whole = stomp::FrameReader().read(input, version, kLimit, frame).size;
    if (whole == 0) continue;
    stomp::FrameReader reader;
    RT_CHECK(reader.read(input.substr(0, whole / 2), version, kLimit, frame).size == 0,
             "half a frame is one");
    RT_CHECK(reader.read(input, version, kLimit, frame).size == whole,
             "it reads differently in pieces");
    broker::StompDestination destination;
    broker::QueueDeclaration queue;
    if (!destination.parse(frame.find("destination").value_or(""), "amq.topic"))
      broker::read_queue_headers(destination, frame, queue);
    if (amqp::FieldTable arguments; !broker::read_stream_headers(frame, arguments)) {
      broker::ConsumerArguments decoded;
      amqp::AmqpError error;
      RT_CHECK(broker::decode_consumer_arguments(runtime::as_bytes(arguments.encode()), "/", "s",
                                                 cluster::metadata::QueueType::kStream, decoded,
                                                 error, 0),
               "accepted headers are refused as arguments");
    }
    std::string properties;
    if (broker::encode_stomp_properties(frame, properties)) continue;
    RT_CHECK(amqp::BasicProperties::decode(runtime::as_bytes(properties)).has_value(),
             "invalid properties");
    std::string message = "MESSAGE\n";
    broker::append_stomp_headers(message, runtime::as_bytes(properties), version);
    message.append({'\n', '\0'});
    RT_CHECK(
        stomp::FrameReader().read(message, version, SIZE_MAX / 2, frame).size == message.size() ||
            message.size() > stomp::kHeadSizeMax,
        "a header has broken the frame");
  }
  return 0;
}
