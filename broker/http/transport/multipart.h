// Uploads from HTML forms (multipart/form-data, RFC 7578).
#pragma once

#include <optional>
#include <string_view>

namespace ringtail::broker::http {

bool is_multipart_form(std::string_view content_type);

// The content of the first part called `name`, as a view into `body`. None: there is no such part,
// or the body is malformed before its end.
std::optional<std::string_view> form_part(std::string_view content_type, std::string_view body,
                                          std::string_view name);

}  // namespace ringtail::broker::http
