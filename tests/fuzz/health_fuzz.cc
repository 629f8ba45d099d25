// The controller's reply to a doctor, with the members' reports in it: whatever it contains, the
// checks end, and each line of their text is printable.
#include <algorithm>

#include "absl/strings/str_split.h"
#include "lib/core/check.h"
#include "lib/core/printable.h"
#include "monitor/doctor/checks.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  pb::Health health;
  health.set_version("1");
  health.set_unix_us(5'000'000);
  health.set_deaf(true);
  health.mutable_files()->set_max(10);
  health.mutable_processes()->set_used(9);
  health.mutable_disk()->set_folder("/state");
  health.add_dropped()->set_reason("why");
  health.add_links()->set_channel("lease");
  health.mutable_links(0)->set_endpoint("tcp://127.0.0.1:21004");
  pb::CommandReply status;
  status.set_health(health.SerializeAsString());
  for (const pb::Role role : {pb::VENTILATOR, pb::SINK, pb::WORKER, pb::WORKER}) {
    pb::Member& member = *status.add_members();
    member.set_role(role);
    member.set_name("name");
    member.set_health(status.health());
    member.set_health_age_us(1);
  }
  return {status.SerializeAsString()};
}

bool Holds(std::string_view input) {
  doctor::Evidence evidence;
  if (!evidence.status.ParseFromArray(input.data(), static_cast<int>(input.size()))) return false;
  evidence.probes[0].set_sink_us(1);
  const auto knock = [](const Address&) { return Knock{Knock::Answer::kMute}; };
  const cli::Examined examined{
      evidence, cli::PartsOf(evidence), {"10.0.0.1", 21000, ""}, "", Seconds(5), "1", {}, knock};
  cli::Findings findings;
  cli::CheckRing(examined, findings);
  cli::CheckWorkers(examined, findings);
  cli::CheckHosts(examined, findings);
  const std::vector<std::string> lines = absl::StrSplit(findings.ToText(), '\n');
  const auto is_control = [](char byte) { return byte >= 0 && byte < ' '; };
  for (const std::string& line : lines) {
    FANMILL_CHECK(IsUtf8(line) && std::ranges::none_of(line, is_control));
  }
  return true;
}

}  // namespace fanmill::fuzz
