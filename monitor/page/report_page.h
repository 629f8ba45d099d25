// The report of a batch as one HTML page that loads nothing and sends nothing. Its headings are
// findings, and it needs no script. Its size does not grow beyond 10,000 attempts.
//
// The page leaves out each section for which it lacks the data.
#ifndef FANMILL_MONITOR_PAGE_REPORT_PAGE_H_
#define FANMILL_MONITOR_PAGE_REPORT_PAGE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "proto/details.pb.h"

namespace fanmill::page {

struct PageFacts {
  v1::BatchReport report;
  v1::BatchDetails details;  // of the extent ALL; empty if the sink sent none
  bool sink_failed = false;  // the request for the details failed
  std::string command;       // empty: unknown
  // The input values of TasksNamedOnPage(). A task that is missing here appears by its number.
  std::map<uint64_t, std::string> values;
  // Returns the number under which the user knows a task.
  std::function<uint64_t(uint64_t task)> number = [](uint64_t task) { return task + 1; };
  double start_delay_s = 0;      // `fanmill run --delay`
  bool stopped = false;          // the batch has not ended, but nothing runs it any more
  bool resumed = false;          // its times count from several starts, so they share no axis
  bool lacks_numbers = false;    // `number` counts positions, although the batch has other numbers
  bool costs_only_rank = false;  // as in Spec
  bool is_local = false;         // it ran in `fanmill run`, so no later command can name the batch
  std::string joblog;            // the path that `fanmill run --joblog` wrote; empty: none
  std::string halted;  // the reason if `fanmill run` halted it; the controller does not know that
};

// Returns the few tasks whose input values the page can show.
std::set<uint64_t> TasksNamedOnPage(const v1::BatchDetails& details);

std::string ReportPage(const PageFacts& facts);

}  // namespace fanmill::page

#endif  // FANMILL_MONITOR_PAGE_REPORT_PAGE_H_
