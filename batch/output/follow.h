// Follows a batch to its end: gives its results to an Output, remembers what failed.
#ifndef FANMILL_BATCH_OUTPUT_FOLLOW_H_
#define FANMILL_BATCH_OUTPUT_FOLLOW_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "batch/output/failures.h"
#include "batch/output/output.h"
#include "lib/client/cluster.h"
#include "lib/client/problem.h"
#include "lib/client/result_reader.h"
#include "lib/core/range_set.h"
#include "lib/core/task_numbers.h"
#include "lib/transfer/thread_waits.h"

namespace fanmill::cli {

class ReturnedFiles;

// Prints the start or the end of an outage to stderr.
void SayOutage(uint32_t batch, const char* server, bool silent);

// Whoever watches a batch being followed; each may be left out. All are called by the thread that
// follows.
struct Watch {
  std::function<bool()> stop = nullptr;  // asked several times a second: true ends it
  // Each result, parts of outputs too, before the output takes it.
  std::function<void(const client::Result&)> on_result = nullptr;
  // Why no more is read, since the output is full, or why nothing moves; empty: it goes on. Without
  // this it is said on stderr, and so is, in any case, what is the matter where nothing moves.
  std::function<void(const std::string& why, pb::WaitKind)> on_pause = nullptr;
  // Receives the controller's reason while no results arrive, and WAIT_NONE at the next result.
  std::function<void(pb::WaitKind)> on_wait = nullptr;
  // Returns the text to print for the reason why a batch waits.
  std::function<std::string(const pb::BatchProgress&)> reword = &pb::BatchProgress::waiting;
  // The batch was just opened: its sink is waited for though it has never answered.
  bool is_new = false;
  // Only tasks that failed are read, and the sink goes on treating the results as unread.
  bool only_failed = false;
  // Only the tasks at these positions are read, with the same effect on the sink. Followed then
  // describes only these tasks, and has ended when they have.
  std::optional<RangeSet> only_tasks = std::nullopt;
  // With `only_tasks`: the output also takes other batches of the family. Each result then has its
  // task's place in the first batch. The caller finishes the output and the unfinished files.
  const TaskNumbers* in_family = nullptr;
  // Reading goes on from here.
  client::ReadPlace from = {};
  // What was taken can be seen. With a place: all that stands before it, and it is let go of when
  // this returns; without, the output holds something back. An error ends it. Where nobody wants to
  // know, results are let go of as soon as the output has taken them.
  std::function<absl::Status(std::optional<client::ReadPlace>)> on_shown = nullptr;
  // No more is made: what is there is taken, and then it is over, though the batch has not ended.
  std::function<bool()> no_more = nullptr;
  // It gets each result before the output does. Without it, attachments are ignored, and the sink
  // keeps all outputs.
  ReturnedFiles* files = nullptr;
  std::function<decltype(SayOutage)> on_outage = SayOutage;
  // A read has found neither a result nor the end. An error stops the reading.
  std::function<absl::Status(bool sink_replies)> on_idle = nullptr;
  // For the hints. Without a spec, they need a request to the ventilator.
  const pb::Spec* spec = nullptr;
  OptionName name_of = AsTyped;
  // How long the first read waits for a result, and how long each later one does.
  Duration first_wait = Millis(200);
  Duration wait = Millis(200);
};

// The last stretch of the reading, in which the reader was behind the sink. The batch has ended
// somewhere within it. A wait for the reader of stdout is not among its waits.
struct Backlog {
  Instant from{};
  Instant until{};
  ThreadWaits waits;
};

struct Followed {
  // A pipeline ignores the retries of its batches.
  bool is_stage() const { return progress.group() != 0; }

  bool ended = false;        // the batch; false: stopped before its end
  bool over = false;         // that, or no more is made
  bool reader_gone = false;  // because nobody reads stdout any more
  bool deleted = false;      // the results, so that only the causes of failures may be known
  client::BatchEnd end;
  uint64_t failed = 0;   // results that were read
  uint64_t missing = 0;  // tasks that ended, but whose results are damaged
  RangeSet swept;        // their numbers, if the sink has deleted the results. R189
  Failures failures;
  std::vector<Problem> hints;  // about these failures
  pb::BatchProgress progress;  // from the controller, if a task failed or the batch was cancelled
  bool has_skipped = false;    // a task was cancelled for its task of --after-each
  bool can_retry = false;      // `fanmill retry` works for this batch, and has tasks to repeat
  std::string retried;         // the RetriedText of the tasks without success
  Backlog backlog;
};

// Until the end, until watch.stop() returns true, or an error. At the end, all of the output is
// printed. Says on stderr why nothing moves when nothing has for a second. Once the sink has
// answered, or where the batch is new, its silence is waited out, and that is said;
// kFailedPrecondition, with what became of the batch, when the cluster was shut down meanwhile.
absl::StatusOr<Followed> Follow(client::Cluster& cluster, uint32_t batch, Output& output,
                                const Watch& watch);

// The part of Follow that reads and prints. It neither calls Cluster::Listen, nor requests the
// facts that only Conclude needs.
absl::StatusOr<Followed> FollowResults(client::Cluster& cluster, uint32_t batch, Output& output,
                                       const Watch& watch);

// Returns the causes of the batch's failures. Returns nothing if the sink does not reply.
// `withdrawn` is as in CausesOf.
std::optional<std::vector<FailureCause>> ReadCauses(client::Cluster& cluster, uint32_t batch,
                                                    uint64_t withdrawn);

// The failures and the commands that run them again, on stderr.
void SayFailures(const Failures& failures);

// Names on stderr the hosts whose tasks went to others, and the tasks with a late copy.
void SayIncidents(const pb::BatchProgress& batch);

// The exit code of a batch that ended, and the words about it on stderr.
int Conclude(uint32_t batch, const Followed& followed);
int ExitCodeOfBatch(client::Verdict verdict);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_FOLLOW_H_
