// The checks of the record of `fanmill up`: its processes, its jobs, and a host over ssh.
#include "monitor/doctor/fleet_checks.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "fleet/jobs/job.h"
#include "lib/command/shell_quote.h"
#include "lib/core/count_text.h"

namespace fanmill::cli {
namespace {

constexpr size_t kJobsShownMax = 10;

void WithdrawExplained(const Problem& problem, Findings& findings) {
  if (problem.cause == "files_lost") {
    for (const char* role : {"controller", "ventilator", "sink"}) findings.Withdraw("disks", role);
  }
  if (problem.name.empty() && problem.cause != "address_gone") return;
  const bool is_part = problem.cause == "part_ended";
  if (problem.name.empty() || (is_part && problem.name == "controller")) {
    findings.Withdraw("port");
    findings.Withdraw("controller");
  } else if (is_part && (problem.name == "ventilator" || problem.name == "sink")) {
    findings.Withdraw(problem.name);
  } else {
    findings.Withdraw("workers", problem.name);
  }
}

void ShowJobSummary(const fleet::JobReport& report, Findings& findings) {
  for (const std::string& line : report.summary) {
    const auto is_of = [&line](const Problem& problem) {
      return line == problem.text || line.ends_with(problem.advice);
    };
    if (std::ranges::none_of(report.problems, is_of)) findings.Remark(report.kind.Key(), line);
  }
}

void ShowJobLines(const fleet::JobReport& report, Findings& findings) {
  for (size_t i = 0; i < std::min(report.jobs.size(), kJobsShownMax); ++i) {
    findings.Remark(report.kind.Key(), report.jobs[i].Line());
  }
}

void CheckWayBack(const FleetFacts& facts, const fleet::Host& host, const fleet::HostLook& look,
                  Findings& findings) {
  using Way = fleet::HostLook::Way;
  if (look.way == Way::kUntested) return;
  if (look.way == Way::kOpen) {
    return findings.Pass("connect", absl::StrCat(host.name, " can connect to ", look.controller));
  }
  if (!facts.status.has_value()) return findings.Skip("connect", "needs the controller");
  const std::string name = ShellQuote(std::string_view(host.name));
  const absl::StatusOr<Address> address = ParseAddress(look.controller, 1);
  const bool has_relay =
      host.route.kind == fleet::Route::kTunnel || host.route.kind == fleet::Route::kGateway;
  const std::string tunnel = ", or use a tunnel: fanmill add --tunnel " + name;
  std::string fix = "start its tunnel or relay again: fanmill add " + name;
  if (!facts.door.empty() && look.controller == facts.door) {
    fix = "check the door's name on that host, allow its port in the firewall" + tunnel;
  } else if (!has_relay && address.ok()) {
    fix = fleet::FirewallAdvice(address->port) + tunnel;
  }
  findings.Add("connect", {"host_blocked",
                           absl::StrCat(host.name, " cannot connect to ", look.controller), fix});
}

}  // namespace

void CheckRecord(const FleetFacts& facts, const std::string& worker, Findings& findings) {
  if (!facts.view.has_value()) return;
  for (const Problem& problem : facts.view->problems) {
    if (problem.cause == "host_missing" && !worker.empty() && problem.name != worker) continue;
    if (problem.cause == "other_machine") {
      // The record's machine explains only a port that does not answer, and not a wrong key.
      if (findings.Has("key")) continue;
      findings.Withdraw("port");
    }
    WithdrawExplained(problem, findings);
    findings.Add("record", problem);
  }
  if (!facts.status.has_value()) return;
  const size_t hosts = worker.empty() ? facts.view->hosts.size() : 0;
  findings.Pass("record",
                absl::StrCat("the processes of fanmill up are running",
                             hosts == 0 ? "" : ", with workers on " + CountText(hosts, "host")));
}

void CheckJobs(const FleetFacts& facts, Findings& findings) {
  if (!facts.jobs.has_value() || !facts.status.has_value()) return;
  fleet::JobReport report = facts.report;
  for (const fleet::ReportedJob& job : report.jobs) {
    const bool is_silent = findings.Withdraw("workers", report.kind.WorkerOf(job.id));
    if (is_silent && job.state != "suspended") {
      findings.Add(
          "workers",
          {"worker_silent",
           absl::StrCat("the worker of job ", job.id, " does not answer the controller"),
           absl::StrCat("see whether ", report.kind.Title(), " has suspended or ended the job",
                        report.kind.IsSlurm() ? ": squeue -j " + job.id : "",
                        ". To see its log: fanmill logs ", report.kind.IsSlurm() ? "" : "--host ",
                        job.id)});
    }
    if (job.state != "suspended") continue;
    // A suspended job is a problem also while other workers run.
    if (auto problem = fleet::ObstacleOf(report.kind, {job.id, fleet::JobPhase::kSuspended}))
      report.problems.push_back(*std::move(problem));
  }
  // The other silent workers of jobs have ended with them.
  for (const pb::Member& member : facts.status->members()) {
    const bool is_of_job = member.name().starts_with(report.kind.WorkerOf(""));
    if (is_of_job && member.gone()) findings.Withdraw("workers", member.name());
  }
  const bool runs = std::ranges::count(report.jobs, "running", &fleet::ReportedJob::state) > 0;
  if (!runs || report.is_awaited || report.is_short) ShowJobSummary(report, findings);
  if (!runs || report.is_awaited) ShowJobLines(report, findings);
  for (const Problem& problem : report.problems) findings.Add(report.kind.Key(), problem);
  if (!report.summary.empty()) findings.Pass(report.kind.Key(), report.summary.front());
}

void CheckLogin(const FleetFacts& facts, const fleet::Host& host,
                const absl::StatusOr<fleet::HostLook>& look, Findings& findings) {
  const std::string add = "fanmill add " + ShellQuote(std::string_view(host.name));
  if (!look.ok()) {
    findings.Withdraw("workers", host.name);
    return findings.Add("ssh", {"host_unreachable", std::string(look.status().message()),
                                "when ssh reaches the host again, start its worker: " + add});
  }
  findings.Pass("ssh", host.name + " accepts the login");
  if (look->pid.empty()) {
    findings.Withdraw("workers", host.name);
    findings.Add("process", {"worker_ended", "no worker is running on " + host.name, add});
  } else {
    findings.Pass("process",
                  absl::StrCat("the worker runs as process ", look->pid, " on ", host.name));
  }
  CheckWayBack(facts, host, *look, findings);
  for (const std::string& line : look->log) findings.Remark("log", line);
}

}  // namespace fanmill::cli
