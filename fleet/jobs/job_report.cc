#include "fleet/jobs/job_report.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/core/printable.h"

namespace fanmill::fleet {
namespace {

constexpr size_t kReportFieldBytesMax = 1000;

std::string ReportLine(std::vector<std::string> fields) {
  for (std::string& field : fields) field = Printable(field, kReportFieldBytesMax);
  return absl::StrJoin(fields, "\t") + "\n";
}

}  // namespace

std::string ReportedJob::Line() const {
  return absl::StrCat("job ", id, node.empty() ? "" : " on " + node, ": ", state,
                      reason.empty() ? "" : " (" + reason + ")");
}

void JobReport::Add(const Problem& problem, bool blocks) {
  summary.push_back(problem.text);
  summary.push_back("  fix: " + problem.advice);
  if (!blocks) return;
  is_awaited = true;
  problems.push_back(problem);
}

std::vector<std::string> JobReport::WaitingJobs() const {
  std::vector<std::string> ids;
  for (const ReportedJob& job : jobs) {
    if (job.state == "waiting") ids.push_back(job.id);
  }
  return ids;
}

std::string JobReport::Lines() const {
  std::string text;
  for (const std::string& line : summary) absl::StrAppend(&text, line, "\n");
  for (const ReportedJob& job : jobs) absl::StrAppend(&text, job.Line(), "\n");
  return text;
}

std::string JobReport::Text() const {
  std::string text;
  for (const std::string& line : summary) text += ReportLine({line});
  for (const ReportedJob& job : jobs) {
    text += ReportLine({"job", job.id, job.state, job.node, job.reason});
  }
  if (is_awaited) text += ReportLine({"awaited", "yes"});
  if (is_short) text += ReportLine({"short", "yes"});
  if (is_paused) text += ReportLine({"paused", "yes"});
  for (const Problem& problem : problems) {
    text += ReportLine({"problem", problem.cause, problem.text, problem.advice});
  }
  return text;
}

JobReport JobReport::Parse(const std::string& text) {
  JobReport report;
  const std::vector<std::string> lines = absl::StrSplit(text, '\n', absl::SkipEmpty());
  for (const std::string& line : lines) {
    const std::vector<std::string> fields = absl::StrSplit(line, '\t');
    if (fields.size() == 1) {
      report.summary.push_back(line);
    } else if (fields[0] == "job" && fields.size() >= 5) {
      report.jobs.push_back({fields[1], fields[2], fields[3], fields[4]});
    } else if (fields[0] == "awaited") {
      report.is_awaited = true;
    } else if (fields[0] == "short") {
      report.is_short = true;
    } else if (fields[0] == "paused") {
      report.is_paused = true;
    } else if (fields[0] == "problem" && fields.size() >= 4) {
      report.problems.push_back({fields[1], fields[2], fields[3]});
    }
  }
  return report;
}

}  // namespace fanmill::fleet
