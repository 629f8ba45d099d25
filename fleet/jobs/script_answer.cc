#include "fleet/jobs/script_answer.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/core/printable.h"

namespace fanmill::fleet {
namespace {

constexpr size_t kJobIdBytesMax = 200;
constexpr size_t kAnswerTextBytesMax = 500;
constexpr size_t kScriptNoticesMax = 5;
constexpr const char* kPhaseWords[] = {"waiting", "running", "suspended",
                                       "ending",  "ended",   "failed"};

// Removes the text up to the first of the `ends` from the line, and returns it.
std::string TakeWord(std::string& line, const char* ends = " \t") {
  std::string word = line.substr(0, line.find_first_of(ends));
  line.erase(0, line.find_first_not_of(ends, word.size()));
  return word;
}

std::string Shown(const std::string& text) { return Printable(text, kAnswerTextBytesMax); }

// An unknown state counts as running, so that no second job takes the place of this one.
Job ReadJob(const std::string& id, std::string& line, std::set<std::string>& notices) {
  const std::string state = TakeWord(line);
  const std::string node = TakeWord(line);
  Job job{id, JobPhase::kRunning, node == "-" ? "" : Shown(node), Shown(line)};
  if (const auto* const word = std::ranges::find(kPhaseWords, state);
      word != std::end(kPhaseWords)) {
    job.phase = static_cast<JobPhase>(word - kPhaseWords);
  } else if (notices.size() < kScriptNoticesMax) {
    notices.insert(absl::StrCat("the unknown state '", Printable(state, kTypedBytesShown),
                                "' counts as running"));
  }
  return job;
}

}  // namespace

ScriptAnswer ScriptAnswer::Parse(const SchedulerKind& kind, const std::string& text) {
  ScriptAnswer answer;
  std::set<std::string> ids;
  std::map<std::string, Problem> problems;  // by id
  for (const absl::string_view whole : absl::StrSplit(text, '\n')) {
    std::string line(absl::StripAsciiWhitespace(whole));
    const std::string type = TakeWord(line);
    if (type == "untimed") answer.is_untimed = true;
    if (line.empty()) continue;
    if (type == "notice" && answer.notices.size() < kScriptNoticesMax)
      answer.notices.insert(Shown(line));
    if (type == "explain") answer.explain = Shown(line);
    if (type == "place")
      answer.place.insert(
          std::pair<std::string, std::string>(absl::StrSplit(line, absl::MaxSplits('=', 1))));
    const std::string name = TakeWord(line);
    if (type == "node" && line.empty()) answer.nodes.push_back(name);
    if (type == "shape" && IsJobId(name)) answer.shapes[name] = JobShape::InComment(line);
    if (type == "problem") {
      const std::string cause = Shown(TakeWord(line));
      const std::string what = Shown(TakeWord(line, "\t"));
      problems[name] = kind.ProblemOf(cause, what, Shown(line));
    }
    if (type != "job") continue;
    if (!IsJobId(name)) {
      answer.invalid_id = Printable(name, kTypedBytesShown);
      continue;
    }
    if (line.empty()) answer.submitted.push_back(name);
    if (ids.insert(name).second) answer.jobs.push_back(ReadJob(name, line, answer.notices));
  }
  for (Job& job : answer.jobs) {
    if (problems.contains(job.id)) job.problem = problems[job.id];
  }
  return answer;
}

bool IsJobId(const std::string& text) {
  const auto fits = [](char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '_' || c == '-';
  };
  return text.size() <= kJobIdBytesMax && absl::ascii_isalnum(text[0]) &&
         std::ranges::all_of(text, fits);
}

}  // namespace fanmill::fleet
