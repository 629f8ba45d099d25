#include "monitor/doctor/parts.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "lib/core/names.h"

namespace fanmill::cli {
namespace {

std::optional<pb::Health> ParseHealth(const std::string& bytes) {
  pb::Health health;
  if (bytes.empty() || !health.ParseFromString(bytes)) return std::nullopt;
  return health;
}

}  // namespace

std::string Part::Link(Channel channel) const {
  if (!health.has_value()) return "";
  for (const pb::Link& link : health->links()) {
    if (link.channel() == ChannelName(channel)) return link.endpoint();
  }
  return "";
}

std::string SilenceFix(const pb::Member& member, const std::string& restart) {
  return absl::StrCat(
      member.via().empty() ? "" : "check the relay " + member.via() + ". Then ",
      "look for process ", member.pid(), " on ", member.host(), " with ps. If it has exited, ",
      restart, ". If it is suspended, resume it with kill -CONT. If it runs, check its network");
}

std::vector<Part> PartsOf(const doctor::Evidence& evidence) {
  Part controller{
      {}, "the controller", "the controller's host", ParseHealth(evidence.status.health())};
  controller.member.set_role(pb::CONTROLLER);
  if (controller.health.has_value()) {
    controller.member.set_version(controller.health->version());
    controller.host = controller.health->host();
  }
  std::vector<Part> parts = {controller};
  for (const pb::Member& member : evidence.status.members()) {
    const bool is_worker = member.role() == pb::WORKER;
    if (member.left()) continue;
    const std::string name =
        is_worker ? absl::StrCat("worker ", member.number(), " (", member.name(), ")")
                  : "the " + std::string(RoleName(member.role()));
    parts.push_back({member, name, member.host(), ParseHealth(member.health())});
  }
  std::ranges::stable_sort(parts, {}, [](const Part& part) { return part.member.number(); });
  return parts;
}

}  // namespace fanmill::cli
