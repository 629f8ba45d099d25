// The check of the ways between hosts, over which they pass large files. R212
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/count_text.h"
#include "monitor/doctor/checks.h"

namespace fanmill::cli {
namespace {

constexpr size_t kPeerLinesMax = 8;

void AddPeerLines(const std::vector<std::string>& lines, const char* what, Findings& findings) {
  for (size_t i = 0; i < std::min(lines.size(), kPeerLinesMax); ++i)
    findings.Remark("peers", lines[i]);
  if (lines.size() > kPeerLinesMax)
    findings.Remark("peers", "there are more: " + CountText(lines.size() - kPeerLinesMax, what));
}

void CheckFilePorts(const Examined& examined, Findings& findings) {
  std::vector<std::string> lines;
  for (const Part& part : examined.parts) {
    if (part.health.has_value() && !part.health->file_port_error().empty())
      lines.push_back(part.name + " serves no files to others: " + part.health->file_port_error());
  }
  AddPeerLines(lines, "further worker", findings);
}

}  // namespace

void CheckPeers(const Examined& examined, Findings& findings) {
  CheckFilePorts(examined, findings);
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
  std::vector<std::string> lines;
  lines.reserve(failures.size());
  for (const auto& [failure, hosts] : failures) {
    lines.push_back(absl::StrCat(absl::StrJoin(hosts, ", "), " cannot reach ", failure.first, ": ",
                                 failure.second));
  }
  AddPeerLines(lines, "further port", findings);
  findings.Remark(
      "peers",
      "these hosts get large files from others or from the sink, which may take longer. "
      "To cure that, open some ports between them, and name those with --serve-ports");
}

}  // namespace fanmill::cli
