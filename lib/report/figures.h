// Times and shares as both reports for people print them.
#ifndef FANMILL_LIB_REPORT_FIGURES_H_
#define FANMILL_LIB_REPORT_FIGURES_H_

#include <cstdint>
#include <string>

#include "lib/report/timing_report.h"

namespace fanmill {

// 0 if the whole is 0.
double Percent(uint64_t part, uint64_t whole);

// Three figures or so, in the unit that suits: "812 us", "12.3 ms", "4.56 s".
std::string Short(uint64_t us);

// "waiting for tasks"
const char* CauseWords(Cause cause);

// "joined", "died (signal 9)". May contain user data. Empty for an unknown kind of event.
std::string WorkerEventText(const v1::WorkerEvent& event);

// Two lines, as the ZeroMQ Guide prints them: "Total elapsed time: 1000 msec".
std::string ExpectedLine(const TimingReport& report);
std::string ElapsedLine(const TimingReport& report);

// Returns the lines for the CPU time and the peak memory, as far as they are known. With `narrow`,
// the memory takes two lines.
std::string UsageLines(const TimingReport& report, bool narrow);

// Returns the lines of TimingReport::advice, after an empty line. They fit 40 columns, unless the
// option names a long path.
std::string AdviceLines(const TimingReport& report);

}  // namespace fanmill

#endif  // FANMILL_LIB_REPORT_FIGURES_H_
