// Compares the speed of the workers, and lists the bytes of their files.
#include <algorithm>
#include <vector>

#include "lib/core/size_text.h"
#include "monitor/page/sections.h"
#include "monitor/page/words.h"

namespace fanmill::page {
namespace {

constexpr size_t kSlowestWorkersShown = 12;
constexpr size_t kFastestWorkersShown = 2;
constexpr size_t kFileRowsShown = 14;

double SpeedAt(const WorkerView& worker, double quantile) {
  return InSeconds(worker.speed.times.Quantile(quantile));
}

Html WorkerRow(const BatchView& batch, const WorkerView& worker, const LogScale& scale) {
  const auto range = [&](double from, double to) {
    const double left = scale.Percent(SpeedAt(worker, from));
    return Fill("<i style='left:{}%;width:{}%'></i>", left,
                scale.Percent(SpeedAt(worker, to)) - left);
  };
  const double median = SpeedAt(worker, 0.5);
  return Fill(
      "<tr{}><th scope=row>{}</th><td><div class=spread>{}{}<b style='left:{}%'></b></div></td>"
      "<td class=n>{}</td><td class=n>{}</td></tr>",
      worker.speed.slowness > 1 ? " class=slow" : "", worker.Name(), range(0.1, 0.9),
      range(0.25, 0.75), scale.Percent(median),
      batch.compares_costs ? Fill("{}\u00a0×", Fixed(median, 2)) : Span(median),
      Count(worker.details->failed() + worker.details->repeated()));
}

// `workers`: the slowest first.
Html WorkerTitle(const BatchView& batch, const std::vector<const WorkerView*>& workers) {
  std::vector<Html> slow;
  double slowness = 1;
  for (const WorkerView* worker : workers) {
    if (worker->speed.slowness > 1) slow.push_back(worker->Name());
    slowness = std::max(slowness, worker->speed.slowness);
  }
  if (slow.empty()) return "No worker was clearly slower than the others";
  return Fill("{} needed {}{} as long as the others for {}", Enumerate(slow),
              slow.size() > 1 ? "up to " : "", Times(slowness),
              batch.compares_costs ? "the same work" : "a task");
}

Html Unjudged(const BatchView& batch) {
  std::vector<Html> names;
  for (const WorkerView& worker : batch.workers) {
    if (!worker.speed.is_comparable) names.push_back(worker.Name());
  }
  if (names.empty()) return {};
  return Fill(" {} missed a part of the batch. Without declared costs, {} speed is not comparable.",
              Enumerate(names), names.size() == 1 ? "its" : "their");
}

}  // namespace

Section WorkerSection(const BatchView& batch) {
  std::vector<const WorkerView*> workers;
  for (const WorkerView& worker : batch.workers) {
    if (worker.speed.times.count() > 0) workers.push_back(&worker);
  }
  if (workers.size() < 2 || batch.timing.longest_us == 0) return {};
  std::ranges::stable_sort(workers, std::greater(),
                           [](const WorkerView* worker) { return SpeedAt(*worker, 0.5); });
  const Html title = WorkerTitle(batch, workers);
  if (workers.size() > kSlowestWorkersShown + kFastestWorkersShown) {
    workers.erase(workers.begin() + kSlowestWorkersShown, workers.end() - kFastestWorkersShown);
  }
  double low = SpeedAt(*workers[0], 0.1);
  double high = low;
  for (const WorkerView* worker : workers) {
    low = std::min(low, SpeedAt(*worker, 0.1));
    high = std::max(high, SpeedAt(*worker, 0.9));
  }
  const LogScale scale(0.85 * low, 1.2 * high);
  Html rows;
  for (const WorkerView* worker : workers) rows += WorkerRow(batch, *worker, scale);
  const size_t omitted = batch.workers.size() - workers.size();
  return {
      title,
      Fill(
          "<table class=speeds><thead><tr><th scope=col>worker</th><th scope=col>{}</th>"
          "<th class=n scope=col>median</th><th class=n scope=col>failed<br>attempts</th></tr>"
          "</thead><tbody>{}</tbody></table><p class=cap>The thick part of a bar covers half of "
          "the worker's tasks, and the whole bar covers 8 in 10. The scale is logarithmic.{}{}</p>",
          batch.compares_costs ? "run time / declared cost" : "run time of a task", rows,
          omitted == 0 ? "" : Fill(" The table leaves out {}.", Plural(omitted, "worker")),
          Unjudged(batch)),
      230 + 36 * workers.size()};
}

Section FileSection(const BatchView& batch) {  // R182
  if (!batch.timing.has_files) return {};
  std::vector<const WorkerView*> workers;
  for (const WorkerView& worker : batch.workers) {
    if (worker.has_account) workers.push_back(&worker);
  }
  std::ranges::stable_sort(workers, std::greater(), [](const WorkerView* worker) {
    return MovedBytes(worker->timing.file_bytes);
  });
  workers.resize(std::min(workers.size(), kFileRowsShown));
  const auto size = [](uint64_t bytes) { return Escape(SizeText(bytes), 32); };
  const pb::FileBytes& all = batch.timing.file_bytes;
  Html rows;
  Html remote_rows;
  for (const WorkerView* worker : workers) {
    const pb::FileBytes& bytes = worker->timing.file_bytes;
    rows += Fill(
        "<tr><th scope=row>{}</th><td class=n>{}</td><td class=n>{}</td><td class=n>{}</td>"
        "<td class=n>{}</td><td class=n>{}</td></tr>",
        worker->Name(), size(bytes.fetched()), size(bytes.from_peers()), size(bytes.cached()),
        size(bytes.in_place()), size(bytes.returned()));
    remote_rows += Fill("<tr><th scope=row>{}</th><td class=n>{}</td><td class=n>{}</td></tr>",
                        worker->Name(), size(bytes.from_remote()), size(bytes.to_remote()));
  }
  const Html remote = Fill(
      "<table><thead><tr><th scope=col>worker</th><th class=n scope=col>from object storage</th>"
      "<th class=n scope=col>to object storage</th></tr></thead><tbody>{}</tbody></table>",
      remote_rows);
  const size_t omitted = batch.workers.size() - workers.size();
  return {Fill("The workers fetched {} of files and returned {}",
               size(all.fetched() + all.from_peers() + all.from_remote()),
               size(all.returned() + all.to_remote())),
          Fill("<table><thead><tr><th scope=col>worker</th><th class=n scope=col>from sink</th>"
               "<th class=n scope=col>from peers</th>"
               "<th class=n scope=col>cached</th><th class=n scope=col>in place</th>"
               "<th class=n scope=col>returned</th></tr></thead><tbody>{}</tbody></table>{}"
               "<p class=cap>A worker does not fetch a file that is in its cache, or in place at "
               "the submitter's path.{}</p>",
               rows, HasRemote(all) ? remote : Html(),
               omitted == 0 ? "" : Fill(" The table leaves out {}.", Plural(omitted, "worker"))),
          200 + (HasRemote(all) ? 72 : 36) * workers.size()};
}

}  // namespace fanmill::page
