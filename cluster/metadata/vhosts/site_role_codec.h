// A site's role to Protobuf and back, for the metadata and for the link between sites.
#pragma once

#include "cluster/metadata/vhosts/site_role.h"

namespace ringtail::cluster::metadata {

namespace wire {
class SiteRole;
class StandbyProgress;
}  // namespace wire

void encode(const SiteRole& from, wire::SiteRole& to);
void encode(const StandbyProgress& from, wire::StandbyProgress& to);
// An unknown state becomes the last known one, in which a virtual host does nothing.
SiteRole decode(const wire::SiteRole& from);
StandbyProgress decode(const wire::StandbyProgress& from);

}  // namespace ringtail::cluster::metadata
