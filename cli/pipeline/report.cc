// The verbs that show the summary of the last run.
#include "cli/pipeline/views/report.h"

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/base/stdout.h"
#include "cli/output/text_file.h"
#include "cli/pipeline/views/status.h"
#include "cli/pipeline/watcher.h"

namespace fanmill::pipeline {

int Status(const Request& request) {
  const absl::StatusOr<rows::Summary> summary = PresentSummary(request);
  if (!summary.ok()) return cli::Complain(summary.status());
  return cli::PrintOut(request.json ? StatusJson(*summary) : StatusText(*summary));
}

int Report(const Request& request) {
  const absl::StatusOr<rows::Summary> summary = PresentSummary(request);
  if (!summary.ok()) return cli::Complain(summary.status());
  if (!request.html.empty()) {
    absl::StatusOr<cli::TextFile> file = cli::TextFile::CreatePrivate(request.html);
    absl::Status written = file.ok() ? file->Append(ReportHtml(*summary)) : file.status();
    if (written.ok()) written = file->Flush();
    if (!written.ok()) return cli::Complain(written);
    if (!request.json) return cli::kExitOk;
  }
  return cli::PrintOut(request.json ? ReportJson(*summary) : ReportText(*summary));
}

}  // namespace fanmill::pipeline
