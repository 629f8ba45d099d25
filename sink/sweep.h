// OutputSweep: finds the rows with outputs that a reader has used, when the sink needs their space.
// It reads the rows again, so a batch costs nothing until then. R189
#ifndef FANMILL_SINK_SWEEP_H_
#define FANMILL_SINK_SWEEP_H_

#include <cstdint>
#include <optional>

#include "sink/batches.h"
#include "sink/reads.h"

namespace fanmill {

class OutputSweep {
 public:
  // Its reads have this token. Those of results count from 1, and those of the store from 2^63.
  static constexpr uint64_t kToken = uint64_t{1} << 62;

  OutputSweep(Batches& batches, const Reads& reads) : batches_(batches), reads_(reads) {}

  // Starts a search for so many bytes of successes. Returns false if no row is left to search.
  // REQUIRES: no search is running.
  bool Begin(const Batch& batch, uint64_t bytes, Outbox& outbox);
  // Starts a search for the outputs of all attempts of the ended tasks, and in a stalled batch also
  // for those of late results and the other failed attempts. Returns false unless the reader has
  // used all ends, and the search can find more than the last one. It deletes nothing if it finds
  // less than `bytes_min`. REQUIRES: no search is running.
  bool BeginWithFailures(const Batch& batch, uint64_t bytes_min, const LedgerScene& scene);
  bool is_running() const { return batch_ != 0; }
  // Returns the rows to delete, and asks for the next page unless the search is over.
  SpentRows OnRows(const JournalRows& page, Instant now, Outbox& outbox);

 private:
  // The rows go together, so that no failure keeps only some of its rows.
  struct WithFailures {
    RangeSet ended;
    bool with_retried;
    uint64_t through;
    SpentRows spent;
  };

  void Read(uint32_t batch, uint64_t from, Outbox& outbox);
  uint64_t EndOf(const Batch& batch) const;

  Batches& batches_;
  const Reads& reads_;
  uint32_t batch_ = 0;
  uint64_t wanted_bytes_ = 0;
  std::optional<WithFailures> with_failures_;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_SWEEP_H_
