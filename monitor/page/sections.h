// The sections of the report page. Each function returns a section without a title if the batch
// has no data for it.
#ifndef FANMILL_MONITOR_PAGE_SECTIONS_H_
#define FANMILL_MONITOR_PAGE_SECTIONS_H_

#include <cstddef>

#include "monitor/page/batch_view.h"
#include "monitor/page/html.h"

namespace fanmill::page {

inline constexpr size_t kCausesShownMax = 12;
inline constexpr size_t kExamplesPerCause = 2;

struct Section {
  Html title;  // a finding
  Html body;
  size_t height = 0;  // an estimate in pixels, to balance two columns
};

// timeline.cc. `other_bytes`: the size of the rest of the page.
Section TimelineSection(const BatchView& batch, size_t other_bytes);

// lost_time.cc
Section LostTimeSection(const BatchView& batch);
Section OwnerSection(const BatchView& batch);
// The slot time by cause, and the best possible time, as bars on the scale of the timeline.
Html SortedTime(const BatchView& batch);

Section FailureSection(const BatchView& batch);  // failures.cc

// advice.cc
Section ReplaySection(const BatchView& batch);
Section MoreSlotsSection(const BatchView& batch);

Section WorkerSection(const BatchView& batch);    // workers.cc
Section FileSection(const BatchView& batch);      // workers.cc
Section DeclaredSection(const BatchView& batch);  // declared.cc

Section UsageSection(const BatchView& batch);  // usage.cc

// task_times.cc
Section TaskTimeSection(const BatchView& batch);
Section SlowestSection(const BatchView& batch);

}  // namespace fanmill::page

#endif  // FANMILL_MONITOR_PAGE_SECTIONS_H_
