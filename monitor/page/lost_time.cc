// Where the slot time went. The parts are those of the text report, so they add up exactly.
#include <algorithm>
#include <string>
#include <vector>

#include "lib/report/cause_words.h"
#include "lib/report/figures.h"
#include "monitor/page/sections.h"
#include "monitor/page/words.h"

namespace fanmill::page {
namespace {

constexpr size_t kOwnersShownMax = 8;

struct Part {
  const char* colour;  // a variable of the style sheets
  const char* name;
  Html hint;
  double slot_s;
  bool is_lost = true;
};

Part LostPart(const BatchView& batch, Cause cause, double slot_s) {
  const CauseWords& words = WordsOf(cause);
  const std::string known = CauseHint(batch.timing, cause);
  Html hint = known.empty() ? words.hint_html : Escape(known, known.size());
  if (cause == Cause::kTransferring && batch.was_delayed) {
    hint = "the tasks waited for <code>--delay</code>";
  }
  return {words.colour, words.in_cluster, hint, slot_s};
}

// The run time of the tasks comes first, then the other parts by size.
std::vector<Part> PartsOf(const BatchView& batch) {
  const bool knows_failed = batch.timing.failed == 0 || batch.failed_run_s > 0;
  std::vector<Part> parts = {{"run", knows_failed ? "successful tasks" : "running tasks", "",
                              InSeconds(batch.timing.run_us) - batch.failed_run_s, false}};
  if (batch.failed_run_s > 0)
    parts.push_back({"bad", "failed tasks", "", batch.failed_run_s, false});
  for (size_t i = 0; i < kCauses; ++i) {
    if (batch.timing.lost_us[i] == 0) continue;
    parts.push_back(LostPart(batch, static_cast<Cause>(i), InSeconds(batch.timing.lost_us[i])));
  }
  std::ranges::stable_sort(parts.begin() + 1, parts.end(), std::greater(), &Part::slot_s);
  return parts;
}

bool HasAccounts(const BatchView& batch) {
  const TimingReport& timing = batch.timing;
  return timing.ended && timing.tasks > 0 && batch.elapsed_s > 0 && timing.capacity_us > 0;
}

// Converts slot time into its share of the elapsed time.
double OfElapsed(const BatchView& batch, double slot_s) {
  return batch.elapsed_s * slot_s / InSeconds(batch.timing.capacity_us);
}

Html ComparisonBar(const BatchView& batch, const char* name, double seconds) {
  const double percent = 100 * seconds / batch.elapsed_s;
  const Html time = Fill("{}{}", Span(seconds), percent > 100.5 ? " →" : "");
  const bool fits = percent > 30;
  return Fill(
      "<div class=bar>{}<span class=track><i class=plain style='width:{}%'>{}</i>{}</span></div>",
      name, std::min(percent, 100.0), fits ? Fill("<span>{}</span>", time) : "",
      fits ? "" : Fill("<span>{}</span>", time));
}

Html PartRow(const BatchView& batch, const Part& part, const Html& hint) {
  return Fill(
      "<tr><th scope=row><i class=chip style='background:var(--{})'></i>{}{}</th><td "
      "class=n>{}</td>"
      "<td class='n wide'>{}</td><td class=n>{}</td></tr>",
      part.colour, part.name, hint.empty() ? "" : Fill("<br><small>{}</small>", hint),
      Span(OfElapsed(batch, part.slot_s)), Span(part.slot_s),
      Share(part.slot_s, InSeconds(batch.timing.capacity_us)));
}

Html SerialTime(const BatchView& batch) {
  const double serial_s = InSeconds(batch.timing.task_run_us);
  if (serial_s <= 1.1 * batch.elapsed_s) return {};
  return Fill(" {} would have needed {}, or {} as long.",
              batch.timing.cpus == 1 ? "A single slot" : "One task at a time", Span(serial_s),
              Times(serial_s / batch.elapsed_s));
}

}  // namespace

Html SortedTime(const BatchView& batch) {
  if (!HasAccounts(batch)) return {};
  const double capacity_s = InSeconds(batch.timing.capacity_us);
  Html track;
  for (const Part& part : PartsOf(batch)) {
    const double percent = 100 * part.slot_s / capacity_s;
    if (percent < 0.04) continue;
    const Html label = Fill("<b>{}{}</b>", percent > 60 ? Fill("{}, ", part.name) : "",
                            Share(part.slot_s, capacity_s));
    track += Fill("<i style='width:{}%;background:var(--{})'>{}</i>", percent, part.colour,
                  percent > 14 ? label : "");
  }
  // The table of LostTimeSection has the same figures for a screen reader.
  Html bars = Fill(
      "<div class=bar aria-hidden=true>The same time, sorted<span class='track "
      "big'>{}</span></div>",
      track);
  if (batch.ran_to_end && batch.timing.run_us > 0) {
    bars +=
        ComparisonBar(batch, "Best possible", InSeconds(batch.timing.lower_bound_us.value_or(0)));
    if (batch.timing.expected_us.has_value()) {
      bars +=
          ComparisonBar(batch, "As declared",
                        OfElapsed(batch, InSeconds(*batch.timing.expected_us) * batch.timing.cpus));
    }
  }
  return Fill("<div class=bars>{}</div>", bars);
}

Section LostTimeSection(const BatchView& batch) {
  if (!HasAccounts(batch)) return {};
  const double capacity_s = InSeconds(batch.timing.capacity_us);
  const double run_s = InSeconds(batch.timing.run_us);
  const std::vector<Part> parts = PartsOf(batch);
  const auto most_lost = std::ranges::find_if(parts, &Part::is_lost);
  Section section{
      Fill("The slots ran tasks for {} of their time", Share(run_s, capacity_s)), {}, 250};
  if (run_s < 0.98 * capacity_s && most_lost != parts.end()) {
    section.title =
        Fill("{} of {} were lost, most to “{}”", Span(OfElapsed(batch, capacity_s - run_s)),
             Span(batch.elapsed_s), most_lost->name);
  }
  Html rows;
  Part rest{"rule", "other causes", "", 0};
  Html rest_names;
  for (size_t i = 0; i < parts.size(); ++i) {
    if (i < 3 || parts[i].slot_s >= 0.001 * capacity_s) {
      rows += PartRow(batch, parts[i], parts[i].hint);
      section.height += 52;
    } else {
      rest.slot_s += parts[i].slot_s;
      rest_names += Fill("{}{}", rest_names.empty() ? "" : ", ", parts[i].name);
    }
  }
  if (!rest_names.empty()) rows += PartRow(batch, rest, rest_names);
  section.body = Fill(
      "<table><thead><tr><th scope=col>use of the slots</th><th class=n scope=col>of the batch</th>"
      "<th class='n wide' scope=col>in all slots</th><th class=n scope=col>share</th></tr></thead>"
      "<tbody>{}</tbody><tfoot><tr><th scope=row>total</th><td class=n>{}</td>"
      "<td class='n wide'>{}</td><td class=n>100%</td></tr></tfoot></table>"
      "<p class=cap>Every moment of every slot counts in exactly one row.{}</p>",
      rows, Span(batch.elapsed_s), Span(capacity_s), SerialTime(batch));
  return section;
}

Section OwnerSection(const BatchView& batch) {
  const TimingReport& timing = batch.timing;
  const double capacity_s = InSeconds(timing.capacity_us);
  const double others_s = InSeconds(timing.lost_us[static_cast<size_t>(Cause::kOtherBatch)]);
  if (!HasAccounts(batch) || timing.other_owners.empty() || others_s < 0.01 * capacity_s) return {};
  Section section{
      Fill("Other batches held the slots for {} of their time", Share(others_s, capacity_s)),
      {},
      200};
  Html rows;
  const auto add_row = [&](const Html& holder, double slot_s) {
    rows += Fill("<tr><th scope=row>{}</th><td class=n>{}</td><td class=n>{}</td></tr>", holder,
                 Span(slot_s), Share(slot_s, capacity_s));
    section.height += 36;
  };
  add_row("this batch", InSeconds(timing.run_us));
  double rest_s = others_s;
  for (size_t i = 0; i < std::min(timing.other_owners.size(), kOwnersShownMax); ++i) {
    const NamedTime& owner = timing.other_owners[i];
    if (owner.name.empty()) continue;
    add_row(Fill("{}batches of {}", owner.name == timing.owner ? "other " : "",
                 UserText(owner.name, 64)),
            InSeconds(owner.us));
    rest_s -= InSeconds(owner.us);
  }
  if (rest_s >= 0.001 * capacity_s) add_row("batches of other or unknown owners", rest_s);
  section.body = Fill(
      "<table><thead><tr><th scope=col>holder of the slots</th><th class=n scope=col>in all "
      "slots</th>"
      "<th class=n scope=col>share</th></tr></thead><tbody>{}</tbody></table>",
      rows);
  return section;
}

}  // namespace fanmill::page
