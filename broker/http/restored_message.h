// Builds the message that a restore publishes from its form in a backup.
#pragma once

#include <cstdint>

#include "broker/runtime/status.h"
#include "cluster/metadata/records.h"
#include "queue/common/message.h"
#include "queue/store/backup_page.h"

namespace ringtail::broker::http {

// `elapsed_ms` is taken off the time that the message had left. kInvalid: it is malformed.
runtime::Result<queue::MessageRef> restored_message(const queue::store::BackupMessage& stored,
                                                    const cluster::metadata::QueueRecord& queue,
                                                    std::uint64_t elapsed_ms);

}  // namespace ringtail::broker::http
