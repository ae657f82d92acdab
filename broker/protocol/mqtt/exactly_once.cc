#include "broker/protocol/mqtt/exactly_once.h"

#include "broker/codec/mqtt/wire.h"

namespace ringtail::broker {

namespace {

constexpr std::uint8_t kRecordVersion = 1;

std::uint64_t read_u64(mqtt::Reader& in) {
  const std::uint64_t high = in.u32();
  return high << 32 | in.u32();
}

}  // namespace

std::string MqttExactlyOnce::encode() const {
  std::string out(1, static_cast<char>(kRecordVersion));
  for (const std::uint64_t number : {last_sequence, queue, highest_received, latest_received_ms})
    mqtt::append_number(out, number, 8);
  mqtt::append_varint(out, held.size());
  for (const auto& [packet_id, sequence] : held) {
    mqtt::append_number(out, packet_id, 2);
    mqtt::append_number(out, sequence, 8);
  }
  mqtt::append_varint(out, unreceived.size());
  for (const std::uint64_t number : unreceived) mqtt::append_number(out, number, 8);
  mqtt::append_varint(out, releasing.size());
  for (const std::uint16_t packet_id : releasing) mqtt::append_number(out, packet_id, 2);
  return out;
}

std::optional<MqttExactlyOnce> MqttExactlyOnce::decode(std::string_view record) {
  mqtt::Reader in(record);
  if (in.u8() != kRecordVersion) return std::nullopt;
  MqttExactlyOnce state;
  for (std::uint64_t* number :
       {&state.last_sequence, &state.queue, &state.highest_received, &state.latest_received_ms}) {
    *number = read_u64(in);
  }
  for (std::uint32_t left = in.varint(); left > 0 && !in.fault(); --left) {
    const std::uint16_t packet_id = in.u16();
    state.held[packet_id] = read_u64(in);
  }
  for (std::uint32_t left = in.varint(); left > 0 && !in.fault(); --left)
    state.unreceived.insert(read_u64(in));
  for (std::uint32_t left = in.varint(); left > 0 && !in.fault(); --left)
    state.releasing.insert(in.u16());
  return in.fault() || !in.at_end() ? std::nullopt : std::optional(std::move(state));
}

}  // namespace ringtail::broker
