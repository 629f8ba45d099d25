// The reply to GET /state: everything that the page draws. docs/reference/dashboard.md lists the
// fields.
#ifndef FANMILL_MONITOR_DASHBOARD_STATE_JSON_H_
#define FANMILL_MONITOR_DASHBOARD_STATE_JSON_H_

#include <cstddef>
#include <string>

#include "monitor/dashboard/watch.h"

namespace fanmill::dashboard {

inline constexpr size_t kWorkersShownMax = 40;
inline constexpr size_t kOwnersShownMax = 12;
inline constexpr size_t kCausesShownMax = 12;

// Every text in it has passed Printable. The caller supplies the text of a batch's options, because
// the table of terms is not pure code.
std::string StateJson(const View& view, std::string (*options_of)(const v1::BatchProgress&));

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_STATE_JSON_H_
