#include "cli/batch/own_link.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "cli/base/command.h"
#include "lib/client/await.h"
#include "lib/client/connection.h"
#include "lib/net/address.h"
#include "lib/os/process.h"
#include "lib/report/timing_report.h"
#include "lib/transfer/link_meter.h"

namespace fanmill::cli {
namespace {

constexpr Duration kNotedLinkWaitMin = Seconds(3);

std::string HostOfSink(client::Cluster& cluster) {
  const pb::CommandReply status = cluster.BriefStatus().value_or(pb::CommandReply());
  for (const pb::Member& member : status.members()) {
    if (member.role() == pb::SINK) return member.host();
  }
  return "";
}

}  // namespace

// A tunnel has a local address too, and two machines may have one name.
bool IsBesideSink(client::Cluster& cluster) {
  const absl::StatusOr<Address> sink =
      ParseEndpoint(cluster.connection().FindSink(false).value_or(""));
  return sink.ok() && (IsLocal(*sink) || OwnHostTowards(*sink).value_or("") == sink->host) &&
         HostOfSink(cluster) == HostName();
}

void NoteSlowLink(client::Cluster& cluster, uint32_t batch, Duration elapsed) {
  const auto [waited, bytes] = LinkMeter::OfProcess().Read();
  if (waited < std::max(kNotedLinkWaitMin, elapsed / 2) || IsBesideSink(cluster)) return;
  const absl::StatusOr<pb::BatchReport> report = client::AwaitReport(cluster, batch, true);
  if (!report.ok()) return;
  const TimingReport timing = MakeTimingReport(*report);
  std::vector<LinkWait> waits = WaitsOfWorkers(timing);
  waits.push_back({LinkWait::Kind::kSubmitter, "", static_cast<uint64_t>(waited.count()), bytes});
  const std::optional<LinkWait> link =
      DecidingLink(waits, elapsed.count(), timing.lower_bound_us.value_or(0));
  if (!link.has_value() || link->kind != LinkWait::Kind::kSubmitter) return;
  std::string text = LinkText(*link, false);
  std::ranges::replace(text, '\n', ' ');
  Say(text);
}

}  // namespace fanmill::cli
