// Checks of a configuration beyond its syntax.
#pragma once

#include "broker/runtime/config/config.h"
#include "broker/runtime/status.h"

namespace ringtail::broker {

// Before every start. Adds to `config.warnings`.
runtime::Status check_settings(runtime::Config& config);

// For --check-config: also what a start would find in the certificates and definitions, and in the
// discovery settings if the node is new. Opens no port and does not touch the data directory.
runtime::Status check_named_files(runtime::Config& config);

// What would stop a start in the files that the settings name. Both are a runtime::StartCheck.
runtime::Status check_start_files(const runtime::Config& config);
// The same, and it opens and closes each client port.
runtime::Status check_start(const runtime::Config& config);

}  // namespace ringtail::broker
