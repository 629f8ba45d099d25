// Identifies the sender of a request, and words its refusals. routes.h has the table of the
// messages that each ticket may send. R226, R227, R229
#ifndef FANMILL_LIB_CORE_ACCESS_H_
#define FANMILL_LIB_CORE_ACCESS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "lib/core/message.h"

namespace fanmill {

// Returns the name of the sender's ticket, or else the name that it claims, which is empty for an
// older client. The result is printable.
std::string SenderOf(const Wire& wire);
bool IsPerson(const Wire& wire);
// Returns the refusal if the ticket of another person asks to change the batch, and otherwise "".
std::string WhyNotOwner(const Wire& wire, uint32_t batch, std::string_view owner);
// Returns the refusal of a person that asks to read the private batch of another owner. R296
std::string NotSharedText(std::string_view person, uint32_t batch, std::string_view owner);

std::string RevokedText(const Bearer& bearer);
// These return the server's reply, or nullopt on a channel that carries no refusals.
std::optional<Wire> RevokedReply(Channel channel, const Bearer& bearer);
std::optional<Wire> ForbiddenReply(Channel channel, const Bearer& bearer,
                                   const pb::Envelope& request);

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_ACCESS_H_
