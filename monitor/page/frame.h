// The top and the end of a report page, which the reports of a batch and of a pipeline share.
#ifndef FANMILL_MONITOR_PAGE_FRAME_H_
#define FANMILL_MONITOR_PAGE_FRAME_H_

#include <vector>

#include "lib/report/findings.h"
#include "monitor/page/html.h"

namespace fanmill::page {

struct Sign {
  const char* style;  // a class of report.css
  const char* path;   // the symbol
};
inline constexpr Sign kSignGood = {"good", "M5.4 10.4l3.1 3.2 6.1-6.9"};
inline constexpr Sign kSignBad = {"bad", "M6 6l8 8M14 6l-8 8"};
inline constexpr Sign kSignRunning = {"open", "M10 5v5l3.5 2.5"};
inline constexpr Sign kSignStopped = {"open", "M5 10h10"};

struct Verdict {
  Sign sign;
  Html headline;
};

// Returns the page up to its headline. The caller closes the <header>.
Html PageTop(const Html& name, const Html& top_line, const Verdict& verdict,
             const Html& more_style = {});
// Returns the list that follows the headline, or nothing.
Html FindingsList(const std::vector<Finding>& findings);
Html PageEnd(const Html& script = {});

}  // namespace fanmill::page

#endif  // FANMILL_MONITOR_PAGE_FRAME_H_
