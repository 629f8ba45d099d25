#include "lib/report/findings.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/report/loss.h"

namespace fanmill {
namespace {

constexpr size_t kFindingsMax = 3;
constexpr double kUndeclaredLateFrom = 1.2;  // Without declared costs, the ratio is an estimate.
constexpr double kMentionedShareMin = 0.25;  // of a finding

// A smaller loss is noise, or belongs to any healthy batch.
bool IsNotable(const Finding& finding, double waited_s) {
  const bool is_common =
      finding.cause == "tail" || finding.cause == "overhead" || finding.cause == "unexplained";
  return finding.lost_s >=
         (is_common ? std::max(0.5, 0.15 * waited_s) : std::max(0.25, 0.05 * waited_s));
}

// The losses have one cause, and the largest comes first.
Finding Merge(const std::vector<Loss>& losses, bool has_ended) {
  const Loss& first = losses.front();
  Finding finding{first.cause, first.where, 0, "", first.link};
  for (const Loss& loss : losses) finding.lost_s += loss.s;
  std::string facts = first.fact;
  for (size_t i = 1; i < losses.size() && losses[i].s >= kMentionedShareMin * finding.lost_s; ++i)
    absl::StrAppend(&facts, ". ", losses[i].fact);
  finding.text =
      absl::StrCat(facts, facts == first.fact ? ", which" : ". Together, that",
                   has_ended ? " cost about " : " has cost about ", RoughTime(finding.lost_s),
                   has_ended ? ". " : " so far. ", first.cure, ".");
  finding.lost_s = std::round(finding.lost_s * 1000) / 1000;
  return finding;
}

// An option stays on one line with its value.
std::vector<std::string> UnbrokenWords(const std::string& text) {
  std::vector<std::string> words;
  bool is_after_option = false;
  for (const std::string& word : std::vector<std::string>(absl::StrSplit(text, ' '))) {
    const std::string unit = word.substr(0, word.find_first_of(".,"));
    if (!words.empty() && (is_after_option || unit == "s" || unit == "ms" || unit == "%")) {
      words.back() += " " + word;
    } else {
      words.push_back(word);
    }
    is_after_option = word.starts_with("--") && unit == word;
  }
  return words;
}

}  // namespace

std::vector<Finding> FindCauses(const TimeFacts& facts) {
  if (!(facts.slots > 0 && facts.elapsed_s > 0)) return {};
  const SlowTasks slow = ExplainSlowTasks(facts);
  const double waited_s = facts.elapsed_s + InSeconds(facts.submitter.delivery_us());
  const bool has_slow_tasks = facts.cost_ratio.has_value()
                                  ? *facts.cost_ratio > kLateFrom
                                  : slow.share > 1 - 1 / kUndeclaredLateFrom;
  if (!has_slow_tasks && waited_s <= kLateFrom * facts.best_s) return {};

  std::vector<Loss> losses = ExplainIdleSlots(facts, slow);
  losses.insert(losses.end(), slow.losses.begin(), slow.losses.end());
  std::erase_if(losses, [](const Loss& loss) { return !(loss.s > 0 && std::isfinite(loss.s)); });
  std::ranges::stable_sort(losses, std::greater(), &Loss::s);
  std::map<std::string, std::vector<Loss>> by_cause;
  for (const Loss& loss : losses) by_cause[loss.cause].push_back(loss);
  std::vector<Finding> findings;
  for (const auto& [cause, same] : by_cause) {
    const Finding finding = Merge(same, facts.has_ended);
    if (IsNotable(finding, waited_s)) findings.push_back(finding);
  }
  std::ranges::stable_sort(findings, std::greater(), &Finding::lost_s);
  findings.resize(std::min(findings.size(), kFindingsMax));
  return findings;
}

std::optional<LinkWait> DecidingLink(const std::vector<Finding>& findings, double elapsed_s) {
  for (const Finding& finding : findings) {
    if (finding.link.has_value() && elapsed_s >= 1 && finding.lost_s >= elapsed_s / 4 &&
        InSeconds(finding.link->us) >= elapsed_s / 2)
      return finding.link;
  }
  return std::nullopt;
}

std::string FindingsText(const std::vector<Finding>& findings, size_t columns) {
  if (findings.empty()) return "";
  std::string text = "\nCauses of the delay:\n";
  for (size_t i = 0; i < findings.size(); ++i) {
    std::string line = absl::StrCat(i + 1, ".");
    for (const std::string& word : UnbrokenWords(findings[i].text)) {
      if (line.size() + 1 + word.size() > columns)
        absl::StrAppend(&text, std::exchange(line, "  "), "\n");
      absl::StrAppend(&line, " ", word);
    }
    absl::StrAppend(&text, line, "\n");
  }
  return text;
}

}  // namespace fanmill
