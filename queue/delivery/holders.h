// Lists who consumes from a queue and who holds its messages.
#pragma once

#include <cstdint>
#include <vector>

#include "queue/common/flow_facts.h"
#include "queue/delivery/channel_links.h"
#include "queue/delivery/consumers.h"

namespace ringtail::queue {

// In the order of the channels' addresses.
std::vector<ConsumerStats> list_holders(const ChannelLinks& links, const Consumers& consumers,
                                        std::uint64_t now_ms);

}  // namespace ringtail::queue
