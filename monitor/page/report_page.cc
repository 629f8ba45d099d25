#include "monitor/page/report_page.h"

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "lib/core/needs.h"
#include "lib/core/suits.h"
#include "lib/details/causes.h"
#include "monitor/page/embedded.h"
#include "monitor/page/frame.h"
#include "monitor/page/sections.h"
#include "monitor/page/words.h"

namespace fanmill::page {
namespace {

Verdict VerdictOf(const BatchView& batch) {
  const TimingReport& timing = batch.timing;
  const Html tasks = Plural(timing.tasks, "task");
  const auto elapsed = [&](const char* words) {
    return batch.elapsed_s > 0 ? Fill("{} {}", words, Span(batch.elapsed_s)) : Html();
  };
  if (!timing.ended && !batch.facts.stopped) {
    return {kSignRunning, batch.facts.report.phase() == pb::FORMING
                              ? Fill("The batch has {}, and has not started", tasks)
                              : Fill("Still running: {} of {} ended{}",
                                     Count(timing.ok + timing.failed), tasks, elapsed(" in"))};
  }
  if (timing.is_gang && batch.facts.report.has_halted()) {
    return {kSignBad, Fill("A part has failed{}", elapsed(". The batch took"))};
  }
  if (!batch.ran_to_end) {
    const char* how = !timing.halted.empty() ? "Halted" : timing.ended ? "Cancelled" : "Stopped";
    return {kSignStopped,
            Fill("{}{}: {} of {} succeeded", how, elapsed(" after"), Count(timing.ok), tasks)};
  }
  if (timing.failed > 0 && timing.failed == batch.cancelled_singly) {
    return {kSignStopped, Fill("{} of {} {} cancelled{}", Count(timing.failed), tasks,
                               timing.failed == 1 ? "was" : "were", elapsed(". The batch took"))};
  }
  if (timing.failed > 0) {
    return {kSignBad,
            Fill("{} of {} failed{}", Count(timing.failed), tasks, elapsed(". The batch took"))};
  }
  if (timing.tasks == 0) return {kSignGood, "The batch has no tasks"};
  if (timing.tasks == 1) return {kSignGood, Fill("The task succeeded{}", elapsed(" in"))};
  return {kSignGood, Fill("All {} succeeded{}", tasks, elapsed(" in"))};
}

// Compares the batch with the best possible time, and names the data that is missing.
Html Lead(const BatchView& batch) {
  const TimingReport& timing = batch.timing;
  if (batch.facts.resumed) return "This run was resumed, so it has no timeline and no total time.";
  if (!timing.ended) return "The page has only the tasks that have ended, and no idle times.";
  Html lead;
  if (const double best_s = InSeconds(timing.lower_bound_us.value_or(0));
      batch.ran_to_end && !timing.is_gang && best_s > 0) {
    lead = batch.elapsed_s < 1.002 * best_s
               ? "No other order of the tasks would have been faster on these slots. "
               : Fill("The best possible time on these slots is {}. The batch took {} longer. ",
                      Span(best_s), Share(batch.elapsed_s - best_s, best_s));
  }
  std::vector<Html> silent;
  for (const WorkerView& worker : batch.workers) {
    if (!worker.has_account) silent.push_back(worker.Name());
  }
  if (silent.empty()) return lead;
  return lead += Fill("{} sent no idle times, so only {} run times are counted.", Enumerate(silent),
                      silent.size() == 1 ? "its" : "their");
}

Html StopReason(const BatchView& batch) {
  if (!batch.timing.cancel_reason.empty()) {
    return Fill("Fanmill cancelled the batch: {}. ", UserText(batch.timing.cancel_reason, 160));
  }
  if (batch.timing.halted.empty()) return {};
  return Fill("The condition of <code>--halt</code> was met: {}. ",
              UserText(batch.timing.halted, 80));
}

Html MissingNumbers(const BatchView& batch) {
  if (!batch.facts.lacks_numbers) return {};
  return Fill(
      "<p class=soft>The numbers that the tasks had in batch {} are missing: the ventilator did "
      "not send them. This page counts the tasks from 1.</p>",
      batch.timing.retry_of);
}

Html MissingDetails(const BatchView& batch) {
  if (batch.facts.sink_failed) {
    return "<p class=soft>The details of the tasks are missing: the sink did not send them.</p>";
  }
  uint64_t covered = 0;
  for (const pb::WorkerDetails& worker : batch.details.workers()) covered += worker.ok();
  if (covered >= batch.timing.ok) return {};
  if (covered == 0) {
    return "<p class=soft>The details of the tasks are missing: the results were deleted, or an "
           "older version of the sink stored them.</p>";
  }
  return Fill("<p class=soft>The details cover only {} of the successful tasks.</p>",
              Count(covered));
}

Html TopLine(const BatchView& batch) {
  const TimingReport& timing = batch.timing;
  Html line =
      Fill("<b>Fanmill report</b><span>{}batch {}</span>",
           timing.name.empty() ? "" : Fill("{}, ", UserText(timing.name, 80)), timing.batch);
  if (timing.retry_of != 0) line += Fill("<span>retry of batch {}</span>", timing.retry_of);
  if (!timing.owner.empty()) line += Fill("<span>owner {}</span>", UserText(timing.owner, 64));
  if (batch.details.origin_unix_us() != 0) {
    line += Fill("<span>started {}</span>", Date(batch.details.origin_unix_us()));
  }
  if (!batch.facts.command.empty()) {
    line += Fill("<code>{}</code>", UserText(batch.facts.command, 160));
  }
  if (NeedsGrant(timing.needs)) {
    pb::Spec spec;
    *spec.mutable_needs() = timing.needs;
    line +=
        Fill("<span>{} for each task</span>", UserText(AmountsText(NeedsOf(spec).amounts), 120));
    if (timing.needs.pin()) line += "<span>pinned CPUs</span>";
  }
  if (batch.workers.empty()) return line;
  return line += Fill("<span>{} on {}</span>", Plural(batch.slots, "slot"),
                      Plural(batch.workers.size(), "worker"));
}

// `rank` is also the section's place if the window has room for only one column.
Html Render(const Section& section, size_t rank) {
  if (section.title.empty()) return {};
  return Fill("<section style='order:{}' aria-labelledby='s{}'><h2 id='s{}'>{}</h2>{}</section>\n",
              rank, rank, rank, section.title, section.body);
}

// Two columns of about the same height. The two most important sections stand side by side.
Html Columns(std::vector<Section> sections) {
  std::erase_if(sections, [](const Section& section) { return section.title.empty(); });
  const auto imbalance = [&](uint32_t on_the_right) {
    int64_t sum = 0;
    for (size_t i = 0; i < sections.size(); ++i) {
      sum += static_cast<int64_t>(sections[i].height) * ((on_the_right >> i & 1) != 0 ? 1 : -1);
    }
    return std::abs(sum);
  };
  uint32_t best = 0b10;
  for (uint32_t choice = best; choice < 1u << sections.size(); choice += 0b100) {
    if (imbalance(choice) < imbalance(best)) best = choice;
  }
  Html sides[2];
  for (size_t i = 0; i < sections.size(); ++i) sides[best >> i & 1] += Render(sections[i], i + 1);
  return Fill("<div class=two><div>{}</div><div>{}</div></div>", sides[0], sides[1]);
}

}  // namespace

std::set<uint64_t> TasksNamedOnPage(const pb::BatchDetails& details) {
  std::set<uint64_t> tasks;
  for (const auto* attempts : {&details.longest(), &details.last(), &details.underestimated()}) {
    for (const pb::Attempt& attempt : *attempts) {
      if (attempt.run_us() > 0) tasks.insert(attempt.task());
    }
  }
  for (const FailureCause& cause : CausesOf(details)) {
    std::copy_n(cause.tasks.begin(), std::min(cause.tasks.size(), kExamplesPerCause),
                std::inserter(tasks, tasks.end()));
  }
  if (details.summary().largest_peak_kib() > 0) tasks.insert(details.summary().largest_peak_task());
  return tasks;
}

std::string ReportPage(const PageFacts& facts) {
  const BatchView batch(facts);
  const Html name = batch.timing.name.empty() ? Fill("batch {}", batch.timing.batch)
                                              : Escape(batch.timing.name, 60);
  Html page = PageTop(name, TopLine(batch), VerdictOf(batch));
  page += Fill("<p class=lead>{}{}</p>{}{}{}</header>\n", StopReason(batch), Lead(batch),
               FindingsList(batch.timing.findings), MissingDetails(batch), MissingNumbers(batch));
  const Html columns = Columns({LostTimeSection(batch), FailureSection(batch), ReplaySection(batch),
                                OwnerSection(batch), MoreSlotsSection(batch), WorkerSection(batch),
                                FileSection(batch), DeclaredSection(batch), TaskTimeSection(batch),
                                SlowestSection(batch), UsageSection(batch)});
  const Html script = batch.has_every_attempt ? Fill("<script>{}</script>", kReportJs) : Html();
  const size_t other_bytes = page.text().size() + columns.text().size() + script.text().size();
  page += Fill("<main>{}{}</main>\n", Render(TimelineSection(batch, other_bytes), 0), columns);
  page += PageEnd(script);
  return page.text();
}

}  // namespace fanmill::page
