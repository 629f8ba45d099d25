#include "pipeline/views/cause.h"

#include <cmath>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "pipeline/views/requests.h"
#include "pipeline/views/run_facts.h"

namespace fanmill::pipeline::views {
namespace {

constexpr int kAsExpectedPercent = 10;
constexpr double kTaskOverheadMaxSeconds = 0.03;

std::string StageWords(const StageSummary& stage) {
  return "stage " + Printable(stage.name(), kNameBytesShown);
}

double SlotCount(const Summary& summary) { return std::max(summary.slots(), 1U); }

double ExtraWork(const StageSummary& stage) {
  return ToSeconds(stage.work_us()) - ToSeconds(stage.costs().expected_work_us());
}

// The overhead of the tasks outside the chain shows only as waiting of the chain.
bool IsOverheadOfTasks(const Summary& summary, double lost) {
  return lost * SlotCount(summary) / TasksRun(SumOfStages(summary)) < kTaskOverheadMaxSeconds;
}

Cause LackOfHistory(const Summary& summary) {
  Texts unknown;
  for (const StageSummary& stage : summary.stages()) {
    if (stage.has_costs() && !stage.costs().has_expected_work_us()) unknown.push_back(stage.name());
  }
  const StageSummary& most =
      *std::ranges::max_element(summary.stages(), {}, &StageSummary::work_us);
  const std::string names = unknown.empty() ? "some tasks"
                                            : (unknown.size() == 1 ? "stage " : "the stages ") +
                                                  ListText(unknown, unknown.size());
  return {"no_history",
          absl::StrCat(
              "The run had no expected time, because ", names, " had no usable history",
              summary.stages_size() > 1 ? "; " + StageWords(most) + " had the most work." : ".")};
}

// Returns the task that has caused most of the stage's difference, unless its size explains that.
const Point* DecidingTask(const StageSummary& stage) {
  const StageCosts& costs = stage.costs();
  for (const Point& point : costs.points()) {
    const double expected = ToSeconds(point.expected_us()) * RequestedCpus(stage);
    const double extra = ToSeconds(point.run_us()) * RequestedCpus(stage) - expected;
    if (!point.has_expected_us() || extra / ExtraWork(stage) <= 0.5) continue;
    const bool others_fit =
        std::abs(ExtraWork(stage) - extra) < (ToSeconds(costs.expected_work_us()) - expected) / 4;
    if (point.is_odd() || (others_fit && TasksRun(stage) > 2 && costs.guess() == Guess::NO_GUESS))
      return &point;
  }
  return nullptr;
}

// The text is a clause, or empty if the reason is not known. REQUIRES: ExtraWork is not 0.
Cause WhyStageDiffers(const Summary& summary, const StageSummary& stage) {
  const StageCosts& costs = stage.costs();
  const bool is_slower = ExtraWork(stage) > 0;
  if (const Point* task = DecidingTask(stage)) {
    return {"odd_task", absl::StrCat("its task ", Printable(task->id(), kNameBytesShown), " took ",
                                     TimeText(ToSeconds(task->run_us())), " instead of ",
                                     TimeText(ToSeconds(task->expected_us())))};
  }
  if (costs.is_declared())
    return {"expect", is_slower ? "its `expect` is too low" : "its `expect` is too high"};
  if (costs.guess() == Guess::GUESS_VALUES) return {"guess", "its values were not known"};
  if (costs.guess() == Guess::GUESS_CHANGED)
    return {"changed", "its script or its settings have changed"};
  if (costs.guess() == Guess::GUESS_FAR_BEYOND) {
    const bool has_growth = costs.growth() >= 2 && costs.growth() < 1e15;
    return {"sizes", absl::StrCat("its time was a guess for inputs ",
                                  has_growth ? absl::StrFormat("up to %.0f times as large as",
                                                               costs.growth())
                                             : "far larger than",
                                  " the known ones")};
  }
  const bool has_overlap = summary.work_us() / RequestedCpus(stage) > summary.elapsed_us();
  if (is_slower && has_overlap && UsesMoreCpus(stage)) {
    return {"threads", absl::StrFormat("its tasks used %.1f CPUs each, but requested %d",
                                       UsedCpus(stage).value_or(0), RequestedCpus(stage))};
  }
  switch (costs.guess()) {
    case Guess::GUESS_FEW_SIZES:
      return {"guess", "its history had too few different sizes"};
    case Guess::GUESS_NO_SIZES:
      return {"guess", "its time was a guess without the sizes of its inputs"};
    case Guess::GUESS_SCATTER:
      return {"guess", "its times vary widely, and not with the sizes"};
    default:
      return {"stage", ""};
  }
}

// Estimates how much each stage has moved the end of the run in the direction of `sign`. Work alone
// would mislead: a second of a lone merge counts as much as a second on each slot.
std::vector<double> StageEffects(const Summary& summary, double sign) {
  std::map<uint32_t, double> on_chain;
  for (const Link& link : summary.chain())
    on_chain[link.stage()] += ToSeconds(link.waited_us()) + ToSeconds(link.run_us());
  std::vector<double> effects(summary.stages_size());
  for (int i = 0; i < summary.stages_size(); ++i) {
    const StageSummary& stage = summary.stages(i);
    if (!stage.costs().has_expected_work_us()) continue;
    const double cpus = RequestedCpus(stage);
    double width = SlotCount(summary);
    // A stage that has become faster may have left the chain.
    if (sign < 0 || on_chain[i] > 0) width = std::min(width, TasksRun(stage) * cpus);
    const double held =
        std::min(on_chain[i], ToSeconds(stage.end_us()) - ToSeconds(stage.start_us()));
    if (held > 0) width = std::min(width, ToSeconds(stage.work_us()) / held);
    effects[i] = std::max(sign * ExtraWork(stage), 0.0) / std::max(width, cpus);
  }
  return effects;
}

enum class LostIn { kTasks, kGaps, kBoth };

// Returns a clause for the largest finding if that explains much of the lost time, or "".
std::string MeasuredReason(const Summary& summary, const std::vector<Finding>& findings,
                           double lost, LostIn part) {
  using enum LostIn;
  struct Reason {
    const char* cause;
    LostIn part;
    const char* words;  // {} is the place
  };
  const Reason reasons[] = {
      {"cpu", kTasks, "{} was short of CPUs"},
      {"memory", kTasks, "{} was short of memory"},
      {"slow_worker", kTasks, "{} was slow"},
      {"disk", kBoth, "a disk was slow ({})"},
      {"worker_silent", kBoth, "{} was silent"},
      {"server_silent", kBoth, summary.is_local() ? "the run was suspended" : "the {} was silent"},
      {"link", kGaps, "a link was slow ({})"},
      {"files", kGaps, "their files were not ready"},
      {"software", kGaps, "their software was not ready"},
      {"other_batch", kGaps, "other batches held the slots"},
      {"paused", kGaps, "a batch was paused"},
      {"workers", kGaps, "workers were missing"}};
  if (findings.empty() || lost <= 0 || findings[0].lost_s < lost / 3) return "";
  for (const Reason& reason : reasons) {
    if (findings[0].cause == reason.cause && (reason.part == part || reason.part == kBoth))
      return absl::StrReplaceAll(reason.words, {{"{}", findings[0].where}});
  }
  return "";
}

// Returns a clause for a wait that no finding explains.
std::string OtherReason(const Summary& summary, double lost) {
  const auto retried = [](const StageSummary& stage) { return stage.costs().retried(); };
  const StageSummary& most = *std::ranges::max_element(summary.stages(), {}, retried);
  if (retried(most) > 0) {
    return absl::StrCat(CountText(retried(most), "task"), " of ", StageWords(most),
                        " needed several attempts");
  }
  if (BusyChainSeconds(summary) - ToSeconds(summary.replayed_us()) >= lost / 2)
    return "less urgent tasks of the run held the slots";
  return summary.is_local() || summary.has_transfers()
             ? "no single measurement explains that"
             : "the reason is unknown without the cluster's reports of the batches";
}

// The texts of this function and the next one continue "mainly because".
Cause CauseInTasks(const Summary& summary, double lost) {
  const double sign = std::copysign(1.0, lost);
  const std::vector<double> effects = StageEffects(summary, sign);
  const auto most = std::ranges::max_element(effects);
  if (*most <= 0) return {"order", "the work was spread differently over the tasks"};
  const StageSummary& stage = summary.stages(static_cast<int>(most - effects.begin()));
  Cause why = WhyStageDiffers(summary, stage);
  const std::string measured = MeasuredReason(summary, FindingsOf(summary), lost, LostIn::kTasks);
  if (!measured.empty() && why.kind != std::string_view("threads")) why = {"stage", measured};
  const bool is_alone = *most > std::reduce(effects.begin(), effects.end()) / 2;
  return {
      why.kind,
      absl::StrCat(is_alone ? StageWords(stage)
                            : absl::StrCat("several stages were ", sign > 0 ? "slower" : "faster",
                                           ", above all ", StageWords(stage), ", which"),
                   " had ", TimeText(ToSeconds(stage.work_us())), " of work instead of ",
                   TimeText(ToSeconds(stage.costs().expected_work_us())),
                   why.text.empty() ? "" : ": ", why.text),
      &stage};
}

Cause CauseBetweenTasks(const Summary& summary, double lost) {
  if (lost < 0) return {"order", "its tasks overlapped better than in the forecast"};
  double overhead = 0;
  for (const Link& link : summary.chain()) overhead += ToSeconds(link.overhead_us());
  const char* const kind = overhead >= lost / 2 ? "overhead" : "waiting";
  const std::vector<Finding> findings = FindingsOf(summary);
  if (const std::optional<LinkWait> link = DecidingLink(findings, ToSeconds(summary.elapsed_us())))
    return {kind, absl::StrCat("its files waited for ", LinkWords(link->kind))};
  const std::string measured = MeasuredReason(summary, findings, lost, LostIn::kGaps);
  if (!measured.empty())
    return {kind, absl::StrCat("tasks waited ", TimeText(lost), " longer: ", measured)};
  if (overhead >= lost / 2) {
    return {"overhead", "of " + TimeText(overhead) +
                            " of overhead, such as checking inputs and returning files"};
  }
  double first = ToSeconds(summary.elapsed_us());
  for (const StageSummary& stage : summary.stages()) {
    if (stage.end_us() > 0) first = std::min(first, ToSeconds(stage.start_us()));
  }
  if (first < lost / 2 && IsOverheadOfTasks(summary, lost)) {
    const double each = lost * SlotCount(summary) / TasksRun(SumOfStages(summary));
    return {"overhead", "the slots lost " + TimeText(each) + " between two tasks, on average"};
  }
  return {"waiting", absl::StrCat("tasks waited ", TimeText(lost - overhead),
                                  " longer: ", OtherReason(summary, lost))};
}

}  // namespace

Cause MainCause(const Summary& summary) {
  const uint64_t failed =
      std::max<uint64_t>(SumOfStages(summary).failed(), summary.failures_size());
  const std::string not_compared = "The time is not comparable with an expected one, because ";
  if (failed > 0) return {"failures", not_compared + CountText(failed, "task") + " failed."};
  if ((summary.state() != Summary::DONE && summary.state() != Summary::FAILED) ||
      summary.has_halted())
    return {"incomplete", not_compared + "the run is incomplete."};
  if (!summary.has_expected_us()) return LackOfHistory(summary);

  const double expected = ToSeconds(summary.expected_us());
  const double extra = ToSeconds(summary.elapsed_us()) - expected;
  if (std::abs(extra) <= expected * kAsExpectedPercent / 100) {
    return {"as_expected",
            absl::StrCat("The run took the expected time, within ", kAsExpectedPercent, " %.")};
  }
  const std::string start = absl::StrCat("The run took ", TimeText(std::abs(extra)),
                                         extra > 0 ? " longer" : " less", " than expected");
  if (summary.replayed_us() <= 0) return {"unknown", start + ", and did not record the cause."};
  const double of_tasks = ToSeconds(summary.replayed_us()) - expected;
  Cause cause = of_tasks / extra >= 0.5 ? CauseInTasks(summary, of_tasks)
                                        : CauseBetweenTasks(summary, extra - of_tasks);
  cause.text = absl::StrCat(start, ", mainly because ", cause.text, ".");
  return cause;
}

bool WaitedBesideFreeSlots(const Summary& summary) {
  double waited = 0;
  double other_work = ToSeconds(summary.work_us());
  double filled = SlotCount(summary);  // the fewest busy slots that keep a task waiting
  for (const Link& link : summary.chain()) {
    if (link.stage() >= static_cast<uint32_t>(summary.stages_size())) return false;
    const StageSummary& stage = summary.stages(static_cast<int>(link.stage()));
    if (!stage.has_costs()) return false;
    waited += ToSeconds(link.waited_us());
    other_work -= ToSeconds(link.run_us()) * RequestedCpus(stage);
    if (link.waited_us() > summary.elapsed_us() / 20)
      filled = std::min(filled, SlotCount(summary) - RequestedCpus(stage) + 1);
  }
  const double beside_free = waited - std::max(other_work, 0.0) / std::max(filled, 1.0);
  return beside_free > ToSeconds(summary.elapsed_us()) / 8 &&
         !IsOverheadOfTasks(summary, beside_free);
}

}  // namespace fanmill::pipeline::views
