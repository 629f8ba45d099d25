#include "pipeline/views/size_charts.h"

#include <cmath>

#include "lib/core/size_text.h"
#include "monitor/page/words.h"

namespace fanmill::pipeline::views {
namespace {

using page::Fill;
using page::Html;
using page::LogScale;

// The edges of the plot, in a picture of 360 by 210 units.
constexpr double kPlotLeft = 54;
constexpr double kPlotRight = 340;
constexpr double kPlotTop = 10;
constexpr double kPlotBottom = 186;
constexpr double kSizeLabelWidth = 62;
constexpr double kTimeLabelHeight = 24;
constexpr double kScaleMargin = 1.8;  // It leaves room for a tick beside a single value.
constexpr int kOddTasksNamed = 5;

double ChartSeconds(int64_t us) { return std::max(ToSeconds(us), 1e-4); }

LogScale ScaleAround(const std::vector<double>& values) {
  if (values.empty()) return {1, 1};
  const auto [low, high] = std::ranges::minmax(values);
  const double margin = std::max(kScaleMargin, std::pow(high / low, 0.05));
  return {low / margin, high * margin};
}

bool IsWithin(const LogScale& scale, double value) {
  return scale.Percent(value) > 0 && scale.Percent(value) < 100;
}

Html BytesHtml(uint64_t bytes) { return page::Escape(SizeText(bytes), kNameBytesShown); }

// Two logarithmic axes. Unknown sizes and sizes of 0 each get a column before the other sizes.
class Plot {
 public:
  explicit Plot(const StageCosts& costs) {
    std::vector<double> sizes;
    std::vector<double> times;
    for (const Point& point : costs.points()) {
      times.push_back(ChartSeconds(point.run_us()));
      if (point.has_expected_us()) times.push_back(ChartSeconds(point.expected_us()));
      if (point.bytes() > 0) {
        sizes.push_back(static_cast<double>(point.bytes()));
      } else if (double& column = point.has_bytes() ? zero_x_ : unknown_x_; column == 0) {
        column = sizes_left_ + kSizeLabelWidth / 2;
        sizes_left_ += kSizeLabelWidth;
      }
    }
    if (sizes_left_ > kPlotLeft) sizes_left_ += kSizeLabelWidth / 2;
    sizes_ = ScaleAround(sizes);
    times_ = ScaleAround(times);
  }

  double X(const Point& point) const {
    if (point.bytes() > 0) return SizeX(static_cast<double>(point.bytes()));
    return point.has_bytes() ? zero_x_ : unknown_x_;
  }
  double Y(double seconds) const {
    return kPlotBottom - (kPlotBottom - kPlotTop) * times_.Percent(seconds) / 100;
  }

  Html Axes() const {
    Html lines = Fill("M{} {}V{}H{}", kPlotLeft, kPlotTop, kPlotBottom, kPlotRight);
    Html labels;
    const auto add_size = [&](double x, const Html& text) {
      lines += Fill("M{} {}V{}", x, kPlotTop, kPlotBottom + 4);
      labels += Fill("<text x={} y={}>{}</text>", x, kPlotBottom + 18, text);
    };
    if (unknown_x_ > 0) add_size(unknown_x_, "unknown");
    if (zero_x_ > 0) add_size(zero_x_, "0 bytes");
    double last = kPlotRight + kSizeLabelWidth;
    for (uint64_t bytes = uint64_t{1} << 63; bytes != 0; bytes >>= 1) {
      const auto size = static_cast<double>(bytes);
      if (IsWithin(sizes_, size) && SizeX(size) <= last - kSizeLabelWidth)
        add_size(last = SizeX(size), BytesHtml(bytes));
    }
    static constexpr double kRoundTimes[] = {
        1e-4, 2e-4, 5e-4, 1e-3, 2e-3,  5e-3,  0.01,  0.02,   0.05,   0.1,   0.2,
        0.5,  1,    2,    5,    10,    20,    30,    60,     120,    300,   600,
        1200, 1800, 3600, 7200, 18000, 36000, 86400, 172800, 432000, 864000};
    last = kPlotBottom + kTimeLabelHeight;
    for (const double time : kRoundTimes) {
      if (!IsWithin(times_, time) || Y(time) > last - kTimeLabelHeight) continue;
      last = Y(time);
      lines += Fill("M{} {}H{}", kPlotLeft - 4, last, kPlotRight);
      labels +=
          Fill("<text class=y x={} y={}>{}</text>", kPlotLeft - 7, last + 4, page::RoundTime(time));
    }
    return Fill("<path class=grid d='{}'/>{}", lines, labels);
  }

 private:
  double SizeX(double bytes) const {
    return sizes_left_ + (kPlotRight - sizes_left_) * sizes_.Percent(bytes) / 100;
  }

  LogScale sizes_{1, 1};
  LogScale times_{1, 1};
  double unknown_x_ = 0;  // 0: no task needs this column
  double zero_x_ = 0;
  double sizes_left_ = kPlotLeft;
};

Html PointFigures(const Point& point) {
  Html text = Fill("{} {}", point.has_failed() ? "failed after" : "took",
                   page::Span(ToSeconds(point.run_us())));
  if (point.bytes() > 0) text += Fill(" for {}", BytesHtml(point.bytes()));
  if (point.has_expected_us())
    text += Fill(", expected {}", page::Span(ToSeconds(point.expected_us())));
  return text;
}

Html SizeChart(const StageSummary& stage) {
  const Plot plot(stage.costs());
  const auto& points = stage.costs().points();
  const std::vector<int> named = BestIndices(points.size(), kOddTasksNamed, [&](int i) {
    return std::pair(points[i].is_odd(), points[i].run_us());
  });
  Html expected;
  Html marks;
  Html top_marks;
  Html names;
  for (int i = 0, number = 0; i < points.size(); ++i) {
    const Point& point = points[i];
    const double x = plot.X(point);
    const double y = plot.Y(ChartSeconds(point.run_us()));
    if (point.has_expected_us())
      expected += Fill("M{} {}h14", x - 7, plot.Y(ChartSeconds(point.expected_us())));
    const Html title = Fill("<title>{} {}</title>", page::Escape(point.id(), kNameBytesShown),
                            PointFigures(point));
    if (point.has_failed()) {
      top_marks += Fill("<path class=cross d='M{} {}l8 8m0-8l-8 8'>{}</path>", x - 4, y - 4, title);
    } else if (point.is_odd()) {
      top_marks += Fill("<path class=stray d='M{} {}l7 7-7 7-7-7z'>{}</path>", x, y - 7, title);
    } else {
      marks += Fill("<circle cx={} cy={} r=3.5>{}</circle>", x, y, title);
    }
    if (!point.is_odd() || !std::ranges::binary_search(named, i)) continue;
    top_marks += Fill("<text class=number x={} y={}>{}</text>", x + 13, y + 4, ++number);
    names += Fill("<li>{} {}", page::UserText(point.id(), kNameBytesShown), PointFigures(point));
  }
  const uint64_t tasks = stage.ok() + stage.failed();
  const uint64_t drawn = points.size();
  return Fill(
      "<figure><figcaption><b>{}</b> <small>{}{}</small></figcaption><svg viewBox='0 0 360 210' "
      "role=img aria-label='Run times against input sizes'>{}<path class=due d='{}'/>{}{}</svg>{}"
      "</figure>\n",
      page::UserText(stage.name(), kNameBytesShown), drawn < tasks ? Fill("{} of ", drawn) : "",
      page::Plural(tasks, "task"), plot.Axes(), expected, marks, top_marks,
      names.empty() ? "" : Fill("<ol>{}</ol>", names));
}

}  // namespace

Html SizeCharts(const Summary& summary) {
  Html charts;
  for (const StageSummary& stage : summary.stages()) {
    if (!stage.costs().points().empty()) charts += SizeChart(stage);
  }
  if (charts.empty()) return {};
  const auto key = [](const char* mark, const char* text) {
    return Fill("<li><svg viewBox='-7 -7 14 14' aria-hidden=true>{}</svg>{}", mark, text);
  };
  return Fill(
      "<section class=sizes><h2>Run times against input sizes</h2><p class=soft>A size excludes "
      "the files that all tasks of the stage share. Both axes are logarithmic.</p>"
      "<ul class=key>{}{}{}{}</ul><div>\n{}</div></section>\n",
      key("<circle r='3.5'/>", "a task"),
      key("<path class=due d='M-7 0h14'/>", "its expected time"),
      key("<path class=stray d='M0-7l7 7-7 7-7-7z'/>", "an odd time for its size"),
      key("<path class=cross d='M-4-4l8 8m0-8l-8 8'/>", "a failed task"), charts);
}

}  // namespace fanmill::pipeline::views
