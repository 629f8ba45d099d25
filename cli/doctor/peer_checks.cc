// The check of the ways between hosts, over which they pass large files. R212
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/doctor/checks.h"
#include "lib/core/count_text.h"

namespace fanmill::cli {
namespace {

constexpr size_t kUnreachedHostsShownMax = 8;

}  // namespace

void CheckPeers(const Examined& examined, Findings& findings) {
  std::map<std::string, const Part*> by_port;
  for (const Part& part : examined.parts) by_port[part.member.file_port()] = &part;
  // For each port and error, the hosts that have tried it in vain.
  std::map<std::pair<std::string, std::string>, std::set<std::string>> failures;
  uint64_t trials = 0;
  for (const Part& part : examined.parts) {
    if (!part.health.has_value()) continue;
    for (const pb::PeerTrial& trial : part.health->peers()) {
      const auto peer = by_port.find(trial.endpoint());
      if (peer != by_port.end() && peer->second->IsSilent()) continue;  // Another check names it.
      ++trials;
      const std::string host = peer == by_port.end() ? "the host" : peer->second->host;
      if (!trial.error().empty())
        failures[{host + " at " + trial.endpoint(), trial.error()}].insert(part.host);
    }
  }
  if (trials == 0) return;
  if (failures.empty())
    return findings.Pass("peers", "the hosts reached each other in " + CountText(trials, "trial"));
  size_t shown = 0;
  for (const auto& [failure, hosts] : failures) {
    if (++shown > kUnreachedHostsShownMax) break;
    findings.Remark("peers", absl::StrCat(absl::StrJoin(hosts, ", "), " cannot reach ",
                                          failure.first, ": ", failure.second));
  }
  if (failures.size() > kUnreachedHostsShownMax) {
    findings.Remark(
        "peers",
        "there are more: " + CountText(failures.size() - kUnreachedHostsShownMax, "further port"));
  }
  findings.Remark(
      "peers",
      "these hosts get large files from others or from the sink, which may take longer. "
      "To cure that, open some ports between them, and name those with --serve-ports");
}

}  // namespace fanmill::cli
