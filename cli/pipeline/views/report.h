// The report explains the elapsed time of a pipeline's run. All functions accept any Summary, also
// a damaged one, and end their text with a newline. Only the JSON has every link of a long chain.
#ifndef FANMILL_CLI_PIPELINE_VIEWS_REPORT_H_
#define FANMILL_CLI_PIPELINE_VIEWS_REPORT_H_

#include <string>

#include "cli/pipeline/views/status.h"

namespace fanmill::pipeline {

std::string ReportText(const Summary& summary);
std::string ReportJson(const Summary& summary);
// Returns one page, which has no script and loads nothing.
std::string ReportHtml(const Summary& summary);

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_VIEWS_REPORT_H_
