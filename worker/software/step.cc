#include "worker/software/step.h"

#include "absl/strings/numbers.h"

namespace fanmill {

absl::StatusOr<ProgramResult> RunStep(ProgramCall call, Duration time_limit,
                                      const TransferWatch& watch) {
  constexpr std::string_view kMark = "\nexit ";
  call.argv.insert(call.argv.begin(), {"/bin/sh", "-c", R"("$@"; printf '\nexit %d' $?)", "sh"});
  absl::Status watched;
  absl::StatusOr<ProgramResult> ran =
      RunProgram(call, time_limit, [&] { return !(watched = watch({})).ok(); });
  if (!watched.ok()) return watched;
  if (!ran.ok()) return ran;
  const size_t mark = ran->output.rfind(kMark);
  if (mark == std::string::npos ||
      !absl::SimpleAtoi(ran->output.substr(mark + kMark.size()), &ran->code))
    return absl::AbortedError("a signal has killed the preparation of the software; try again");
  ran->output = ran->output.substr(0, mark);
  return ran;
}

}  // namespace fanmill
