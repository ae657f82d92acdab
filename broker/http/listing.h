// Lists as clients ask for them: filtered by name, sorted, cut into pages, reduced to columns.
//
// A list may be long (100,000 queues), so its rows are made one at a time, only those that are
// shown or sorted by their content.
#pragma once

#include <cstddef>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/http/transport/message.h"
#include "broker/message/json_table.h"

namespace ringtail::broker::http {

// The rows in the order in which they are shown unless the client wants another.
struct Listing {
  std::size_t count = 0;
  std::function<Json(std::size_t row)> row;
  // Whether it may be cut into pages, and what the name filter of a page looks at.
  bool pages = false;
  std::function<std::string_view(std::size_t row)> name;
  // If it is set: the name that the row's client gave itself, which the filter matches too.
  std::function<std::string_view(std::size_t row)> client_name;
  // If it is set: told the rows of a page, or all, before they are made to be shown.
  std::function<void(std::span<const std::size_t> rows)> page_chosen;
};

// The parameters columns, sort, sort_reverse and, where the list has them, name, use_regex, page
// and page_size. 400 with RabbitMQ's texts.
Response list_response(const Request& request, const Listing& listing);
Response list_response(const Request& request, const std::vector<Json>& rows);

// The same of rows with names, in that order; may be cut into pages.
Response named_list_response(const Request& request, const std::vector<Json>& rows);
// The member of that name; empty: none.
std::string_view name_of(const Json& row);
// Whether it is for one page, which the names of the rows are enough to choose.
bool wants_page_by_name(const Request& request);
// Whether that member of the rows is shown or sorted by: what is neither need not be made.
bool wants_member(const Request& request, std::string_view name);
// Whether a parameter of this name is for the functions here alone.
bool is_list_parameter(std::string_view name);

// The parameter columns on one object: those dotted paths, or all when the request names none.
Json chosen_columns(const Request& request, Json object);
Response object_response(const Request& request, Json object);

}  // namespace ringtail::broker::http
