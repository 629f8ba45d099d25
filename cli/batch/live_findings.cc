#include "cli/batch/live_findings.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "lib/client/await.h"
#include "lib/client/details_reader.h"
#include "lib/os/clock.h"
#include "lib/report/time_facts.h"

namespace fanmill::cli {
namespace {

constexpr size_t kExaminedBatchesMax = 3;
constexpr uint64_t kExaminedFromUs = 5'000'000;
constexpr uint64_t kSinkSilentFromUs = 1'500'000;  // Three heartbeats are missing.
constexpr Duration kExaminationTime = Millis(200);

bool IsAnsweringSink(const pb::Member& member) {
  return member.role() == pb::SINK && !member.gone() && member.silent_us() < kSinkSilentFromUs;
}

}  // namespace

std::vector<uint32_t> BatchesToExamine(client::Cluster& cluster, const pb::CommandReply& status) {
  std::set<uint32_t> running;
  for (const pb::BatchState& state : status.states()) {
    if (state.phase() == pb::RUNNING && state.start_age_us() >= kExaminedFromUs)
      running.insert(state.batch());
  }
  std::vector<uint32_t> chosen;
  for (const bool is_own : {true, false}) {
    for (const pb::BatchProgress& batch : status.batches()) {
      if (chosen.size() == kExaminedBatchesMax) return chosen;
      if (running.contains(batch.batch()) && IsOwnBatch(cluster, batch) == is_own)
        chosen.push_back(batch.batch());
    }
  }
  return chosen;
}

void AddFindings(client::Cluster& cluster, const client::Members& members,
                 const std::vector<uint32_t>& batches, Outlooks& outlooks) {
  const client::BriefPatience patience(cluster);
  pb::Command command;
  command.set_skips_sink(outlooks.silent.contains(pb::SINK) ||
                         std::ranges::none_of(members, IsAnsweringSink));
  const Instant began = Now();
  for (const uint32_t batch : batches) {
    if (const auto report = cluster.ReportOf(batch, command); report.ok()) {
      // The controller replies so late if it has waited for the sink in vain.
      const bool lacks_sink = command.skips_sink() || Now() - began >= kOutlookPatience;
      outlooks.findings[batch] =
          FindCauses(lacks_sink ? FactsOf(*report) : client::ReadFacts(cluster, *report));
    }
    if (Now() - began >= kExaminationTime) return;
  }
}

std::string FindingLines(const Outlooks& outlooks) {
  std::string lines;
  for (const auto& [batch, findings] : outlooks.findings) {
    for (const Finding& each : findings)
      absl::StrAppend(&lines, "        delay of batch ", batch, ": ", each.text, "\n");
  }
  return lines;
}

}  // namespace fanmill::cli
