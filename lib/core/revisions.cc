#include "lib/core/revisions.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "lib/core/names.h"
#include "lib/core/printable.h"

namespace fanmill {
namespace {

constexpr size_t kVersionBytesShown = 48;
constexpr size_t kWorkerNameBytesShown = 40;

}  // namespace

std::string VersionText(std::string_view version, uint32_t revision) {
  if (version.empty()) return absl::StrCat("revision ", revision);
  return absl::StrCat("version ", Printable(version, kVersionBytesShown), " (revision ", revision,
                      ")");
}

std::string OldestServerText(const v1::CommandReply& status) {
  const v1::Member* oldest = nullptr;
  for (const v1::Member& member : status.members()) {
    if (member.role() == v1::WORKER) continue;
    if (oldest == nullptr || member.revision() < oldest->revision()) oldest = &member;
  }
  // A status does not list the controller.
  if (oldest == nullptr || (status.revision() != 0 && status.revision() < oldest->revision()))
    return "the controller has " + VersionText("", status.revision());
  return absl::StrCat("the ", std::string(RoleName(oldest->role())), " has ",
                      VersionText(oldest->version(), oldest->revision()));
}

std::string WorkerVersionText(const v1::Member& worker) {
  const std::string& name = worker.name().empty() ? worker.host() : worker.name();
  return absl::StrCat("worker ", worker.number(), " (", Printable(name, kWorkerNameBytesShown),
                      ") has ", VersionText(worker.version(), worker.revision()));
}

std::string OldWorkersText(const google::protobuf::RepeatedPtrField<v1::Member>& members) {
  const auto ventilator = std::ranges::find(members, v1::VENTILATOR, &v1::Member::role);
  if (ventilator == members.end()) return "";
  const auto is_old = [&ventilator](const v1::Member& member) {
    return member.role() == v1::WORKER && !member.gone() && !member.draining() &&
           member.revision() < ventilator->revision();
  };
  const auto count = static_cast<uint64_t>(std::ranges::count_if(members, is_old));
  if (count == 0) return "";
  return absl::StrCat(CountText(count, "worker"), count == 1 ? " gets" : " get",
                      " no new tasks: ", WorkerVersionText(*std::ranges::find_if(members, is_old)),
                      ", but the ventilator has ",
                      VersionText(ventilator->version(), ventilator->revision()),
                      ". To fix: ", kUpgradeWorkersAdvice);
}

}  // namespace fanmill
