// ItemRecord: how the tasks of one batch end with each item, such as a GPU. It decides which items
// a task avoids. It bars items only while some ready worker has enough others, so no task waits for
// an item that does not exist. R201, R202
#ifndef FANMILL_VENTILATOR_BATCH_ITEM_RECORD_H_
#define FANMILL_VENTILATOR_BATCH_ITEM_RECORD_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lib/core/items_text.h"
#include "ventilator/batch/host_record.h"

namespace fanmill::ventilator {

// A worker is named by its incarnation. `tried` is null for a task that has had no trouble.
class ItemRecord {
 public:
  // The arguments outlive it. `hosts` keeps its deadlines.
  ItemRecord(const ReadyHosts& ready, const Needs& needs, HostRecord& hosts)
      : ready_(ready), needs_(needs), hosts_(hosts) {}

  void OnFinished(Instant now, uint64_t worker, const pb::Finished& finished);
  // The task has failed with these items. REQUIRES: `tried` has the host of that failure.
  void OnFailure(Instant now, uint64_t worker, const std::string& items, TriedHosts& tried);

  // Returns the items of the worker that the task must not get now.
  ItemLabels Barred(Instant now, uint64_t worker, TriedHosts* tried) const;
  // Returns those items, and then the ones that it should get last, as in TaskChunk.avoided.
  std::vector<std::string> Avoided(Instant now, uint64_t worker, TriedHosts* tried) const;
  // Returns true if the other items suffice for a task. REQUIRES: the offer suits the batch.
  bool HasItemsBesides(const Amounts& offer, const ItemLabels& barred) const;
  // Returns the worker's items that are set aside, also those whose test is due.
  ItemLabels SetAside(uint64_t worker) const;

  // Returns a sentence for each item that is set aside.
  std::vector<std::string> Describe() const;

 private:
  // The sets of items that a task may avoid. Each contains the one before it.
  enum class Caution : uint8_t {
    kSetAside,
    kTried,     // and those with which this task has failed
    kUnproven,  // and those with which no task has succeeded, but one has failed
  };
  // The attempts up to the last success. A broken item thus cannot excuse another one.
  struct Ends {
    double all = 0;
    double failed = 0;
  };
  struct Streak {
    uint64_t failures = 0;
    Instant test_at = kNever;  // kNever: the item is not set aside
    Duration test_wait{0};
    uint64_t successes = 0;  // of the batch, when that wait began

    bool IsSetAside() const { return test_at != kNever; }
  };
  struct Items {  // of one worker, by label
    std::map<std::string, Ends> ends;
    std::map<std::string, Streak> streaks;
  };
  struct Search {
    Instant at = kNever;
    const TriedHosts* tried = nullptr;
    uint64_t workers = 0;  // ReadyHosts::version
    std::optional<Caution> caution = {};
  };

  void OnItemOk(Items& items, const std::string& label);
  void OnItemFailed(Instant now, Items& items, const std::string& label);
  void FadeEnds();
  const Items& ItemsOf(uint64_t worker) const;
  ItemLabels Suspects(Instant now, uint64_t worker, const TriedHosts* tried, Caution caution) const;
  std::optional<Caution> CautionFor(Instant now, TriedHosts* tried) const;
  bool HasPlace(Instant now, TriedHosts* tried, Caution caution) const;

  const ReadyHosts& ready_;
  const Needs& needs_;
  HostRecord& hosts_;
  std::map<uint64_t, Items> workers_;
  Ends ends_;  // the sum over all items
  uint64_t successes_ = 0;
  mutable Search last_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_ITEM_RECORD_H_
