#include "cli/local/output_room.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fanmill::cli {
namespace {

// With less the disk is full for the ledger, which leaves some to others.
constexpr uint64_t kFreeBytesMin = uint64_t{96} << 20;
// What stays free beside that for results that are under way, and for the ledger's log.
constexpr uint64_t kUnderWayBytes = uint64_t{96} << 20;
// What there is stands there twice, and so will this and the results that are under way then.
constexpr uint64_t kGoOnBytes = uint64_t{8} << 20;
// Of the free disk, for what has not come to the sink yet: each slot may add one more output.
constexpr uint64_t kSpoolPart = 8;
constexpr uint64_t kSpoolBytesMin = uint64_t{8} << 20;
constexpr uint64_t kPrintedBytesMax = uint64_t{1} << 30;
constexpr uint64_t kPrintedPart = 4;  // of the free disk, so that kept runs never fill it
constexpr Duration kStuckAfter = Seconds(5);
// Since it was last asked: then the output was in the way.
constexpr Duration kPrintedAfter = Millis(500);

}  // namespace

uint64_t OutputRoom::LedgerBytesMax() const {
  const uint64_t held = kept_.Bytes();
  const uint64_t room = kept_.FreeBytes() + held;
  return std::max((room - std::min(room, kFreeBytesMin + kUnderWayBytes)) / 2, held + kGoOnBytes);
}

uint64_t OutputRoom::PrintedBytesMax(uint64_t held, bool reads_all) const {
  const uint64_t free = kept_.FreeBytes();
  const uint64_t spare = free - std::min(free, kKeptFreeBytesMin);
  const uint64_t most = std::min(spare / kPrintedPart, kPrintedBytesMax);
  return reads_all ? std::max(most, held) : most - std::min(most, held);
}

uint64_t OutputRoom::SpoolBytesMax() const {
  return std::max(kept_.FreeBytes() / kSpoolPart, kSpoolBytesMin);
}

absl::Status OutputRoom::Look(const ProgressFacts& facts, uint64_t taken, bool outputs_wait,
                              uint64_t turn) {
  const Instant now = Now();
  const bool ended = std::exchange(done_, facts.done) != facts.done;
  const bool read = std::exchange(taken_, taken) != taken;
  const bool moves = facts.running > 0 || ended || read;
  const bool printed = now - std::exchange(asked_, now) >= kPrintedAfter;
  const bool disk_full = kept_.FreeBytes() < kFreeBytesMin;
  if (moves || printed || !facts.is_sink_full || (!disk_full && !outputs_wait)) moved_ = now;
  if (now - moved_ < kStuckAfter) return absl::OkStatus();
  if (disk_full) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "the disk is full, and part of the output is not stored yet; free some space in ",
        kept_.path()));
  }
  return absl::ResourceExhaustedError(
      absl::StrCat("no space left to run task ", turn + 1,
                   ": the outputs that wait for it fill their half of the disk. Resuming the run "
                   "frees this space"));
}

}  // namespace fanmill::cli
