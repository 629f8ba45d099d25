#include "monitor/page/slot_pictures.h"

#include <algorithm>
#include <cmath>

#include "lib/details/limits.h"

namespace fanmill::page {
namespace {

constexpr int64_t kWidthUnits = 1'000'000;
constexpr int64_t kRowUnits = 13;
constexpr int64_t kUnseenUnits = kWidthUnits / 4000;  // less than half a pixel
constexpr int64_t kSeenUnits = kWidthUnits / 250;     // more than a pixel, also on a phone

// Horizontal strokes in one path, with short relative steps.
class Strokes {
 public:
  void Add(int64_t y, int64_t from, int64_t to) {
    if (to <= from) return;
    path_ += Fill("m{} {}h{}", from - x_, y - y_, to - from);
    x_ = to;
    y_ = y;
  }
  // A vertical stroke across the row.
  void AddTick(int64_t y, int64_t x) {
    path_ += Fill("m{} {}v12", x - x_, y - 6 - y_);
    x_ = x;
    y_ = y + 6;
  }
  Html Element(const char* style) const {
    return path_.empty() ? Html() : Fill("<path class='{}' d='{}'/>", style, path_);
  }

 private:
  Html path_;
  int64_t x_ = 0;
  int64_t y_ = 0;
};

struct Layers {
  Strokes idle, tail, busy, every_other, retried, failed, retried_ticks, failed_ticks;
};

struct Bar {
  int64_t from;
  int64_t to;
  const pb::Attempt* attempt;
};

int64_t Units(const BatchView& batch, double seconds) {
  return std::llround(std::min(1.0, seconds / batch.elapsed_s) * kWidthUnits);
}

// No bar is empty, and none overlaps the one before it.
std::vector<Bar> BarsOf(const BatchView& batch, const Attempts& row) {
  std::vector<Bar> bars;
  for (const pb::Attempt* attempt : row) {
    const int64_t from =
        std::max(Units(batch, StartOf(*attempt)), bars.empty() ? 0 : bars.back().to);
    bars.push_back({from, std::max(Units(batch, EndOf(*attempt)), from + 1), attempt});
  }
  return bars;
}

// Returns where the last bar ends, or `idle_from` if there is none.
int64_t DrawBars(const std::vector<Bar>& bars, int64_t y, int64_t idle_from, Layers& layers) {
  if (!bars.empty()) layers.idle.Add(y, idle_from, bars.back().from);  // the bars cover it
  int64_t busy_from = 0;
  for (size_t i = 0; i < bars.size(); ++i) {
    const Bar& bar = bars[i];
    if (i == 0 || bar.from - idle_from >= kUnseenUnits) busy_from = bar.from;
    if (i + 1 == bars.size() || bars[i + 1].from - bar.to >= kUnseenUnits) {
      layers.busy.Add(y, busy_from, bar.to);
    }
    idle_from = bar.to;
    if (bar.attempt->fate() == pb::Attempt::SUCCEEDED) {
      if (i % 2 == 1) layers.every_other.Add(y, bar.from, bar.to);
      continue;
    }
    const bool retried = bar.attempt->fate() == pb::Attempt::REPEATED;
    (retried ? layers.retried : layers.failed).Add(y, bar.from, bar.to);
    if (bar.to - bar.from >= kSeenUnits) continue;  // it is visible without a tick
    (retried ? layers.retried_ticks : layers.failed_ticks).AddTick(y, bar.to);
  }
  return idle_from;
}

// For each bar: the gap before it, its length, the difference of the task numbers, and its fate.
Html RowData(const BatchView& batch, const std::vector<Bar>& bars) {
  Html data;
  int64_t end = 0;
  int64_t number = 0;
  for (const Bar& bar : bars) {
    const auto next = static_cast<int64_t>(batch.facts.number(bar.attempt->task()));
    data += Fill("{}{},{},{},{}", data.empty() ? "" : ",", bar.from - end, bar.to - bar.from,
                 next - number, int{bar.attempt->fate()});
    end = bar.to;
    number = next;
  }
  return data;
}

// An area above the bottom line. `heights` are shares of `pixels`, one for each step.
Html Skyline(const std::vector<double>& heights, int pixels, const char* colour) {
  std::vector<int64_t> tops;
  tops.reserve(heights.size());
  for (const double height : heights)
    tops.push_back(std::llround(pixels * (1 - std::min(1.0, height))));
  Html path = Fill("M0 {}", pixels);
  for (size_t from = 0, to = 0; from < tops.size(); from = to) {
    while (to < tops.size() && tops[to] == tops[from]) ++to;
    path += Fill("V{}h{}", tops[from], to - from);
  }
  return Fill("<path d='{}V{}z' fill='var(--{})'/>", path, pixels, colour);
}

}  // namespace

Html AttemptPicture(const BatchView& batch, const WorkerView& worker, int row_pixels) {
  Layers layers;
  Html data;
  const int64_t last_start = Units(batch, InSeconds(batch.details.last_start_us()));
  for (size_t slot = 0; slot < worker.places; ++slot) {
    const int64_t y = static_cast<int64_t>(slot) * kRowUnits + kRowUnits / 2;
    const std::vector<Bar> bars =
        slot < worker.rows.size() ? BarsOf(batch, worker.rows[slot]) : std::vector<Bar>();
    const int64_t idle_from = DrawBars(bars, y, Units(batch, worker.joined_s), layers);
    data += Fill("{}[{}]", slot == 0 ? "" : ",", RowData(batch, bars));
    // In all other cases the slot may have run an attempt that has no result.
    if (batch.ran_to_end && !worker.gone_s.has_value()) {
      layers.idle.Add(y, idle_from, last_start);
      layers.tail.Add(y, std::max(idle_from, last_start), kWidthUnits);
    }
  }
  return Fill(
      "<svg viewBox='0 0 {} {}' preserveAspectRatio=none style='--high:{}px' aria-hidden=true "
      "data-rows='[{}]'>{}{}{}{}{}{}{}{}</svg>",
      kWidthUnits, worker.places * kRowUnits, int64_t{worker.places} * row_pixels, data,
      layers.idle.Element("idle"), layers.tail.Element("tail"), layers.busy.Element("b"),
      layers.every_other.Element("a"), layers.retried.Element("g"), layers.failed.Element("f"),
      layers.retried_ticks.Element("g t"), layers.failed_ticks.Element("f t"));
}

Html FilmPicture(const BatchView& batch, const Film& film) {
  const double step_s = InSeconds(batch.details.film_step_us()) * film.stride;
  const double width = batch.elapsed_s / step_s;
  const auto steps = static_cast<size_t>(std::min<double>(std::ceil(width), kFilmStepsMax));
  const auto add = [&](const auto& slot_us, std::vector<double>& heights) {
    for (int i = 0; i < slot_us.size(); ++i) {
      const auto step = static_cast<size_t>(i / film.stride);
      if (step >= steps) break;
      const double length_s = step_s * std::min(1.0, width - static_cast<double>(step));
      heights[step] +=
          InSeconds(slot_us[i]) * batch.timing.cpus / length_s / static_cast<double>(film.slots);
    }
  };
  std::vector<double> worked(steps);
  for (const pb::WorkerDetails* worker : film.workers) add(worker->worked_us(), worked);
  std::vector<double> with_failed = worked;
  for (const pb::WorkerDetails* worker : film.workers) add(worker->in_vain_us(), with_failed);

  Html layers;  // from the back to the front
  if (batch.ran_to_end && film.stays) {
    layers = Fill("<path d='M{} 0H{}V{}H{}z' fill='var(--tail)'/>",
                  InSeconds(batch.details.last_start_us()) / step_s, width, film.pixels,
                  InSeconds(batch.details.last_start_us()) / step_s);
  }
  if (with_failed != worked) layers += Skyline(with_failed, film.pixels, "bad");
  layers += Skyline(worked, film.pixels, "run");
  return Fill(
      "<svg class=film viewBox='0 0 {} {}' preserveAspectRatio=none style='--high:{}px' "
      "aria-hidden=true>{}</svg>",
      width, film.pixels, film.pixels, layers);
}

}  // namespace fanmill::page
