#include "broker/session/connection/connection_budget.h"

#include <fmt/format.h>

#include <string_view>

namespace ringtail::broker {

namespace {

constexpr std::size_t kFirstChannels = 8;

Refusal refuse_above(std::uint64_t used, std::uint64_t limit, std::string_view what) {
  if (used <= limit) return std::nullopt;
  amqp::AmqpError error{
      amqp::ReplyCode::kNotAllowed,
      fmt::format("connections and channels take {} bytes on this node, and the limit for {} is "
                  "{}: close unused ones, or raise vm_memory_high_watermark",
                  used, what, limit)};
  error.cause = amqp::AmqpError::Cause::kLimit;
  return error;
}

}  // namespace

Refusal ConnectionBudget::refuse_socket() const {
  return refuse_above(used(), limit_ + limit_ / 8, "a new socket");
}

Refusal ConnectionBudget::refuse_connection() const {
  return refuse_above(used(), limit_, "a new connection");
}

Refusal ConnectionBudget::refuse_channel(std::size_t open) const {
  if (open == 0) return std::nullopt;
  const std::uint64_t limit = open < kFirstChannels ? limit_ : limit_ - limit_ / 4;
  return refuse_above(used(), limit, "another channel or link");
}

}  // namespace ringtail::broker
