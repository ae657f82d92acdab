// The hash by which RabbitMQ's management API tells bindings with different arguments apart.
#pragma once

#include <cstdint>
#include <string_view>

namespace ringtail::broker::http {

// The value of erlang:phash2(Table, 1 bsl 32), where Table is RabbitMQ's form of the field table:
// a list of {Name, Type, Value}. `entries` must be a valid table. Erlang guarantees that the hash
// of a term is the same in all its versions.
std::uint32_t erlang_hash_of_table(std::string_view entries);

}  // namespace ringtail::broker::http
