// What an operator can do with the role of a virtual host. Each function returns the command to
// propose, or kInvalid with the reason. `random` is a fresh random number. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/runtime/status.h"
#include "cluster/metadata/commands.h"
#include "cluster/metadata/view.h"

namespace ringtail::broker::standby {

using Operation = runtime::Result<cluster::metadata::SetSiteRole>;

// SiteRole::uri has one URI for each node of the other site that may be tried, between spaces.
std::vector<std::string_view> split_site_uris(std::string_view text);

// Makes a missing or empty vhost the standby of the one with the same name at `uri`. For a vhost
// that already connects to the other site, it only replaces the URI.
Operation start_standby(const cluster::metadata::View& view, const std::string& vhost,
                        const std::string& uri, std::uint64_t random);
// On the standby: asks for a planned switch. It has happened when the state is kPrimary, and was
// abandoned when SiteRole::switch_id is 0 again, with a SiteRole::switch_error.
Operation request_switch(const cluster::metadata::View& view, const std::string& vhost,
                         std::uint64_t random);
// Makes this site the primary without the other one. The state becomes kPrimary shortly after.
Operation force_promotion(const cluster::metadata::View& view, const std::string& vhost,
                          std::uint64_t random);
// Lets a standby that has stopped, or a superseded site, follow again. `replace` allows deleting
// the queues that differ from the primary's; a superseded site needs it, and deletes them all.
// Without it, a standby also withdraws its request for a planned switch.
Operation resume_standby(const cluster::metadata::View& view, const std::string& vhost,
                         bool replace);
// On the primary: ends the pairing. The standby keeps its data. A standby that has never reached
// the other site becomes an ordinary vhost.
Operation stop_standby(const cluster::metadata::View& view, const std::string& vhost);

}  // namespace ringtail::broker::standby
