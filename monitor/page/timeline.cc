// The timeline: a picture for each worker, with numbered events.
#include <algorithm>
#include <vector>

#include "lib/details/limits.h"
#include "lib/report/figures.h"
#include "monitor/page/sections.h"
#include "monitor/page/slot_pictures.h"
#include "monitor/page/words.h"

namespace fanmill::page {
namespace {

constexpr size_t kWorkersDrawnMax = 20;  // above this: their sum, and those that worked least
constexpr size_t kLeastBusyDrawn = 10;
constexpr uint64_t kRowsDrawnMax = 256;      // above this, slots become bands
constexpr size_t kFilmStepsDrawnMax = 1200;  // in all bands; it bounds the size of the page
// If bars would make the page larger than both of these limits, they become bands.
constexpr uint64_t kPageBytesMax = 200'000;
constexpr uint64_t kPageBytesPerTaskMax = 40;
constexpr uint64_t kBytesAroundBarsMax = 7000;  // the legend, the axis, the events, the footer
constexpr size_t kEventsShownMax = 8;
constexpr int kTimelinePixels = 320;

struct Event {
  double at_s;
  int rank;  // the page leaves out the highest first
  Html text;
  Html finding;  // empty: the event is too small for a heading
};

// Equal events that are too close for separate marks become one.
std::vector<Event> WorkerEvents(const BatchView& batch) {
  std::vector<Event> events;
  const auto& all = batch.facts.report.events();
  for (int from = 0, to = 0; from < all.size(); from = to) {
    const pb::WorkerEvent& first = all[from];
    const double at_s = InSeconds(first.at_us());
    std::vector<Html> names;
    for (; to < all.size() && all[to].kind() == first.kind() && all[to].death() == first.death() &&
           InSeconds(all[to].at_us()) <= at_s + 0.03 * batch.elapsed_s;
         ++to) {
      names.push_back(batch.WorkerName(all[to].worker()));
    }
    const std::string happened = WorkerEventText(first);
    // The worker of a local run leaves because the run stops.
    if (happened.empty() || (batch.facts.stopped && first.kind() == pb::WorkerEvent::LEFT))
      continue;
    const Html text = Fill("{} {}", Enumerate(names), UserText(happened, 48));
    const bool is_loss = first.kind() >= pb::WorkerEvent::DIED;
    events.push_back({at_s, is_loss ? 1 : 2, Fill("{}.", text),
                      is_loss ? Fill("{} after {}", text, Span(at_s)) : Html()});
  }
  return events;
}

// Returns an event if the other slots had to wait for the last task.
std::optional<Event> Straggler(const BatchView& batch) {
  if (!batch.ran_to_end || batch.details.last_size() < 2) return std::nullopt;
  const pb::Attempt& last = batch.details.last(0);
  const double alone_from_s = std::max(StartOf(last), EndOf(batch.details.last(1)));
  const double alone_s = EndOf(last) - alone_from_s;
  uint64_t slots = 0;
  for (const WorkerView& worker : batch.workers) slots += worker.gone_s ? 0 : worker.slots;
  if (slots < uint64_t{2} * batch.timing.cpus || alone_s < 0.03 * batch.elapsed_s)
    return std::nullopt;
  // A bare value such as 30 would read as a count.
  const auto value = batch.facts.values.find(last.task());
  const bool has_value = value != batch.facts.values.end() && !value->second.empty();
  const Html name = batch.TaskName(last.task());
  return Event{alone_from_s, 0,
               Fill("Only {} was left. It {} {}{}.", has_value ? Fill("the task “{}”", name) : name,
                    last.status() == pb::TIMED_OUT ? "timed out after" : "ran for",
                    Span(InSeconds(last.run_us())),
                    last.cost_us() == 0
                        ? ""
                        : Fill("; its declared cost was {}", Span(InSeconds(last.cost_us())))),
               Fill("For the last {}, {} waited for one task", Span(alone_s),
                    Plural(slots - batch.timing.cpus, "slot"))};
}

// `events`: by rank.
Html TimelineTitle(const BatchView& batch, const std::vector<Event>& events) {
  if (!events.empty() && !events.front().finding.empty()) return events.front().finding;
  const TimingReport& timing = batch.timing;
  if (timing.run_us == 0) return "The tasks took no measurable time";
  if (!timing.ended) {
    return Fill("The tasks that have ended ran for {} in all", Span(InSeconds(timing.task_run_us)));
  }
  if (timing.tasks == 1) return "The batch had only one task";
  const double capacity_s = InSeconds(timing.capacity_us);
  if (InSeconds(timing.lost_us[static_cast<size_t>(Cause::kTail)]) > 0.05 * capacity_s) {
    return "Towards the end, the slots ran out of tasks";
  }
  if (timing.efficiency.value_or(0) > 0.95) return "The slots had work from start to end";
  return Fill("The slots ran tasks for {} of their time",
              Share(InSeconds(timing.run_us), capacity_s));
}

// The time before the worker joined and after it went away. report.js moves these areas.
Html Absences(const BatchView& batch, const WorkerView& worker) {
  const auto area = [&](double from_s, double to_s, const char* words) {
    const double from = 100 * from_s / batch.elapsed_s;
    const double width = std::min(100.0, 100 * to_s / batch.elapsed_s) - from;
    if (width < 0.5) return Html();
    return Fill("<span class=away style='left:{}%;width:{}%'>{}</span>", from, width,
                width > 25 ? Fill("<b>{}</b>", words) : "");
  };
  return area(0, worker.joined_s, "not there yet") +=
         area(worker.gone_s.value_or(batch.elapsed_s), batch.elapsed_s, "gone");
}

Html Strip(const Html& name, uint64_t tasks, const Html& busy, const Html& picture) {
  return Fill(
      "<div class=strip><div class=who><b>{}</b><small>{}{}</small></div>"
      "<div class=picture>{}</div></div>\n",
      name, Plural(tasks, "task"), busy.empty() ? "" : Fill(", {}\u00a0busy", busy), picture);
}

Html WorkerStrip(const BatchView& batch, const WorkerView& worker, Html picture) {
  const WorkerTiming& timing = worker.timing;
  const bool knows_idle = worker.has_account && timing.capacity_us > 0;
  return Strip(worker.Name(), timing.tasks,
               knows_idle ? Share(InSeconds(timing.run_us), InSeconds(timing.capacity_us)) : Html(),
               picture += Absences(batch, worker));
}

// Returns nothing if the batch is too large for a bar for each attempt.
Html AttemptStrips(const BatchView& batch, size_t other_bytes) {
  uint64_t rows = 0;
  for (const WorkerView& worker : batch.workers) rows += worker.places;
  if (!batch.has_every_attempt || rows == 0 || rows > kRowsDrawnMax ||
      batch.workers.size() > kWorkersDrawnMax) {
    return {};
  }
  const int row_pixels = std::clamp(kTimelinePixels / static_cast<int>(rows), 4, 24);
  Html strips;
  for (const WorkerView& worker : batch.workers) {
    strips += WorkerStrip(batch, worker, AttemptPicture(batch, worker, row_pixels));
  }
  const uint64_t page_bytes = other_bytes + kBytesAroundBarsMax + strips.text().size();
  if (page_bytes > std::max(kPageBytesMax, batch.timing.tasks * kPageBytesPerTaskMax)) return {};
  return strips;
}

bool HasFilm(const pb::WorkerDetails& worker) {
  return worker.worked_us_size() + worker.in_vain_us_size() > 0;
}

Html FilmStrips(const BatchView& batch) {
  Html strips;
  std::vector<const WorkerView*> drawn;
  drawn.reserve(batch.workers.size());
  for (const WorkerView& worker : batch.workers) drawn.push_back(&worker);
  if (drawn.size() > kWorkersDrawnMax) {
    Film all{.workers = {}, .slots = batch.slots, .pixels = 140};
    for (const pb::WorkerDetails& worker : batch.details.workers()) all.workers.push_back(&worker);
    strips = Strip(Fill("all {}", Plural(drawn.size(), "worker")),
                   batch.timing.ok + batch.timing.failed, {}, FilmPicture(batch, all));
    std::erase_if(drawn, [](const WorkerView* worker) { return !HasFilm(*worker->details); });
    std::ranges::stable_sort(
        drawn, {}, [](const WorkerView* worker) { return worker->timing.run_us / worker->slots; });
    const bool knows_all = batch.workers.size() <= kDetailedWorkersMax;
    drawn.resize(std::min(drawn.size(), kLeastBusyDrawn));
    strips += Fill("<p class=cap>The {} that worked least{}:</p>", Plural(drawn.size(), "worker"),
                   knows_all ? "" : Fill(", among the first {}", kDetailedWorkersMax));
  }
  const int count = std::max(1, static_cast<int>(drawn.size()));
  for (const WorkerView* worker : drawn) {
    const Film film{
        .workers = {worker->details},
        .slots = worker->slots,
        .pixels = std::clamp(kTimelinePixels / count, 30, 120),
        .stride = 1 + static_cast<int>((drawn.size() * kFilmStepsMax - 1) / kFilmStepsDrawnMax),
        .stays = !worker->gone_s.has_value()};
    const bool is_too_old = worker->details->ok() > 0 && worker->details->slots() == 0;
    strips +=
        WorkerStrip(batch, *worker,
                    is_too_old ? "<small>This worker is too old to report start times.</small>"
                               : FilmPicture(batch, film));
  }
  return strips;
}

Html Legend(const BatchView& batch, bool of_attempts) {
  uint64_t failed = 0;
  uint64_t repeated = 0;
  for (const pb::WorkerDetails& worker : batch.details.workers()) {
    failed += worker.failed();
    repeated += worker.repeated();
  }
  Html items;
  const auto add = [&](bool occurs, const char* style, const char* words) {
    if (occurs) items += Fill("<li><i style='{}'></i>{}</li>", style, words);
  };
  if (of_attempts) {
    add(true, "background:linear-gradient(90deg,var(--run) 50%,var(--run2) 50%)", "tasks");
    add(failed > 0, "background:var(--bad)", "failed");
    add(repeated > 0, "background:var(--again)", "failed and retried");
    add(true, "background:var(--idle);height:3px", "idle");
    add(batch.ran_to_end, "background:var(--tail);height:3px", "idle, no tasks left");
    if (batch.timing.cpus > 1) items += Fill("<li>each row is {} slots</li>", batch.timing.cpus);
  } else {
    add(true, "background:var(--run)", "slots that ran tasks");
    add(failed + repeated > 0, "background:var(--bad)", "failed attempts");
    add(true, "background:var(--gone)", "idle");
    add(batch.ran_to_end, "background:var(--tail)", "idle, no tasks left");
  }
  return Fill("<ul class=key aria-hidden=true>{}</ul>", items);
}

}  // namespace

Section TimelineSection(const BatchView& batch, size_t other_bytes) {
  if (batch.elapsed_s == 0 || batch.timing.ok + batch.timing.failed == 0) return {};
  std::vector<Event> events = WorkerEvents(batch);
  if (std::optional<Event> straggler = Straggler(batch)) events.push_back(*std::move(straggler));
  std::ranges::stable_sort(events, {}, &Event::rank);
  const Html title = TimelineTitle(batch, events);
  const bool omits = events.size() > kEventsShownMax || batch.facts.report.events_omitted() > 0;
  events.resize(std::min(events.size(), kEventsShownMax));
  std::ranges::stable_sort(events, {}, &Event::at_s);
  Html marks;
  Html list;
  for (size_t i = 0; i < events.size(); ++i) {
    marks += Fill("<div class=mark style='left:{}%'><b>{}</b></div>",
                  std::min(100.0, 100 * events[i].at_s / batch.elapsed_s), i + 1);
    list += Fill("<li><b>{}</b> {}: {}</li>", i + 1, Span(events[i].at_s), events[i].text);
  }
  if (omits) list += "<li class=soft>More workers joined or left.</li>";

  const Html bars = AttemptStrips(batch, other_bytes);
  const bool of_attempts = !bars.empty();
  const bool of_film =
      batch.details.film_step_us() > 0 && std::ranges::any_of(batch.details.workers(), HasFilm);
  Html body;
  if (of_attempts || of_film) {
    body = Fill(
        "{}<div id=plot data-us={}{}>{}<div class=axis aria-hidden=true>{}</div>"
        "<div class=over aria-hidden=true>{}</div></div><output id=read hidden></output>",
        Legend(batch, of_attempts), batch.timing.elapsed_us,
        batch.timing.cpus > 1 ? " data-wide" : "", of_attempts ? bars : FilmStrips(batch),
        TimeAxis(batch.elapsed_s), marks);
  }
  body += SortedTime(batch);
  if (!list.empty()) body += Fill("<ol class=events>{}</ol>", list);
  return {title, Fill("<div class=timeline>{}</div>", body)};
}

}  // namespace fanmill::page
