// fanmill report: shows where the time of a batch went.

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "batch/output/text_file.h"
#include "fleet/jobs/jobs_view.h"
#include "lib/client/await.h"
#include "lib/client/outage.h"
#include "lib/flags/checks.h"
#include "lib/report/timing_report.h"
#include "lib/terminal/command.h"
#include "lib/terminal/stdout.h"
#include "monitor/page/html_report.h"

namespace fanmill::cli {
namespace {

int WritePage(client::Cluster& cluster, uint32_t batch, const std::string& path) {
  const absl::StatusOr<std::string> page = HtmlReport(cluster, batch);
  if (!page.ok()) return Complain(page.status());
  absl::StatusOr<TextFile> file = TextFile::CreatePrivate(path);
  absl::Status written = file.ok() ? file->Append(*page) : file.status();
  if (written.ok()) written = file->Flush();
  return written.ok() ? kExitOk : Complain(written);
}

const char* WhyIncomplete(const pb::BatchReport& report) {
  if (report.phase() == pb::RUNNING && report.summary().closed())
    return " has ended, but the controller has not recorded that yet; see fanmill doctor";
  if (!IsEnd(report.phase())) return " has not ended yet; this is the report so far";
  return report.final() ? ": timing data from some workers is missing"
                        : ": timing data from some workers has not arrived yet";
}

int Report(const ClusterOptions& options, const std::string& name, bool json,
           const std::string& html) {
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  const absl::StatusOr<NamedBatch> named = FindBatch(**cluster, name);
  if (!named.ok()) return Complain(named.status());
  const uint32_t batch = named->batch;
  absl::StatusOr<pb::BatchReport> report = client::AwaitReport(**cluster, batch);
  if (!report.ok()) return Complain(report.status());
  if (!report->complete()) {
    const bool ended = IsEnd(report->phase());
    Say(absl::StrCat("batch ", batch, WhyIncomplete(*report)));
    // Such as the sink, which knows the figures.
    const absl::StatusOr<client::BatchStatus> status = (*cluster)->StatusOf(batch);
    const bool waits = status.ok() && !ended;
    if (waits) SayWaiting(batch, WaitingInFleet(options.controller, status->progress));
  }
  if (!html.empty()) return WritePage(**cluster, batch, html);
  // The report is of use without the advice, so a silent sink or ventilator delays it only briefly.
  (*cluster)->SetPatience(client::kRetryPatience);
  const TimingReport timing = AdvisedReport(**cluster, *report);
  return PrintOut(json ? ToJson(timing) : ToText(timing));
}

}  // namespace

void AddReport(CommandSpec& app, CommandLine& line) {
  struct Options {
    std::string batch;
    bool json = false;
    std::string html;
  };
  auto options = std::make_shared<Options>();
  CommandSpec* report = app.AddSubcommand(
      "report",
      "Show where the time of a batch went.\n\n"
      "Run time and the causes of lost time add up to the time for which the slots were available. "
      "For a batch that is still running, the report covers the time so far.");
  AddBatchName(*report, options->batch)->Required();
  report->footer =
      "  fanmill report last\n"
      "  fanmill report 3 --html report.html\n"
      "  fanmill report 3 --json | jq .efficiency";
  report->option_group = kOutputOptions;
  Option* json = report->AddFlag("--json", options->json, "print the report as JSON");
  report
      ->AddOption("--html", options->html,
                  "write the report to FILE as a web page. Only you can read the file, because it "
                  "contains commands, values and error messages")
      ->Check(NamesFile)
      ->ValueName("FILE")
      ->Excludes(json);
  report->run = [&line, options] {
    return Report(line.cluster, options->batch, options->json, options->html);
  };
}

}  // namespace fanmill::cli
