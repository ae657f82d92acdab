// The table of queue settings, as the management UI needs it. Callable from any thread.
#pragma once

#include "broker/message/json_table.h"

namespace ringtail::broker::http {

// An array of the settings that have a form field or a badge, in the order of their fields.
Json setting_forms_json();

}  // namespace ringtail::broker::http
