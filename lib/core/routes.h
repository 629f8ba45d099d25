// Routes: what each body is called, on which channel it travels, and who may send it. The table of
// PROTOCOL.md, section 1. R1
#ifndef FANMILL_LIB_CORE_ROUTES_H_
#define FANMILL_LIB_CORE_ROUTES_H_

#include <string_view>

#include "lib/core/bearer.h"
#include "lib/core/peer.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

// Of the message inside an envelope, as in fanmill.proto: "Hello". Empty: there is none.
std::string_view BodyName(v1::Envelope::BodyCase body);
// Why an envelope with this body and of this sender does not belong on the channel, or null when it
// does.
const char* WhyAstray(Channel channel, const v1::Envelope& envelope);

// Returns the server that may send Refused on the channel, or ROLE_UNKNOWN.
v1::Role RefuserOn(Channel channel);

// Returns true if a ticket of that role may send the message to a server. The server still checks
// the owner of the batch. R226
bool MaySend(KeyRole role, const v1::Envelope& envelope);

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_ROUTES_H_
