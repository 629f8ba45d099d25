// Collects from a cluster what the page and the other reports need besides the controller's report.
#ifndef FANMILL_MONITOR_PAGE_HTML_REPORT_H_
#define FANMILL_MONITOR_PAGE_HTML_REPORT_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "lib/client/cluster.h"
#include "lib/report/timing_report.h"
#include "monitor/page/report_page.h"

namespace fanmill::cli {

// Returns the page. It needs the controller. If the sink or the ventilator does not deliver, the
// page lacks their parts. `facts` has what the caller knows and the cluster does not.
absl::StatusOr<std::string> HtmlReport(client::Cluster& cluster, uint32_t batch,
                                       page::PageFacts facts = {});

// Returns MakeTimingReport(report) with the task numbers that users know, all findings and the
// advice. It asks the ventilator and the sink only if it needs them, and leaves out what they do
// not deliver.
TimingReport AdvisedReport(client::Cluster& cluster, const v1::BatchReport& report,
                           page::PageFacts facts = {});

}  // namespace fanmill::cli

#endif  // FANMILL_MONITOR_PAGE_HTML_REPORT_H_
