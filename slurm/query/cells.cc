#include "slurm/query/cells.h"

#include <ctime>

#include "absl/strings/str_cat.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/os/local_time.h"
#include "lib/terminal/stdout.h"

namespace fanmill::slurm {
namespace {

struct StateWords {
  const char* name;
  const char* short_name;
  const char* reason;
};

// The order is that of JobState.
constexpr StateWords kStateWords[] = {
    {"PENDING", "PD", "Resources"},     {"RUNNING", "R", "None"},
    {"COMPLETING", "CG", "None"},       {"COMPLETED", "CD", "None"},
    {"FAILED", "F", "NonZeroExitCode"}, {"CANCELLED", "CA", "None"},
    {"TIMEOUT", "TO", "TimeLimit"},     {"OUT_OF_MEMORY", "OOM", "OutOfMemory"},
    {"NODE_FAIL", "NF", "NodeDown"}};

const StateWords& WordsOf(JobState state) { return kStateWords[static_cast<size_t>(state)]; }

std::string DateText(Duration since_1970, const char* unknown = "Unknown") {
  const time_t seconds = since_1970 / Seconds(1);
  const std::string text = seconds > 0 ? LocalTimeText(seconds) : "";
  return text.empty() ? unknown : text;
}

}  // namespace

std::string Row::Id() const {
  return job->IsArray() ? absl::StrCat(job->id, "_", element->index) : RawId();
}
std::string Row::RawId() const { return absl::StrCat(element->raw_id); }
std::string Row::Name() const { return Printable(job->record.job().name(), 4 * kJobNameBytesMax); }
std::string Row::User() const { return Printable(job->record.owner(), kNameBytesMax); }
std::string Row::Cpus() const { return absl::StrCat(job->record.cpus()); }
std::string Row::State() const { return WordsOf(element->state).name; }
std::string Row::ShortState() const { return WordsOf(element->state).short_name; }

std::string Row::Reason() const {
  const pb::WaitKind wait =
      element->state == JobState::kPending ? job->record.wait_kind() : pb::WAIT_NONE;
  if (wait == pb::WAIT_HELD || wait == pb::WAIT_PAUSED) return "JobHeldUser";
  if (wait == pb::WAIT_EARLIER_BATCH) return "Dependency";
  if (wait == pb::WAIT_NO_WORKER) return "ReqNodeNotAvail";
  return WordsOf(element->state).reason;
}

std::string Row::Memory() const {
  const uint64_t mib = job->record.memory_bytes() >> 20;
  if (mib == 0) return "0";
  return mib % 1024 == 0 ? absl::StrCat(mib / 1024, "G") : absl::StrCat(mib, "M");
}

std::string Row::ExitCode() const { return absl::StrCat(element->exit_code, ":", element->signal); }

std::string Row::Host(const char* none) const {
  return element->host.empty() ? none : Printable(element->host, kNameBytesMax);
}

std::string Row::Limit(bool is_short) const {
  const int64_t minutes = job->record.job().limit_minutes();
  return minutes == 0 ? "UNLIMITED" : SpanText(Seconds(60 * minutes), is_short);
}

std::string Row::Submitted() const {
  return DateText(Micros(static_cast<int64_t>(job->record.submitted_unix_us())));
}

std::string Row::Start(const char* unknown) const { return DateText(element->start, unknown); }

std::string Row::End() const { return DateText(EndTime()); }

Duration Row::EndTime() const {
  if (element->HasEnded() && element->start > Duration{0}) return element->start + element->elapsed;
  return Micros(static_cast<int64_t>(job->record.ended_unix_us()));
}

std::vector<Row> RowsOf(const std::vector<Job>& jobs) {
  std::vector<Row> rows;
  for (const Job& job : jobs) {
    for (const Element& element : job.elements) rows.push_back({&job, &element});
  }
  return rows;
}

std::string SpanText(Duration span, bool is_short) {
  const int64_t seconds = span / Seconds(1);
  const auto two = [](int64_t number) { return absl::Dec(number, absl::kZeroPad2); };
  std::string text =
      absl::StrCat(two(seconds / 3600 % 24), ":", two(seconds / 60 % 60), ":", two(seconds % 60));
  if (seconds >= 86400) return absl::StrCat(seconds / 86400, "-", text);
  if (is_short && seconds < 3600) text.erase(0, 3);
  if (is_short && text.starts_with('0')) text.erase(0, 1);
  return text;
}

absl::Status PrintAnswer(const std::string& text) {
  const absl::Status printed = cli::WriteAndFlushStdout(text);
  return printed == cli::NobodyReads() ? absl::OkStatus() : printed;
}

}  // namespace fanmill::slurm
