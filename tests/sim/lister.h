// A Lister is a simulated user who lists all batches again and again, page by page. It checks that
// no list has a batch twice, or omits one that an earlier and a later list have. R174
#ifndef FANMILL_TESTS_SIM_LISTER_H_
#define FANMILL_TESTS_SIM_LISTER_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "lib/core/node.h"
#include "lib/core/wire.h"
#include "tests/sim/checker.h"

namespace fanmill::sim {

class Lister final : public Node {
 public:
  Lister(Checker& checker, uint64_t epoch, std::string controller)
      : checker_(checker), controller_(std::move(controller)), self_{pb::CLIENT, epoch, 0} {}

  void Start(Instant now, Outbox& outbox) override { Tick(now, outbox); }
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;
  Instant NextDeadline() const override { return next_; }
  bool Done() const override { return false; }
  void CheckInvariants() const override {}
  const std::map<std::string, uint64_t>& Counters() const override { return counters_; }

 private:
  void AskForPage(uint32_t from, Outbox& outbox);
  void CheckList();

  Checker& checker_;
  const std::string controller_;
  const Identity self_;
  Instant next_{};
  uint64_t request_ = 0;
  bool is_answered_ = false;
  std::pair<uint64_t, uint64_t> epochs_;  // of the controller and the ventilator
  bool is_whole_ = false;                 // All pages so far have come from these epochs.
  std::set<uint32_t> listed_;             // in the pages so far
  std::set<uint32_t> ever_listed_;        // in the whole lists of these epochs
  std::set<uint32_t> omitted_;            // by one of these lists, after another had them
  std::map<std::string, uint64_t> counters_;
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_LISTER_H_
