#include "pipeline/views/report.h"

#include <cmath>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/time/civil_time.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"
#include "lib/report/timing_report.h"
#include "monitor/page/frame.h"
#include "monitor/page/words.h"
#include "pipeline/views/cause.h"
#include "pipeline/views/embedded.h"
#include "pipeline/views/phrases.h"
#include "pipeline/views/requests.h"
#include "pipeline/views/run_facts.h"
#include "pipeline/views/size_charts.h"

namespace fanmill::pipeline {
namespace {

using namespace views;  // NOLINT(google-build-using-namespace)
using page::Fill;
using page::Html;
using page::UserText;

constexpr int kLinksInText = 8;
constexpr int kLinksOnPage = 30;
constexpr int kStagesPerAxis = 32;
constexpr int kAxisSteps = 1000;

// Consecutive links of the chain, with their times in seconds.
struct Stretch {
  std::string name;
  double waited = 0;
  double ran = 0;
  double overhead = 0;
};

Stretch StretchOf(const Summary& summary, int begin, int end) {
  Stretch stretch{end - begin == 1 ? Printable(summary.chain(begin).id(), kNameBytesShown)
                                   : absl::StrCat("(", end - begin, " tasks)")};
  for (int i = begin; i < end; ++i) {
    stretch.waited += ToSeconds(summary.chain(i).waited_us());
    stretch.ran += ToSeconds(summary.chain(i).run_us());
    stretch.overhead += ToSeconds(summary.chain(i).overhead_us());
  }
  return stretch;
}

double LinkSeconds(const Link& link) {
  return ToSeconds(link.waited_us()) + ToSeconds(link.run_us()) + ToSeconds(link.overhead_us());
}

// Keeps `most` links: the first, the last and the longest. Merges the links between them.
std::vector<Stretch> ShortenChain(const Summary& summary, int most) {
  const int count = summary.chain_size();
  const auto score = [&](int i) {
    return std::pair(i == 0 || i == count - 1, LinkSeconds(summary.chain(i)));
  };
  std::vector<Stretch> stretches;
  int next = 0;
  for (const int i : BestIndices(count, most, score)) {
    if (next < i) stretches.push_back(StretchOf(summary, next, i));
    next = i + 1;
    stretches.push_back(StretchOf(summary, i, next));
  }
  return stretches;
}

std::string ChainTimes(const Summary& summary) {
  const Stretch all = StretchOf(summary, 0, summary.chain_size());
  return absl::StrCat("ran ", TimeText(all.ran), ", waited ", TimeText(all.waited), ", overhead ",
                      TimeText(all.overhead));
}

// Continues a text that ends with the elapsed time.
std::string BoundText(const Summary& summary) {
  const double bound = BoundSeconds(summary);
  const double work = ToSeconds(summary.work_us());
  if (bound <= 0) return "";
  std::string text;
  if (summary.state() == Summary::DONE) {
    text = absl::StrFormat(", %.2f times the bound", ToSeconds(summary.elapsed_us()) / bound);
  }
  absl::StrAppend(&text, ": critical path ", TimeText(ToSeconds(summary.critical_path_us())),
                  ", work ", TimeText(work));
  if (summary.slots() == 0) return text;
  return absl::StrCat(text, " on ", CountText(summary.slots(), "slot"), " (",
                      TimeText(work / summary.slots()), ")");
}

std::string Conclusion(const Summary& summary, const std::vector<Finding>& findings) {
  const std::optional<LinkWait> link = DecidingLink(findings, ToSeconds(summary.elapsed_us()));
  if (summary.state() != Summary::DONE) {
    return "The figures cover only the tasks that have ended." +
           (link ? "\n" + LinkText(*link, true) : "");
  }
  if (link) return LinkText(*link, true);
  const StageSummary sum = SumOfStages(summary);
  if (sum.ok() == 0) return sum.reused() > 0 ? "All tasks were reused." : "No task ran.";
  const double saved = ToSeconds(summary.elapsed_us()) - ToSeconds(summary.critical_path_us());
  std::string text =
      "More slots would save " + (saved > 0 ? "at most " + TimeText(saved) : "nothing") + ".";
  if (saved > 0 && WaitedBesideFreeSlots(summary))
    text += " They may save nothing, because tasks also waited beside free slots.";
  return text;
}

std::string EarlierText(const Summary& last, const Summary& earlier) {
  const absl::CivilSecond date =
      absl::CivilSecond() + static_cast<int64_t>(ToSeconds(earlier.began_unix_us()));
  return absl::StrFormat(
      "The last run %s. This is the report of the run of %d-%02d-%02d %02d:%02d UTC.",
      last.state() == Summary::DONE
          ? "had nothing to do"
          : absl::StrCat("was ", StateName(last), " before it reported a task"),
      date.year(), date.month(), date.day(), date.hour(), date.minute());
}

// Returns a row for each stage that has run: its name, and a pair each for work, CPUs and memory.
std::vector<Texts> CostRows(const Summary& summary) {
  const auto size = [](uint64_t bytes) { return bytes > 0 ? SizeText(bytes) : "-"; };
  std::vector<Texts> rows;
  for (const StageSummary& stage : summary.stages()) {
    if (!stage.has_costs()) continue;
    const StageCosts& costs = stage.costs();
    const std::optional<double> used = UsedCpus(stage);
    rows.push_back(
        {Printable(stage.name(), kNameBytesShown),
         costs.has_expected_work_us() ? TimeText(ToSeconds(costs.expected_work_us())) : "-",
         TimeText(ToSeconds(stage.work_us())), absl::StrCat(RequestedCpus(stage)),
         used ? absl::StrFormat("%.1f", *used) : "-", size(costs.memory_bytes()),
         size(costs.peak_bytes())});
  }
  return rows;
}

// The table is indented, so that only one line of the report starts with a stage's name.
Texts CostLines(const Summary& summary) {
  if (!HasTimes(summary)) return {};
  Texts lines = {"", MainCause(summary).text};
  std::vector<Texts> rows = CostRows(summary);
  if (rows.empty()) return lines;
  rows.insert(rows.begin(), {"STAGE", "EXPECTED WORK", "WORK", "CPUS", "USED", "MEMORY", "PEAK"});
  for (const std::string& line : AlignColumns(rows)) lines.push_back("  " + line);
  Texts odd;
  for (const StageSummary& stage : summary.stages()) {
    for (const Point& point : stage.costs().points()) {
      if (point.is_odd()) odd.push_back(point.id());
    }
  }
  if (!odd.empty())
    lines.push_back("Tasks with an odd time for their size: " + ListText(odd, odd.size()));
  for (const Advice& advice : AdviceFor(summary)) lines.push_back(advice.text);
  return lines;
}

// Returns no line if the run has moved no files, or if that is not known.
Texts TransferLines(const Summary& summary) {
  const v1::FileBytes& bytes = summary.transfers().bytes();
  if (bytes.ByteSizeLong() == 0) return {};
  Texts lines = {absl::StrCat("The hosts got ", SizeText(bytes.fetched()), " from the sink, ",
                              SizeText(bytes.from_peers()), " from peers and ",
                              SizeText(bytes.cached()), " from their caches.")};
  if (HasRemote(bytes)) {
    lines.push_back(absl::StrCat("They downloaded ", SizeText(bytes.from_remote()),
                                 " from object storage, and uploaded ", SizeText(bytes.to_remote()),
                                 "."));
  }
  const auto& stages = summary.transfers().link_bound();
  if (stages.empty()) return lines;
  lines.push_back(absl::StrCat("Links decided the time of ", CountText(stages.size(), "stage"),
                               ": ", ListText({stages.begin(), stages.end()}, stages.size()), "."));
  return lines;
}

// REQUIRES: the text is printable, and has a bounded size.
Html Phrase(const std::string& text) { return page::Escape(text, text.size()); }

Html BarMark(const char* kind, double from, double to) {
  return Fill("<i class={} style='left:{}%;width:{}%'></i>", kind, 100 * from,
              100 * std::max(to - from, 0.0));
}

// Returns the marks of the chain by stage. It samples the axis, which bounds their number.
std::map<uint32_t, Html> ChainMarks(const Summary& summary, double axis_s) {
  static constexpr const char* kKinds[] = {"overhead", "waited", "ran", "overhead"};
  std::vector<std::pair<uint32_t, int>> steps;  // the stage and the kind
  // Evenly spaced samples could hit the same part of each link.
  const auto next_sample = [&] { return steps.size() + std::fmod(steps.size() * 0.618034, 1); };
  double end = 0;
  for (const Link& link : summary.chain()) {
    end = std::min(end + LinkSeconds(link), axis_s);
    const double start = ToSeconds(link.start_us());
    const double ends[] = {start - ToSeconds(link.waited_us()), start,
                           start + ToSeconds(link.run_us()), end};
    for (int kind = 0; kind < 4; ++kind) {
      const double until = std::min(ends[kind], end) / axis_s * kAxisSteps;
      while (next_sample() < until) steps.emplace_back(link.stage(), kind);
    }
  }
  std::map<uint32_t, Html> marks;
  for (size_t from = 0, to = 0; from < steps.size(); from = to) {
    while (to < steps.size() && steps[to] == steps[from]) ++to;
    const auto [stage, kind] = steps[from];
    marks[stage] += BarMark(kKinds[kind], 1.0 * from / kAxisSteps, 1.0 * to / kAxisSteps);
  }
  return marks;
}

Html StageSection(const Summary& summary) {
  const double axis_s = std::max(ToSeconds(summary.elapsed_us()), 0.001);
  const auto place = [&](int64_t us) { return std::min(ToSeconds(us) / axis_s, 1.0); };
  std::map<uint32_t, Html> marks = ChainMarks(summary, axis_s);
  Html rows;
  for (int i = 0; i < summary.stages_size(); ++i) {
    const StageSummary& stage = summary.stages(i);
    rows += Fill(
        "<div class=stage><p>{} <small{}>{}</small></p><div>{}{}</div></div>\n",
        UserText(stage.name(), kNameBytesShown), stage.failed() > 0 ? " class=failed" : "",
        Phrase(CountsText(summary, stage)),
        stage.end_us() > 0 ? BarMark("active", place(stage.start_us()), place(stage.end_us())) : "",
        marks[i]);
    if ((i + 1) % kStagesPerAxis == 0 || i + 1 == summary.stages_size()) {
      rows += Fill("<div class=axis>{}</div>", page::TimeAxis(axis_s));
    }
  }
  const StageSummary sum = SumOfStages(summary);
  return Fill(
      "<section class=stages><h2>{} in {}: {}</h2><ul class=key>"
      "<li><i class=active></i>the stage, from its first task to its last"
      "<li><i class=waited></i>the chain waits<li><i class=ran></i>the chain runs"
      "<li><i class=overhead></i>overhead</ul>\n{}</section>\n",
      page::Plural(sum.tasks(), "task"), page::Plural(summary.stages_size(), "stage"),
      Phrase(CountsText(summary, sum)), rows);
}

Html CostSection(const Summary& summary) {
  Html rows;
  for (const Texts& row : CostRows(summary)) {
    rows += Fill("\n<tr><th>{}", UserText(row[0], kNameBytesShown));
    for (size_t i = 1; i < row.size(); ++i) rows += Fill("<td class=n>{}", Phrase(row[i]));
  }
  if (rows.empty()) return {};
  Html advice;
  for (const auto& [stage, key, line, text] : AdviceFor(summary)) {
    advice += Fill("<p><bdi dir=ltr>{}</bdi><code>{}</code></p>",
                   Phrase(text.substr(0, text.size() - line.size())), Phrase(line));
  }
  return Fill(
      "<section class=use><h2>Work, CPUs and memory</h2><p class=soft>Work is the run time "
      "multiplied by "
      "the requested CPUs. The CPUs and the memory are those of one task.</p><table><thead><tr>"
      "<th>Stage<th class=n>Work expected<th class=n>Work elapsed<th class=n>CPUs requested"
      "<th class=n>CPUs used<th class=n>Memory requested<th class=n>Memory "
      "peak<tbody>{}</table>{}</section>\n",
      rows, advice);
}

Html ChainSection(const Summary& summary) {
  if (summary.chain().empty()) return {};
  const auto cell = [](double seconds) {
    return Fill("<td class=n>{}", Phrase(TimeText(seconds)));
  };
  Html rows;
  for (const Stretch& stretch : ShortenChain(summary, kLinksOnPage)) {
    rows += Fill("<tr><td>{}{}{}{}\n", UserText(stretch.name, kNameBytesShown),
                 cell(stretch.waited), cell(stretch.ran), cell(stretch.overhead));
  }
  return Fill(
      "<section><h2>A chain of {} decided the time: {}</h2><p class=soft>Each task needed the one "
      "above it. Waiting includes failed attempts. Overhead is the time to return files and to "
      "prepare the next task.</p><table><thead><tr><th>Task<th class=n>Waited<th class=n>Ran"
      "<th class=n>Overhead<tbody>{}</table></section>\n",
      page::Plural(summary.chain_size(), "task"), Phrase(ChainTimes(summary)), rows);
}

}  // namespace

bool HasTimes(const Summary& summary) {
  return std::ranges::any_of(summary.stages(),
                             [](const auto& stage) { return stage.end_us() > 0; });
}

bool WasIdle(const Summary& summary) {
  return summary.state() != Summary::RUNNING && !HasTimes(summary) &&
         SumOfStages(summary).sent() == 0 && FailureLines(summary).empty();
}

std::string ReportText(const Summary& last, const Summary* earlier) {
  const Summary& summary = earlier != nullptr ? *earlier : last;
  const std::vector<Finding> findings = FindingsOf(summary);
  Texts lines = {absl::StrCat(StateName(summary), ": ", CountsText(summary, SumOfStages(summary))),
                 "elapsed " + TimeText(ToSeconds(summary.elapsed_us())) + BoundText(summary)};
  if (!SettingText(summary).empty()) lines.insert(lines.begin() + 1, SettingText(summary));
  if (summary.expected_us() > 0) {
    lines.push_back("expected " + TimeText(ToSeconds(summary.expected_us())) +
                    ExpectedNote(summary));
  }
  if (!summary.chain().empty()) {
    Texts names;
    for (const Stretch& stretch : ShortenChain(summary, kLinksInText))
      names.push_back(stretch.name);
    lines.push_back("deciding chain: " + absl::StrJoin(names, " > ") + "\n  " +
                    ChainTimes(summary));
  }
  lines.push_back(Conclusion(summary, findings));
  for (const std::string& line : TransferLines(summary)) lines.push_back(line);
  std::vector<Texts> rows = {{"STAGE", "START", "END", "WORK", "TASKS"}};
  for (const StageSummary& stage : summary.stages()) {
    const auto time = [&](int64_t us) {
      return stage.end_us() > 0 ? TimeText(ToSeconds(us)) : "-";
    };
    rows.push_back({Printable(stage.name(), kNameBytesShown), time(stage.start_us()),
                    time(stage.end_us()), time(stage.work_us()), CountsText(summary, stage)});
  }
  const std::string failures = JoinLines(FailureLines(summary));
  return absl::StrCat(earlier != nullptr ? EarlierText(last, *earlier) + "\n\n" : "",
                      JoinLines(lines), FindingsText(findings), "\n", JoinLines(AlignColumns(rows)),
                      failures.empty() ? "" : "\n", failures, JoinLines(CostLines(summary)));
}

std::string ReportHtml(const Summary& last, const Summary* earlier) {
  const Summary& summary = earlier != nullptr ? *earlier : last;
  static constexpr std::pair<page::Sign, const char*> kVerdicts[Summary::State_ARRAYSIZE] = {
      {page::kSignRunning, "is still running after"},
      {page::kSignStopped, "stopped after"},
      {page::kSignGood, "succeeded in"},
      {page::kSignBad, "failed after"},
      {page::kSignStopped, "was cancelled after"}};
  const auto [sign, verb] = kVerdicts[StateOf(summary)];
  const Html elapsed = page::Span(ToSeconds(summary.elapsed_us()));
  const std::vector<Finding> findings = FindingsOf(summary);
  Html lead;
  if (summary.expected_us() > 0) {
    lead = Fill("The expected time was {}{}. ", page::Span(ToSeconds(summary.expected_us())),
                Phrase(ExpectedNote(summary)));
  }
  if (BoundSeconds(summary) > 0) {
    lead += Fill("The elapsed time is {}{}. ", elapsed, Phrase(BoundText(summary)));
  }
  lead += Phrase(absl::StrReplaceAll(Conclusion(summary, findings), {{"\n", " "}}));
  for (const std::string& line : TransferLines(summary)) lead += Fill(" {}", Phrase(line));
  Html failures;
  for (const std::string& line : FailureLines(summary)) {
    failures += Fill("<p><bdi dir=ltr>{}</bdi></p>", Phrase(line));
  }
  if (!failures.empty()) failures = Fill("<section><h2>Failures</h2>{}</section>\n", failures);
  Html top = page::PageTop(
      page::Escape(summary.file().substr(summary.file().rfind('/') + 1), kNameBytesShown),
      Fill("<b>Fanmill report</b><code>{}</code><span>started {}</span>",
           UserText(summary.file(), kTextBytesShown),
           page::Date(std::max<int64_t>(summary.began_unix_us(), 0))),
      {sign, Fill("The pipeline {} {}", verb, elapsed)}, kPipelineCss);
  if (!SettingText(summary).empty())
    top += Fill("<p><bdi dir=ltr>It ran {}.</bdi></p>", Phrase(SettingText(summary)));
  if (earlier != nullptr)
    top += Fill("<p class=earlier>{}</p>", Phrase(EarlierText(last, *earlier)));
  if (HasTimes(summary))
    top += Fill("<p class=lead><bdi dir=ltr>{}</bdi></p>", Phrase(MainCause(summary).text));
  top += page::FindingsList(findings);
  return Fill("{}<p>{}</p></header>\n<main>{}{}{}{}{}</main>\n{}", top, lead, failures,
              StageSection(summary), CostSection(summary), SizeCharts(summary),
              ChainSection(summary), page::PageEnd())
      .text();
}

}  // namespace fanmill::pipeline
