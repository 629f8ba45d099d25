#include "lib/report/cause_words.h"

#include <algorithm>

namespace fanmill {
namespace {

constexpr CauseWords kCauseWords[kCauses] = {
    {Cause::kStarting, "starting", "starting workers", "starting up", "starting",
     "<code>--min-workers</code> waits for late workers"},
    {Cause::kWaiting, "waiting", "waiting for tasks", "waiting for values", "waiting",
     "the tasks did not arrive fast enough"},
    {Cause::kBackingOff, "backing_off", "waiting to retry", "waiting to retry", "backing-off",
     "<code>--retry-delay</code> sets this time"},
    {Cause::kTransferring, "transferring", "transferring tasks", "waiting to start", "idle",
     "this share falls if each task does more work"},
    {Cause::kHandling, "handling", "handling tasks (overhead)", "between two tasks", "handling",
     "between two tasks, or in attempts without a result"},
    {Cause::kStopped, "stopped", "cancelled attempts", "stopped tasks", "stopped", ""},
    {Cause::kRetrying, "retrying", "failed attempts (retried)", "failed attempts", "again", ""},
    {Cause::kOtherBatch, "other_batch", "running other batches", "other work", "other-batch",
     "other batches shared these slots"},
    {Cause::kTail, "tail", "tail: no tasks left", "no tasks left", "tail",
     "the slots waited for the last tasks to end"},
    {Cause::kDraining, "draining", "draining workers", "stopping", "draining", ""},
    {Cause::kPaused, "paused", "paused", "paused", "paused", "until <code>fanmill resume</code>"},
    {Cause::kLimited, "limited", "limited by --max-running", "at the limit of tasks", "limited",
     ""},
    {Cause::kUnfit, "unfit", "tasks did not fit", "tasks did not fit", "unfit", ""},
    {Cause::kReserved, "reserved", "reserved for a wider task", "waiting for free CPUs", "reserved",
     "another batch needed several slots at once"},
    {Cause::kBlocked, "blocked", "waiting for --after-each", "waiting for other tasks", "blocked",
     ""},
    {Cause::kFiles, "files", "waiting for files", "waiting for files", "files",
     "the files of a task had not arrived yet"},
    {Cause::kSoftware, "software", "waiting for software", "waiting for software", "software",
     "a host fetches and unpacks it once, and keeps it for later batches"},
};
static_assert(std::ranges::is_sorted(kCauseWords, {}, &CauseWords::cause),
              "Each cause needs a row, in the order of the enum.");

}  // namespace

const CauseWords& WordsOf(Cause cause) { return kCauseWords[static_cast<size_t>(cause)]; }

std::string_view CauseName(Cause cause) { return WordsOf(cause).name; }

}  // namespace fanmill
