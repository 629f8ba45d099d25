// What a relay changes in the messages of the control channel. It keeps every other field, also
// those of newer versions. R132
#ifndef FANMILL_RELAY_ENDPOINTS_H_
#define FANMILL_RELAY_ENDPOINTS_H_

#include <map>
#include <optional>
#include <string>

#include "lib/core/local.h"
#include "lib/core/peer.h"

namespace fanmill::relay {

// The endpoints at which the relay listens.
using OwnEndpoints = std::map<Channel, std::string>;

// Returns nullopt if the frame is not an envelope of this protocol version. Such a frame passes
// unchanged, so that its receiver can refuse it (R2).
std::optional<pb::Envelope> ParseEnvelope(const Frame& frame);
Frame FrameOf(const pb::Envelope& envelope);

// Returns the cluster state in a message of the controller, or null if it has none.
pb::ClusterState* StateIn(pb::Envelope& envelope);

// Replaces the cluster's endpoints in a message of the controller. An empty one stays empty.
void ReplaceEndpoints(const OwnEndpoints& own, pb::Envelope& envelope);

// Returns the reply to a Hello of a role that cannot work behind a relay, or nullopt.
std::optional<pb::Envelope> RefusalOf(pb::Role role, const std::string& relay);

}  // namespace fanmill::relay

#endif  // FANMILL_RELAY_ENDPOINTS_H_
