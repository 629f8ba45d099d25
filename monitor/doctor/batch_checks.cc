// The check of the batches: whether each one that has not ended can run.
#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/submit/ready_offers.h"
#include "fleet/jobs/demand.h"
#include "fleet/jobs/job.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/revisions.h"
#include "lib/core/size_text.h"
#include "monitor/doctor/fleet_checks.h"

namespace fanmill::cli {
namespace {

using client::BatchStatus;

// `fanmill allocate` has seen a new batch after these times: while another one waits, and always.
constexpr Duration kSeenWhileAwaited = Seconds(2);
constexpr Duration kSeenAlways = Seconds(10);
// Further batches with the same verdict get one line together.
constexpr uint64_t kSameWaitNamedMax = 5;
constexpr uint64_t kSameProblemNamedMax = 20;

struct BatchVerdict {
  enum Kind { kRuns, kWaits, kUnknown, kBlocked };
  Kind kind = kRuns;
  Problem says = {};          // only the text, unless it is blocked
  bool may_be_early = false;  // the next report of the jobs may change it
};

// The batches with one kind of verdict.
struct SameVerdicts {
  uint32_t first = 0;
  uint64_t named = 0;
  uint64_t unnamed = 0;
};

uint64_t CountReady(const FleetFacts& facts, const std::string& name_prefix = "") {
  return std::ranges::count_if(facts.status->members(), [&](const auto& each) {
    return client::IsReadyWorker(each) && each.name().starts_with(name_prefix);
  });
}

uint64_t WorkersNeeded(const BatchStatus& status) {
  const bool has_barrier = status.phase == pb::FORMING && status.progress.start_timeout_us() == 0;
  return has_barrier ? std::max(status.progress.min_workers(), 1u) : 1;
}

std::string WhyBatchWaits(const pb::BatchProgress& batch) {
  return absl::StrCat("batch ", batch.batch(), ": ", batch.waiting());
}

std::string FullLinkText(const pb::BatchProgress& batch) {  // R252
  const pb::FullLink& link = batch.full_link();
  const std::string hosts = Printable(absl::StrJoin(link.hosts(), ", "), kNameBytesMax);
  const std::string senders =
      std::cmp_greater(link.workers(), link.hosts_size())
          ? absl::StrCat(CountText(link.workers(), "worker"), " (such as on ", hosts, ")")
          : hosts;
  return absl::StrCat("the link from ", senders, " to the sink is full: it carries ",
                      BitRateText(link.bytes_per_s()), ", and ", SizeText(link.bytes()),
                      " of results of batch ", batch.batch(),
                      " wait for it. To end sooner, compress the outputs, or run the servers "
                      "closer to the workers");
}

std::string HowToAddWorkers(const FleetFacts& facts) {
  if (facts.jobs.has_value()) {
    return "run " + facts.jobs->kind.Up() + " again with a larger --max-workers";
  }
  if (!facts.view.has_value()) return "start workers with fanmill-worker";
  if (facts.view->hosts.empty()) return "start workers with fanmill up --workers N";
  return "start workers with fanmill add HOST";
}

Problem LackOfWorkers(const FleetFacts& facts, const BatchStatus& status) {
  const pb::BatchProgress& batch = status.progress;
  const std::string cancel = absl::StrCat(", or drop the batch: fanmill cancel ", batch.batch());
  if (!OldWorkersText(facts.status->members()).empty())
    return {"no_worker", WhyBatchWaits(batch), kUpgradeWorkersAdvice + cancel};
  if (batch.has_gang()) {
    return {"too_few_workers", WhyBatchWaits(batch),
            "start suitable workers on more hosts, as with fanmill add HOST" + cancel};
  }
  const uint64_t needed = WorkersNeeded(status);
  if (CountReady(facts) >= needed) {
    return {"no_worker", WhyBatchWaits(batch),
            absl::StrCat("start workers that offer '", batch.handler(), "' (--tool)", cancel)};
  }
  if (needed > 1) {
    return {"too_few_workers", WhyBatchWaits(batch),
            HowToAddWorkers(facts) + ", or submit the batch with a smaller --min-workers"};
  }
  return {"no_worker", WhyBatchWaits(batch),
          facts.jobs.has_value() ? absl::StrCat("see why no job runs with ",
                                                facts.jobs->kind.IsSlurm() ? "squeue and " : "",
                                                "fanmill logs allocate")
                                 : HowToAddWorkers(facts) + cancel};
}

Problem UnmetNeed(const pb::BatchProgress& batch, const std::string& why) {
  return {
      "unmet_need", absl::StrCat("batch ", batch.batch(), ": ", why),
      absl::StrCat("start a worker that suits the batch (--slots, --memory, --offer, --tag), or "
                   "submit it with other needs after fanmill cancel ",
                   batch.batch())};
}

// REQUIRES: the batch waits for workers, and the cluster uses jobs.
// `unmet`: why none of the ready workers suits the batch; may be empty.
BatchVerdict JudgeJobWait(const FleetFacts& facts, const BatchStatus& status,
                          const std::string& unmet) {
  const pb::BatchProgress& batch = status.progress;
  const uint64_t needed = WorkersNeeded(status);
  const uint64_t others = CountReady(facts) - CountReady(facts, facts.jobs->kind.WorkerOf(""));
  const std::string title = facts.jobs->kind.Title();
  const auto lack = [&] {
    return unmet.empty() ? LackOfWorkers(facts, status) : UnmetNeed(batch, unmet);
  };
  // The ready workers may have too little time left, or too little memory for a retry.
  const bool awaits_job = !unmet.empty() || (batch.startable() > 0 && facts.report.is_awaited);
  if ((!awaits_job && CountReady(facts) >= needed) || needed > others + facts.jobs->workers_max) {
    return {BatchVerdict::kBlocked, lack()};
  }
  const std::string name = absl::StrCat("batch ", batch.batch());
  if (!facts.report.problems.empty()) {
    return {BatchVerdict::kWaits,
            {"", name + " gets no worker until " + title + " runs a job", ""},
            client::AgeOf(batch) < kSeenWhileAwaited};
  }
  if (batch.tasks() == 0) return {BatchVerdict::kWaits, {"", name + " has no tasks yet", ""}};
  bool is_coming = false;
  for (const fleet::ReportedJob& job : facts.report.jobs) {
    is_coming = is_coming || job.state == "waiting" || job.state == "starting";
    // A job has no reason until the scheduler has looked at it.
    // Some schedulers give no reasons at all.
    const bool is_seen =
        !job.reason.empty() || (!facts.jobs->kind.IsSlurm() && client::AgeOf(batch) >= kSeenAlways);
    if (job.state != "waiting" || !is_seen) continue;
    if (!facts.report.is_awaited || client::AgeOf(batch) < kSeenWhileAwaited) continue;
    return {BatchVerdict::kWaits,
            {"",
             absl::StrCat(name, " waits for its turn in ", title, "'s queue",
                          job.reason.empty() ? "" : " (" + job.reason + ")"),
             ""}};
  }
  const auto is_in_queue = [](const fleet::ReportedJob& job) { return job.state != "failed"; };
  if (!is_coming && awaits_job &&
      std::cmp_greater_equal(std::ranges::count_if(facts.report.jobs, is_in_queue),
                             facts.jobs->workers_max)) {
    return {BatchVerdict::kWaits,
            {"", name + " gets a " + title + " job when another one ends (--max-workers)", ""}};
  }
  if (!is_coming) return {BatchVerdict::kBlocked, lack(), true};
  return {BatchVerdict::kUnknown,
          {"", name + " waits for a " + title + " job that is new or is starting", ""},
          true};
}

BatchVerdict JudgeBatch(const FleetFacts& facts, ReadyOffers& offers, const BatchStatus& status) {
  const pb::BatchProgress& batch = status.progress;
  const std::string name = absl::StrCat("batch ", batch.batch());
  if (status.ended() || status.phase == pb::DRAINING) return {};
  if (client::IsHeld(batch)) {
    return {BatchVerdict::kWaits,
            {"", absl::StrCat(name, " is held; to start it: fanmill start ", batch.batch()), ""}};
  }
  if (batch.paused()) {
    return {BatchVerdict::kWaits,
            {"", absl::StrCat(name, " is paused; to resume: fanmill resume ", batch.batch()), ""}};
  }
  if (facts.jobs.has_value() && facts.jobs->job_time > Duration{0} &&
      client::CostOf(batch) > facts.jobs->job_time - fleet::kJobOverhead &&
      client::AgeOf(batch) < kSeenAlways && facts.report.problems.empty()) {
    return {
        BatchVerdict::kUnknown, {"", name + " has tasks that may not fit into a job", ""}, true};
  }
  const pb::WaitKind kind = client::WaitKindOf(batch);
  // This also finds the need of a batch that is still queued.
  const std::string& unmet = offers.WhyNoneSuits(batch);
  if (!unmet.empty() && batch.outstanding() == 0 &&
      (!facts.jobs.has_value() ||
       fleet::WhyNoJobSuits(facts.jobs->kind, batch, facts.jobs->worker.Tags()).has_value())) {
    return {BatchVerdict::kBlocked, UnmetNeed(batch, unmet)};
  }
  if (!facts.jobs.has_value() && offers.LacksMemoryForRetry(batch)) {
    return {
        BatchVerdict::kBlocked,
        {"unmet_need",
         absl::StrCat(name, " has a task that was killed and now needs ",
                      SizeText(batch.memory_wanted_bytes()), " of memory, which no worker has"),
         absl::StrCat("start a worker with that much memory, or drop the batch: fanmill cancel ",
                      batch.batch())}};
  }
  if (client::LacksWorkers(kind)) {
    const bool starts_later = batch.start_timeout_us() != 0 && status.phase == pb::FORMING &&
                              kind == pb::WAIT_FEW_WORKERS;
    if (starts_later) {
      return {BatchVerdict::kWaits,
              {"", WhyBatchWaits(batch) + "; it starts after its --start-timeout", ""}};
    }
    if (facts.jobs.has_value()) return JudgeJobWait(facts, status, unmet);
    return {BatchVerdict::kBlocked, LackOfWorkers(facts, status)};
  }
  if (batch.no_host_left()) {
    return {BatchVerdict::kBlocked,
            {"hosts_set_aside",
             absl::StrCat(name, " has no host left: ", absl::StrJoin(batch.set_aside(), "; ")),
             "repair these hosts, or add one that can run the tasks"}};
  }
  if (kind == pb::WAIT_SUBMITTER_GONE) {
    return {BatchVerdict::kBlocked,
            {"submitter_gone", name + " waits for more tasks, and its submitter cannot be reached",
             absl::StrCat("if the submitter has exited: fanmill cancel ", batch.batch())}};
  }
  if (kind == pb::WAIT_LINK) return {BatchVerdict::kWaits, {"", FullLinkText(batch), ""}};
  if (!batch.waiting().empty()) return {BatchVerdict::kWaits, {"", WhyBatchWaits(batch), ""}};
  if (batch.set_aside().empty()) return {};
  return {BatchVerdict::kWaits,
          {"", absl::StrCat(name, ": ", absl::StrJoin(batch.set_aside(), "; ")), ""}};
}

}  // namespace

bool IsJobReportBehind(const FleetFacts& facts) {
  if (!facts.status.has_value() || !facts.jobs.has_value()) return false;
  ReadyOffers offers(*facts.status);
  return std::ranges::any_of(client::BatchesOf(*facts.status), [&](const BatchStatus& batch) {
    return JudgeBatch(facts, offers, batch).may_be_early;
  });
}

void CheckBatches(const FleetFacts& facts, Findings& findings) {
  if (!facts.status.has_value()) return;
  const bool has_other_problems = findings.HasProblem();
  bool is_any_open = false;
  ReadyOffers offers(*facts.status);
  std::map<std::tuple<BatchVerdict::Kind, std::string, pb::WaitKind>, SameVerdicts> groups;
  for (const BatchStatus& batch : client::BatchesOf(*facts.status)) {
    BatchVerdict verdict = JudgeBatch(facts, offers, batch);
    is_any_open = is_any_open || !batch.ended();
    if (verdict.kind == BatchVerdict::kRuns) continue;
    SameVerdicts& same =
        groups[{verdict.kind, verdict.says.cause, client::WaitKindOf(batch.progress)}];
    const bool is_problem = verdict.kind == BatchVerdict::kBlocked;
    if (same.named == (is_problem ? kSameProblemNamedMax : kSameWaitNamedMax)) {
      ++same.unnamed;
      continue;
    }
    if (same.named++ == 0) same.first = batch.progress.batch();
    if (has_other_problems && verdict.says.cause == "no_worker") {
      verdict.says.advice = "solve the problems above, or " + verdict.says.advice;
    }
    if (verdict.kind == BatchVerdict::kWaits) findings.Remark("batches", verdict.says.text);
    if (verdict.kind == BatchVerdict::kUnknown) findings.Postpone("batches", verdict.says.text);
    if (is_problem) findings.Add("batches", verdict.says);
  }
  for (const auto& [key, same] : groups) {
    if (same.unnamed == 0) continue;
    findings.Remark("batches", absl::StrCat(CountText(same.unnamed, "more batch"),
                                            same.unnamed == 1 ? " waits" : " wait", " like batch ",
                                            same.first, "; to see all: fanmill list --running"));
  }
  findings.Pass("batches", is_any_open ? "none lacks workers" : "none is running");
}

}  // namespace fanmill::cli
