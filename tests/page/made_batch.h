// Batches that never ran, as the controller and the sink would report them.
#ifndef FANMILL_TESTS_PAGE_MADE_BATCH_H_
#define FANMILL_TESTS_PAGE_MADE_BATCH_H_

#include <cstdint>
#include <functional>
#include <string>

#include "monitor/page/report_page.h"

namespace fanmill::page {

// The tasks go in their order to the slot that is free first. Workers are node1, node2 and so on.
struct Plan {
  using ByTask = std::function<uint64_t(uint64_t task)>;

  uint64_t tasks = 100;
  uint32_t workers = 2;
  uint32_t slots = 2;  // of each worker
  ByTask run_us = [](uint64_t) { return 100'000; };
  ByTask cost_us = [](uint64_t) { return 0; };
  ByTask exit_code = [](uint64_t) { return 0; };  // a task that fails has two attempts
  uint32_t span = 1;                              // this many equal tasks go to a slot at once
  uint64_t gap_us = 200;                          // between two attempts in a slot
  bool retry_follows = false;  // in the same slot; otherwise the two attempts can overlap
  double first_worker_slowness = 1;
  uint64_t last_worker_dies_us = 0;  // 0: it stays
  std::string text;                  // is appended to all user text
};

PageFacts MakeBatch(const Plan& plan);
// Gives the tasks 97 % of their run time as CPU time, and peaks of 1.9 GiB. The third has 6.2 GiB.
void AddUsage(PageFacts& facts);
// Gives each task `cpus` CPUs and 16 GiB, and each worker `cpus` times its slots.
void Widen(PageFacts& facts, uint32_t cpus);
// Adds four slots to each worker. Batches of alice hold one, and three lack a gpu.
void AddSharing(PageFacts& facts, const std::string& text);

// 5,000 tasks of different lengths on 4 workers, with failures, a slow worker and a death.
Plan EventfulPlan();
// The same, with 100 million tasks on this many workers.
Plan HugePlan(uint32_t workers);

inline constexpr char kHostileText[] =
    "</script><script>document.title='broken'</script><img src=x "
    "onerror=\"document.title='broken'\">"
    "'\"&{}\xe2\x80\xae\x1b\xff";

}  // namespace fanmill::page

#endif  // FANMILL_TESTS_PAGE_MADE_BATCH_H_
