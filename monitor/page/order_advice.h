// Decides whether the reports recommend to start the longest tasks first, and with which option.
#ifndef FANMILL_MONITOR_PAGE_ORDER_ADVICE_H_
#define FANMILL_MONITOR_PAGE_ORDER_ADVICE_H_

#include <cstddef>
#include <optional>

#include "lib/report/timing_report.h"
#include "monitor/page/batch_view.h"

namespace fanmill::page {

inline constexpr size_t kOptionBytesMax = 1024;

// Returns false if no order could have saved enough time. It needs no details.
bool MayAdviseOrder(const TimingReport& timing);

// Returns nothing if the replay finds only a small gain, if the declared costs already ranked the
// tasks well, or if the run times of the tasks are deleted.
std::optional<OrderAdvice> AdviseOrder(const BatchView& batch);

}  // namespace fanmill::page

#endif  // FANMILL_MONITOR_PAGE_ORDER_ADVICE_H_
