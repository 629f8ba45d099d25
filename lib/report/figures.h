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

// Returns the reason for the cause or its cure, such as "raise --max-running above 4". The text is
// printable and has at most 72 bytes. It is empty if the name of the cause is all that is known.
std::string CauseHint(const TimingReport& report, Cause cause);

// Returns the resource that was scarce for most of Cause::kUnfit, as in IdleCause, or an empty
// text.
std::string ScarcestOf(const TimingReport& report);

// "joined", "died (signal 9)". May contain user data. Empty for an unknown kind of event.
std::string WorkerEventText(const v1::WorkerEvent& event);

// Two lines, as the ZeroMQ Guide prints them: "Total elapsed time: 1000 msec".
std::string ExpectedLine(const TimingReport& report);
std::string ElapsedLine(const TimingReport& report);

// Returns the lines for the CPU time and the peak memory, as far as they are known, and their
// comparison with the needs. With `narrow`, they fit 40 columns.
std::string UsageLines(const TimingReport& report, bool narrow);

// Returns the lines of TimingReport::advice, after an empty line. They fit 40 columns, unless the
// option names a long path.
std::string AdviceLines(const TimingReport& report);

}  // namespace fanmill

#endif  // FANMILL_LIB_REPORT_FIGURES_H_
