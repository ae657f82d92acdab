// Converts the letters of queue/common/claims.h to and from their headers.
#pragma once

#include <limits>

#include "broker/runtime/letter_header.h"
#include "queue/common/letters.h"
#include "queue/common/letters.pb.h"

namespace ringtail::queue {

inline void put(const Reclaim& letter, wire::Reclaim& header) {
  header.set_held_epoch(letter.held_epoch);
  header.set_last(letter.last);
  for (const Claim& claim : letter.claims) {
    wire::Reclaim::Claim& out = *header.add_claims();
    out.set_position(claim.position);
    out.set_consumer(claim.consumer);
    out.set_delivery_count(claim.delivery_count);
    if (!claim.held) out.set_settlement(static_cast<std::uint32_t>(claim.how));
  }
}

inline runtime::Fault take(const wire::Reclaim& header, Reclaim& letter) {
  if (static_cast<std::size_t>(header.claims_size()) > kClaimsPerLetterMax)
    return "too many claims";
  letter.held_epoch = header.held_epoch();
  letter.last = header.last();
  for (const wire::Reclaim::Claim& claim : header.claims()) {
    if (claim.position() >= kReclaimedTokenBit ||
        claim.delivery_count() > std::numeric_limits<std::uint16_t>::max() ||
        claim.settlement() > static_cast<std::uint32_t>(Settlement::kRelease)) {
      return "an invalid claim";
    }
    letter.claims.push_back({claim.position(), claim.consumer(),
                             static_cast<std::uint16_t>(claim.delivery_count()),
                             static_cast<Settlement>(claim.settlement()), !claim.has_settlement()});
  }
  return nullptr;
}

inline void put(const Reclaimed& letter, wire::Reclaimed& header) {
  header.set_granted(letter.granted);
}

inline runtime::Fault take(const wire::Reclaimed& header, Reclaimed& letter) {
  letter.granted = header.granted();
  return nullptr;
}

inline void put(const DeliveredBefore& letter, wire::DeliveredBefore& header) {
  header.set_led_epoch(letter.led_epoch);
  header.mutable_up_to()->Add(letter.delivered.up_to.begin(), letter.delivered.up_to.end());
  header.mutable_skipped()->Add(letter.delivered.skipped.begin(), letter.delivered.skipped.end());
}

inline runtime::Fault take(const wire::DeliveredBefore& header, DeliveredBefore& letter) {
  if (static_cast<std::size_t>(header.skipped_size()) > DeliveredSet::kSkippedMax) {
    return "too many positions";
  }
  letter.led_epoch = header.led_epoch();
  letter.delivered.up_to.assign(header.up_to().begin(), header.up_to().end());
  letter.delivered.skipped.assign(header.skipped().begin(), header.skipped().end());
  return nullptr;
}

}  // namespace ringtail::queue
