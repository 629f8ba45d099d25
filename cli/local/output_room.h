// OutputRoom: the disk that the outputs of a run may take, on their way to the sink and while they
// wait for their turn (-k), and when it is too little. For a while they are there twice: where they
// come from, or wait, and in the sink's ledger.
#ifndef FANMILL_CLI_LOCAL_OUTPUT_ROOM_H_
#define FANMILL_CLI_LOCAL_OUTPUT_ROOM_H_

#include <cstdint>

#include "absl/status/status.h"
#include "cli/local/kept_run.h"
#include "lib/core/instant.h"
#include "lib/os/clock.h"
#include "lib/terminal/progress_line.h"

namespace fanmill::cli {

class OutputRoom {
 public:
  // The run outlives it.
  explicit OutputRoom(const KeptRun& kept) : kept_(kept) {}

  // Of results, above which no more tasks are handed out. Whoever goes on with a run has some in
  // any case, for it begins with the task for which all others wait.
  uint64_t LedgerBytesMax() const;

  // Returns how many bytes of printed results may stay in the ledger for --all-output. `held`:
  // bytes that the run has there. `reads_all`: the run reads them again, and the same ones stay.
  uint64_t PrintedBytesMax(uint64_t held, bool reads_all) const;

  // Of results that have not come to the sink yet, above which no task begins.
  uint64_t SpoolBytesMax() const;

  // To be asked several times a second, but while the output finds no taker. `taken`: so many
  // results and parts of them were read. An error: there is no room for what is under way, and
  // nothing moves that could make some; where `outputs_wait`, they do for the task whose `turn` it
  // is.
  absl::Status Look(const ProgressFacts& facts, uint64_t taken, bool outputs_wait, uint64_t turn);

 private:
  const KeptRun& kept_;
  uint64_t done_ = 0;   // when it was last asked
  uint64_t taken_ = 0;  // likewise
  Instant asked_ = Now();
  Instant moved_ = Now();  // that something moved, or could
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_OUTPUT_ROOM_H_
