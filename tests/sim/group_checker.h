// GroupChecker watches one ventilator, which may hand out only the durable tasks of a group. It
// checks the order of the ranks only on request, because most options and faults change it. R208
#ifndef FANMILL_TESTS_SIM_GROUP_CHECKER_H_
#define FANMILL_TESTS_SIM_GROUP_CHECKER_H_

#include <cstdint>
#include <map>

#include "lib/core/message.h"
#include "proto/records.pb.h"
#include "tests/sim/checker.h"
#include "tests/sim/coverage.h"

namespace fanmill::sim {

class GroupChecker {
 public:
  GroupChecker(Checker& checker, Coverage& coverage, bool checks_ranks)
      : checker_(checker), coverage_(coverage), checks_ranks_(checks_ranks) {}

  void OnStart(uint64_t durable_rows);
  void OnReceives(const Message& message);
  void OnSends(const Message& message);

 private:
  struct Stage {
    uint64_t RankOf(uint64_t task, uint64_t declared) const;

    v1::Estimates estimates;
    uint64_t durable = 0;
    bool has_started = false;
    std::map<uint64_t, uint64_t> unsent;  // the rank of each such durable task
  };

  void ApplyRows(uint64_t through);
  void CheckChunk(const v1::TaskChunk& chunk, Stage& stage);
  void CheckRank(uint64_t rank);

  Checker& checker_;
  Coverage& coverage_;
  const bool checks_ranks_;
  std::map<uint64_t, v1::ManifestRecord> pending_;  // by sequence
  std::map<uint32_t, Stage> stages_;                // by batch
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_GROUP_CHECKER_H_
