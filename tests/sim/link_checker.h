// Checks that a full link only slows the work down. Without a fault, no payload is sent twice, and
// the batches end near their floor. After faults, they end as if they had begun then.
//
// It recognises payload by its filler bytes, so it needs no knowledge of flows. It does nothing in
// a plan without links.
#ifndef FANMILL_TESTS_SIM_LINK_CHECKER_H_
#define FANMILL_TESTS_SIM_LINK_CHECKER_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/message.h"
#include "tests/sim/checker.h"
#include "tests/sim/faults.h"
#include "tests/sim/scheduler.h"

namespace fanmill::sim {

struct Traffic {
  // the time that the payload with TCP's headers needs on the links, or the work on the slots
  Duration floor{};
  uint64_t payload_bytes = 0;         // that have to cross a link
  uint64_t carried_bytes = 0;         // by all links, in both directions
  uint64_t sink_bytes_max = 0;        // in its memory
  std::map<uint32_t, Duration> took;  // by plan, until its client has read all results
  Instant closed{};                   // The sink has closed the last batch.
  Duration kill_took{};               // from a cancel until the last worker stops its tasks
  std::vector<std::pair<Instant, std::string>> notices;
};

class LinkChecker {
 public:
  LinkChecker(Scheduler& scheduler, const ClusterPlan& plan, const Faults& faults, Checker& checker,
              Coverage& coverage);

  void OnSends(HostId host, const Outgoing& outgoing);
  void OnNotice(const std::string& notice);
  void OnSinkHolds(uint64_t bytes);
  void OnSinkCloses() { traffic_.closed = scheduler_.now(); }
  Traffic CheckEnd(uint64_t carried_bytes);

  // Returns the time that the batches may need after the last one has opened.
  Duration allowed() const { return allowed_; }

 private:
  struct Moves {
    uint64_t tasks = 0;
    uint64_t recalled_tasks = 0;  // These may still follow.
    uint64_t argument_bytes = 0;  // of each task
  };

  void AddWorkerLinks(Duration work, Duration slot_time);
  Duration TimeOfSeparateLinks(Duration work, uint64_t up, uint64_t down) const;
  void AddStage(Duration time);
  void AddTransfer(uint64_t bytes, uint64_t kbit_per_s);
  Duration SlowestTail() const;
  void CountPlan();
  void AllowReturned(const pb::LeaseReport& report);

  const Scheduler& scheduler_;
  const ClusterPlan& plan_;
  const Faults& faults_;
  Checker& checker_;
  Coverage& coverage_;
  Traffic traffic_;
  Duration allowed_{};
  std::map<Channel, uint64_t> needed_bytes_;
  std::map<Channel, uint64_t> sent_bytes_;
  std::map<uint64_t, uint64_t> returned_tasks_;  // by chunk
  std::map<uint32_t, Moves> moves_;              // by batch
  Instant cancelled_ = kNever;
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_LINK_CHECKER_H_
