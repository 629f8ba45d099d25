#include "monitor/doctor/findings.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/terminal/exit_code.h"

namespace fanmill::cli {
namespace {

constexpr size_t kLineBytesMax = 1000;

std::string Row(const char* result, const std::string& check, const std::string& text) {
  return absl::StrFormat("%-8s %-11s %s\n", result, check, Printable(text, kLineBytesMax));
}

}  // namespace

void Findings::Add(const std::string& check, Problem problem) {
  const auto is_same = [&](const Line& line) { return line.says.text == problem.text; };
  if (std::ranges::none_of(lines_, is_same)) {
    lines_.push_back({check, Result::kProblem, std::move(problem)});
  }
}

void Findings::Pass(const std::string& check, std::string text) {
  if (!Has(check)) Note(check, std::move(text));
}

void Findings::Skip(const std::string& check, std::string why) {
  if (!Has(check)) lines_.push_back({check, Result::kSkipped, {"", std::move(why), ""}});
}

void Findings::Omit(const std::string& check, std::string why) {
  lines_.push_back({check, Result::kOmitted, {"", std::move(why), ""}});
}

void Findings::Note(const std::string& check, std::string text) {
  lines_.push_back({check, Result::kFine, {"", std::move(text), ""}});
}

void Findings::Remark(const std::string& check, std::string text) {
  lines_.push_back({check, Result::kRemark, {"", std::move(text), ""}});
}

void Findings::Postpone(const std::string& check, std::string why) {
  lines_.push_back({check, Result::kSkipped, {"", std::move(why), ""}});
  is_postponed_ = true;
}

bool Findings::Withdraw(const std::string& check, const std::string& worker) {
  const size_t removed = std::erase_if(lines_, [&](const Line& line) {
    return line.result == Result::kProblem && line.check == check && line.says.name == worker;
  });
  return removed > 0;
}

bool Findings::Has(const std::string& check) const {
  return std::ranges::count(lines_, check, &Line::check) > 0;
}

size_t Findings::Count(Result result) const {
  return static_cast<size_t>(std::ranges::count(lines_, result, &Line::result));
}

const char* Findings::NameOf(Result result) {
  if (result == Result::kSkipped || result == Result::kOmitted) return "skipped";
  return result == Result::kProblem ? "problem" : "fine";
}

int Findings::ExitCode() const {
  if (HasProblem()) return kExitTaskFailed;
  return Count(Result::kSkipped) > 0 ? kExitUnable : kExitOk;
}

std::string Findings::ToText() const {
  std::map<std::string, size_t> by_cause;
  std::string text;
  for (const auto& [check, result, says] : lines_) {
    if (result != Result::kProblem) {
      text += Row(result == Result::kRemark ? "note" : NameOf(result), check, says.text);
    } else if (++by_cause[says.cause] <= kSameCauseShownMax) {
      text += Row("PROBLEM", check, absl::StrCat(says.text, ". To fix: ", says.advice));
    }
  }
  const size_t problems = Count(Result::kProblem);
  if (problems == 0 && is_postponed_) {
    return text + "It is not known yet whether all batches can run; try again in a minute.\n";
  }
  if (problems == 0) {
    return text + (Count(Result::kSkipped) == 0 ? "No problem found.\n"
                                                : "No problem found, but not all checks ran.\n");
  }
  const bool is_cut = std::ranges::any_of(
      by_cause, [](const auto& each) { return each.second > kSameCauseShownMax; });
  return absl::StrCat(text, CountText(problems, "problem"), " found",
                      is_cut ? "; --json lists all of them.\n" : ".\n");
}

nlohmann::ordered_json Findings::ToJson() const {
  nlohmann::ordered_json checks = nlohmann::ordered_json::array();
  for (const auto& [check, result, says] : lines_) {
    checks.push_back({{"check", check},
                      {"result", NameOf(result)},
                      {"cause", says.cause},
                      {"text", says.text},
                      {"fix", says.advice}});
  }
  return {
      {"schema", "fanmill.doctor/1"}, {"problems", Count(Result::kProblem)}, {"checks", checks}};
}

}  // namespace fanmill::cli
