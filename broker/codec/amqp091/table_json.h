// Field tables as JSON, written as RabbitMQ's management API does. `Json` is one of nlohmann's
// types, which decides the order of members. The widths of numbers are lost.
#pragma once

#include <cmath>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>

#include "broker/codec/amqp091/field_table.h"
#include "broker/codec/amqp091/utf8.h"
#include "broker/runtime/text/base64.h"

namespace ringtail::amqp {

inline std::string text_or_base64(std::string_view bytes) {
  return valid_utf8(bytes) ? std::string(bytes) : broker::base64_encode(bytes);
}

// How the names of a table's fields are written.
enum class FieldNames : bool { kAsTheyAre, kBase64UnlessUtf8 };

template <typename Json>
Json table_to_json(const FieldTable& table, FieldNames names);

template <typename Json>
Json value_to_json(const FieldValue& value, FieldNames names) {
  return std::visit(
      [&](const auto& held) -> Json {
        using Held = std::decay_t<decltype(held)>;
        if constexpr (std::is_same_v<Held, Void>) {
          return "undefined";
        } else if constexpr (std::is_same_v<Held, std::string>) {
          return text_or_base64(held);
        } else if constexpr (std::is_same_v<Held, Binary>) {
          return text_or_base64(held.bytes);
        } else if constexpr (std::is_same_v<Held, Decimal>) {
          return held.value / std::pow(10.0, held.scale);
        } else if constexpr (std::is_same_v<Held, Timestamp>) {
          return held.seconds;
        } else if constexpr (std::is_same_v<Held, FieldTable>) {
          return table_to_json<Json>(held, names);
        } else if constexpr (std::is_same_v<Held, FieldArray>) {
          Json items = Json::array();
          for (const FieldValue& item : held.items()) {
            items.push_back(value_to_json<Json>(item, names));
          }
          return items;
        } else {
          return held;
        }
      },
      value.variant());
}

// Of several fields with one name, the first counts.
template <typename Json>
Json table_to_json(const FieldTable& table, FieldNames names) {
  Json object = Json::object();
  for (const FieldEntry& entry : table.entries()) {
    object.emplace(names == FieldNames::kAsTheyAre ? entry.name : text_or_base64(entry.name),
                   value_to_json<Json>(entry.value, names));
  }
  return object;
}

}  // namespace ringtail::amqp
