#include "lib/core/access.h"

#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/routes.h"
#include "lib/core/wire.h"

namespace fanmill {
namespace {

std::optional<Wire> RefusalOn(Channel channel, pb::Refused refused) {
  const pb::Role server = RefuserOn(channel);
  if (server == pb::ROLE_UNKNOWN) return std::nullopt;
  auto envelope = std::make_shared<pb::Envelope>(NewEnvelope({server}));
  refused.set_protocol(kProtocolVersion);
  *envelope->mutable_refused() = std::move(refused);
  return Wire{std::move(envelope), {}};
}

const char* LimitOfTicket(KeyRole role, const pb::Envelope& request) {
  if (role == KeyRole::kWorker)
    return "is only for workers; commands need a ticket from fanmill invite without --worker";
  if (request.role() != pb::CLIENT)
    return "is only for commands; a worker needs a ticket from fanmill invite --worker";
  return "cannot stop workers or the cluster; ask the cluster's administrator";
}

}  // namespace

std::string SenderOf(const Wire& wire) {
  return wire.bearer != nullptr ? wire.bearer->name
                                : Printable(wire.envelope->sender(), kOwnerBytesMax);
}

bool IsPerson(const Wire& wire) {
  return wire.bearer != nullptr && wire.bearer->role == KeyRole::kPerson;
}

std::string WhyNotOwner(const Wire& wire, uint32_t batch, std::string_view owner) {
  if (!IsPerson(wire) || wire.bearer->name == owner) return "";
  const std::string name = owner.empty() ? "an unknown owner" : Printable(owner, kNameBytesMax);
  return absl::StrCat("batch ", batch, " belongs to ", name, ", so the ticket of ",
                      wire.bearer->name, " cannot change it; ask ",
                      owner.empty() ? "" : name + " or ", "the cluster's administrator");
}

std::string NotSharedText(std::string_view person, uint32_t batch, std::string_view owner) {
  const std::string name = owner.empty() ? "an unknown owner" : Printable(owner, kNameBytesMax);
  return absl::StrCat("batch ", batch, " belongs to ", name,
                      " and is not shared, so the ticket of ", std::string(person),
                      " cannot read it; ask ", owner.empty() ? "the cluster's administrator" : name,
                      " to run: fanmill share ", batch);
}

std::string RevokedText(const Bearer& bearer) {
  return absl::StrCat("the cluster has revoked the ticket of ", bearer.name,
                      ", or does not know it; ask its administrator for a new one");
}

std::optional<Wire> RevokedReply(Channel channel, const Bearer& bearer) {
  pb::Refused refused;
  refused.set_reason(RevokedText(bearer));
  refused.set_is_revoked(true);
  return RefusalOn(channel, std::move(refused));
}

std::optional<Wire> ForbiddenReply(Channel channel, const Bearer& bearer,
                                   const pb::Envelope& request) {
  pb::Refused refused;
  refused.set_reason(
      absl::StrCat("the ticket of ", bearer.name, " ", LimitOfTicket(bearer.role, request)));
  refused.set_request(request.command().request());
  return RefusalOn(channel, std::move(refused));
}

}  // namespace fanmill
