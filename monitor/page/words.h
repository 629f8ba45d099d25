// Numbers, times and axes as the page writes them. All times are in seconds.
#ifndef FANMILL_MONITOR_PAGE_WORDS_H_
#define FANMILL_MONITOR_PAGE_WORDS_H_

#include <cstdint>
#include <vector>

#include "monitor/page/html.h"

namespace fanmill::page {

Html Fixed(double value, int decimals);          // "2.00"
Html Count(uint64_t number);                     // "5,000"
Html Plural(uint64_t number, const char* noun);  // "1 task", "5,000 tasks"
// Three figures or two units, never broken over two lines: "14.5 s", "2 min 14 s".
Html Span(double seconds);
Html Share(double part, double whole);  // "87%", "9.4%", "<0.1%"
Html Times(double ratio);               // "1.7 times"
Html Date(uint64_t unix_us);            // a <time> element, in UTC
// "a", "a and b", "a, b and c", "a, b, c and 4 more".
Html Enumerate(const std::vector<Html>& items);

// The labels of an .axis from 0 to `end_s`.
Html TimeAxis(double end_s);

// Places values between `low` and `high` on a logarithmic axis.
class LogScale {
 public:
  LogScale(double low, double high);
  double Percent(double value) const;  // from 0 to 100
  // Round values inside the range: powers of ten, and their doubles and halves if there is room.
  std::vector<double> Ticks() const;

 private:
  double low_;  // logarithms
  double high_;
};

Html RoundTime(double seconds);  // for a tick: "200 ms", "10 s"
// A label of an .axis. It stays inside the axis at both ends.
Html AxisLabel(double percent, const Html& text, bool only_if_wide = false);

}  // namespace fanmill::page

#endif  // FANMILL_MONITOR_PAGE_WORDS_H_
