// The names of what `migrate --follow` creates, on which the command and the nodes agree.
#pragma once

#include <string_view>

namespace ringtail::runtime {

// Of all temporary queues and exchanges.
inline constexpr std::string_view kMigrationPrefix = "ringtail-migrate.";
// From the broker that applications leave to the one that they move to.
inline constexpr std::string_view kBroadcastShovel = "migrate-broadcasts";
inline constexpr std::string_view kBroadcastQueue = "ringtail-migrate.broadcasts";
// In the other direction.
inline constexpr std::string_view kReplyShovel = "migrate-replies";
inline constexpr std::string_view kReplyQueue = "ringtail-migrate.replies";
// Followed by a caller's reply_to.
inline constexpr std::string_view kReplyProxyPrefix = "ringtail-migrate.reply-to.";

}  // namespace ringtail::runtime
