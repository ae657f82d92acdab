// Finds the faults for which peers would refuse TLS files that OpenSSL loads without complaint
// (docs/decisions/0052-certificate-review.md). Files that cannot be parsed have no such faults:
// TlsContext refuses them.
#pragma once

#include <cstdint>
#include <limits>

#include "broker/runtime/status.h"
#include "broker/runtime/tls/tls_context.h"

namespace ringtail::runtime {

enum class TlsRole : std::uint8_t {
  kListener,
  kLink,  // between nodes: both server and client, and verified by its own authorities
};

struct TlsVerdict {
  Status status;  // names the file and the fault
  // The same files may get another verdict from this time on, in seconds since 1970.
  std::int64_t holds_until_s = std::numeric_limits<std::int64_t>::max();
};

// The first fault of the files at `now_s`.
Status review_tls_files(const TlsConfig& config, TlsRole role, const TlsFiles& files,
                        std::int64_t now_s);

// The first fault of `offered` in a part that works in `in_use`.
TlsVerdict review_tls_change(const TlsConfig& config, TlsRole role, const TlsFiles& in_use,
                             const TlsFiles& offered, std::int64_t now_s);

}  // namespace ringtail::runtime
