// What would have made the batch faster: the estimates of the replay, and the use of more slots.
#include <algorithm>
#include <cmath>
#include <optional>
#include <string>
#include <vector>

#include "lib/report/figures.h"
#include "monitor/page/order_advice.h"
#include "monitor/page/replay.h"
#include "monitor/page/sections.h"
#include "monitor/page/words.h"

namespace fanmill::page {
namespace {

constexpr double kUsefulBelow = 0.985;  // of the measured time

Section LinkSection(const TimingReport& timing, const LinkWait& link) {
  std::string text = LinkText(timing);
  std::ranges::replace(text, '\n', ' ');
  return {Fill("The batch was limited by {}", Escape(LinkWords(link.kind), 64)),
          Fill("<p>{}</p>", Escape(text, text.size())), 200};
}

// Continues the word "if".
Html Condition(const BatchView& batch, Change change) {
  std::vector<Html> names;
  for (const WorkerView& worker : batch.workers) {
    if (change == Change::kEvenWorkers ? worker.speed.slowness > 1 : worker.gone_s.has_value()) {
      names.push_back(worker.Name());
    }
  }
  switch (change) {
    case Change::kTwiceTheSlots:
      return Fill("there had been {} instead of {}", Plural(2 * batch.slots, "slot"),
                  Count(batch.slots));
    case Change::kLongestFirst:
      return "the longest tasks had started first";
    case Change::kNoFailures:
      return "failed attempts had taken no time";
    case Change::kEvenWorkers:
      return Fill("{} had been as fast as the others", Enumerate(names));
    case Change::kWorkersStay:
      return Fill("{} had stayed to the end", Enumerate(names));
    case Change::kNone:
      break;
  }
  return {};
}

// In another run, chance decides whether a slow worker gets the longest task.
Html Uncertainty(const BatchView& batch) {
  if (batch.details.longest().empty()) return {};
  const pb::Attempt& longest = batch.details.longest(0);
  double usual_s = InSeconds(longest.run_us());
  double slowness = 1;
  for (const WorkerView& worker : batch.workers) {
    slowness = std::max(slowness, worker.speed.slowness);
    if (worker.timing.number == longest.worker()) usual_s /= worker.speed.slowness;
  }
  const double difference_s = usual_s * (slowness - 1);
  if (difference_s < 0.05 * batch.elapsed_s) return {};
  return Fill(" They can be off by {}, because a slow worker may or may not get the longest task.",
              Span(difference_s));
}

// bench/replay_bench.py reads the two data attributes.
Html EstimateRow(const BatchView& batch, const Html& text, const Estimate& estimate) {
  return Fill(
      "<div data-change={} data-us={}><p><span>{}</span><b>{}</b></p>"
      "<div class=track><i style='width:{}%'></i></div></div>",
      static_cast<int>(estimate.change), std::llround(estimate.seconds * 1e6), text,
      Span(estimate.seconds), std::min(100.0, 100 * estimate.seconds / batch.elapsed_s));
}

Html HowToStartLongestFirst(const BatchView& batch) {
  const std::optional<OrderAdvice>& advice = batch.timing.advice;
  if (!advice.has_value()) return {};
  const auto code = [](const std::string& option) {
    return Fill("<code>{}</code>", UserText(option, kOptionBytesMax));
  };
  const char* const instead = batch.timing.expected_us.has_value()
                                  ? " in place of the old <code>--expect</code> option"
                                  : "";
  if (advice->first_option.empty()) {
    return Fill("<p>To start the longest tasks first next time, add {}{}.</p>",
                code(advice->option), instead);
  }
  return Fill(
      "<p>To start the longest tasks first, run the tasks once with {}. After that, add {}{}.</p>",
      code(advice->first_option), code(advice->option), instead);
}

}  // namespace

Section ReplaySection(const BatchView& batch) {
  if (const auto& link = batch.timing.link) return LinkSection(batch.timing, *link);
  if (!CanAdvise(batch) || WasStarved(batch)) return {};
  const std::vector<Estimate> estimates = Estimates(batch);
  if (estimates.empty()) {
    return {"There are no estimates of what would have helped",
            "<p>A replay of the tasks misses the measured time of the batch by more than "
            "5%, so it cannot predict the effect of a change.</p>",
            150};
  }
  Section section{{}, {}, 250};
  Html rows;
  Html useless;
  for (const Estimate& estimate : estimates) {
    const Html condition = Condition(batch, estimate.change);
    if (estimate.seconds >= kUsefulBelow * batch.elapsed_s) {
      useless += Fill("{}if {}", useless.empty() ? "" : ", or ", condition);
      continue;
    }
    rows += EstimateRow(batch, Fill("If {}", condition), estimate);
    section.height += 44;
    if (section.title.empty() && estimate.change != Change::kTwiceTheSlots) {
      section.title = Fill("The batch would have ended {} sooner if {}",
                           Span(batch.elapsed_s - estimate.seconds), condition);
    }
  }
  if (section.title.empty()) {
    section.title = rows.empty() ? "No change would have made the batch much faster"
                                 : "Only more slots would have made the batch faster";
  }
  const Estimate as_it_was{Change::kNone, Replay(batch, Change::kNone).value_or(0)};
  section.body = Fill(
      "<div class=ideas>{}{}</div>{}{}<p class=cap>These estimates assume that each "
      "task takes as long as it did.{}</p>",
      EstimateRow(batch, "The replay without a change", as_it_was), rows,
      HowToStartLongestFirst(batch),
      useless.empty() ? ""
                      : Fill("<p class=cap>Almost nothing would have changed {}.</p>", useless),
      Uncertainty(batch));
  return section;
}

Section MoreSlotsSection(const BatchView& batch) {
  const double slots = batch.timing.slots.value_or(0);
  if (!CanAdvise(batch) || slots <= 0 || batch.timing.link || WasStarved(batch)) return {};
  const double run_s = InSeconds(batch.timing.task_run_us);
  const double cpus = batch.timing.cpus;
  const Html fewest = cpus == 1 ? "one slot" : Plural(batch.timing.cpus, "slot");
  const double longest_s = InSeconds(batch.timing.longest_us);
  if (longest_s == 0) return {};
  const double useful = cpus * std::max(1.0, run_s / longest_s);
  const Html useful_slots = Plural(static_cast<uint64_t>(cpus * std::ceil(useful / cpus)), "slot");
  const LogScale across(cpus, 3 * std::max(useful, slots));
  const double top_s = 1.1 * std::max(run_s, batch.elapsed_s);
  const LogScale up(longest_s / std::pow(2 * top_s / longest_s, 0.2), top_s);  // room for a label
  const auto top = [&](double seconds) { return 100 - up.Percent(seconds); };
  const Html curve = Fill("M0 {}L{} {}H100", top(run_s), across.Percent(useful), top(longest_s));
  Html axis;
  for (const double tick : across.Ticks()) {
    axis += AxisLabel(across.Percent(tick), Count(std::llround(tick)));
  }
  const double x = across.Percent(slots);
  const double y = top(batch.elapsed_s);
  const Html labels = Fill(
      "<span class=lab style='left:0;top:calc({}% - 1.6em)'><b>{}</b> on {}</span>"
      "<span class=lab style='right:0;top:calc({}% + .3em)'><b>{}</b></span>"
      "<span class=dot style='left:{}%;top:{}%'></span>"
      "<span class=lab style='{}:calc({}% + 6px);top:calc({}% - 1.7em)'><b>{}</b> this "
      "batch</span>",
      std::min(top(run_s), y - 10), Span(run_s), fewest, top(longest_s), Span(longest_s), x, y,
      x < 60 ? "left" : "right", x < 60 ? x : 100 - x, y, Span(batch.elapsed_s));
  const Html chart = Fill(
      "<div class='chart slots' role=img aria-label='The best possible time falls from {} on {} "
      "to {} on {}, and no further.'><svg viewBox='0 0 100 100' preserveAspectRatio=none>"
      "<path d='{}V100H0z' fill='var(--wash)'/><path class=curve d='{}'/></svg>{}</div>",
      Span(run_s), fewest, Span(longest_s), useful_slots, curve, curve, labels);
  return {slots >= useful ? Fill("More than {} cannot help: the longest task takes {}",
                                 useful_slots, Span(longest_s))
                          : Fill("Up to {} can help. Then the longest task, {}, is the limit",
                                 useful_slots, Span(longest_s)),
          Fill("{}<div class=axis aria-hidden=true>{}</div><p class=cap>The best possible time by "
               "number of slots. Both scales are logarithmic.</p>",
               chart, axis),
          410};
}

}  // namespace fanmill::page
