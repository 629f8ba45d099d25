// Collects what the report page needs from a cluster, and writes the page.
#ifndef FANMILL_CLI_PAGE_HTML_REPORT_H_
#define FANMILL_CLI_PAGE_HTML_REPORT_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "cli/page/report_page.h"
#include "lib/client/cluster.h"

namespace fanmill::cli {

// Returns the page. It needs the controller. If the sink or the ventilator does not deliver, the
// page lacks their parts. `facts` has what the caller knows and the cluster does not.
absl::StatusOr<std::string> HtmlReport(client::Cluster& cluster, uint32_t batch,
                                       page::PageFacts facts = {});

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_PAGE_HTML_REPORT_H_
