// The report explains the elapsed time of a pipeline's run. All functions accept any Summary, also
// a damaged one, and end their text with a newline. Only the JSON has every link of a long chain.
#ifndef FANMILL_PIPELINE_VIEWS_REPORT_H_
#define FANMILL_PIPELINE_VIEWS_REPORT_H_

#include <string>

#include "pipeline/views/status.h"

namespace fanmill::pipeline {

// Returns true if a task of the run has ended.
bool HasTimes(const Summary& summary);
// Returns true if the run is over, and has no task or failure to report.
bool WasIdle(const Summary& summary);

// If the last run was idle, `earlier` is the last one with times, if any. The text and the page
// then show that run, and the JSON has both.
std::string ReportText(const Summary& last, const Summary* earlier = nullptr);
std::string ReportJson(const Summary& last, const Summary* earlier = nullptr);
// Returns one page, which has no script and loads nothing.
std::string ReportHtml(const Summary& last, const Summary* earlier = nullptr);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_VIEWS_REPORT_H_
