// The words and the colour with which the reports show each cause of lost time.
#ifndef FANMILL_LIB_REPORT_CAUSE_WORDS_H_
#define FANMILL_LIB_REPORT_CAUSE_WORDS_H_

#include "lib/report/timing_report.h"

namespace fanmill {

struct CauseWords {
  Cause cause;
  const char* name;        // in JSON and metrics
  const char* in_cluster;  // in the report of a batch, and on the report page
  const char* in_run;      // in the report of fanmill run
  const char* colour;      // a variable of the page's style sheets
  const char* hint_html;   // The page shows it if CauseHint is empty.
};

const CauseWords& WordsOf(Cause cause);

}  // namespace fanmill

#endif  // FANMILL_LIB_REPORT_CAUSE_WORDS_H_
