#include "broker/http/views/cluster_listing.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace ringtail::broker::http {

namespace {

// Of a connection or a channel; empty: none.
std::string_view client_name_of(const Json& row) {
  const auto details = row.find("connection_details");
  const Json& connection = details == row.end() ? row : *details;
  const auto name = connection.find("user_provided_name");
  if (name == connection.end() || !name->is_string()) return {};
  return name->get_ref<const std::string&>();
}

}  // namespace

Response cluster_list_response(Call& call, const Listing& own) {
  std::vector<Json> far;
  for (Call::Share& share : call.ask_others()) {
    if (!share.json.is_array()) continue;
    for (Json& row : share.json) far.push_back(std::move(row));
  }
  if (far.empty()) return list_response(call.request(), own);
  Listing all;
  all.count = own.count + far.size();
  all.pages = own.pages;
  std::vector<std::size_t> order(all.count);
  std::iota(order.begin(), order.end(), std::size_t{0});
  const auto name = [&](std::size_t at) {
    return at < own.count ? own.name(at) : name_of(far[at - own.count]);
  };
  if (own.name) {
    std::stable_sort(order.begin(), order.end(),
                     [&](std::size_t a, std::size_t b) { return name(a) < name(b); });
    all.name = [&](std::size_t row) { return name(order[row]); };
  }
  if (own.client_name) {
    all.client_name = [&](std::size_t row) {
      const std::size_t at = order[row];
      return at < own.count ? own.client_name(at) : client_name_of(far[at - own.count]);
    };
  }
  all.row = [&](std::size_t row) {
    const std::size_t at = order[row];
    return at < own.count ? own.row(at) : far[at - own.count];
  };
  return list_response(call.request(), all);
}

Response answer_from_elsewhere(Call& call) {
  for (Call::Share& share : call.ask_others()) {
    if (share.status == 404) continue;
    if (share.json.is_array()) {
      return named_list_response(call.request(), share.json.get<std::vector<Json>>());
    }
    Response response;
    if (share.json.is_object()) response = object_response(call.request(), std::move(share.json));
    response.status = share.status;
    return response;
  }
  return not_found();
}

Json cluster_sum(Call& call, Json own) {
  for (const Call::Share& share : call.ask_others()) {
    if (share.status == 200) add_numbers(own, share.json);
  }
  return own;
}

void add_numbers(Json& total, const Json& more) {
  if (more.is_object()) {
    if (!total.is_object()) total = Json::object();
    for (const auto& [name, value] : more.items()) add_numbers(total[name], value);
  } else if (more.is_number_float() || total.is_number_float()) {
    total = (total.is_number() ? total.get<double>() : 0.0) + more.get<double>();
  } else if (more.is_number()) {
    total = (total.is_number() ? total.get<std::int64_t>() : 0) + more.get<std::int64_t>();
  }
}

}  // namespace ringtail::broker::http
