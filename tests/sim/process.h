// One simulated process: a node, its disk, its executor, its clock. It does what the production
// loop does with the node's messages, and suffers what operating systems do to processes: it
// crashes between any two messages and at any disk write, is stopped for a while, and its clock
// leaps. Every life has a clock and an epoch of its own.
#ifndef FANMILL_TESTS_SIM_PROCESS_H_
#define FANMILL_TESTS_SIM_PROCESS_H_

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/node.h"
#include "tests/sim/checker.h"
#include "tests/sim/copy_checker.h"
#include "tests/sim/disk.h"
#include "tests/sim/executor.h"
#include "tests/sim/faults.h"
#include "tests/sim/gang_checker.h"
#include "tests/sim/grant_checker.h"
#include "tests/sim/group_checker.h"
#include "tests/sim/link_checker.h"
#include "tests/sim/network.h"
#include "tests/sim/scheduler.h"

namespace fanmill {
class Ledger;
}  // namespace fanmill

namespace fanmill::sim {

// What all processes of one run share.
struct World {
  Scheduler& scheduler;
  Random& random;
  const Faults& faults;
  const ClusterPlan& plan;
  Coverage& coverage;
  Checker& checker;
  CopyChecker& copies;
  GrantChecker& grants;
  GangChecker& gangs;
  FileChecker& files;
  LinkChecker& links;
  Network& network;
  std::array<uint64_t, 128>& bodies;     // messages that arrived, by the envelope's body
  std::vector<std::string>* transcript;  // null: none wanted
};

class Process {
 public:
  struct Setup {
    HostId host;
    std::string name;
    pb::Role role;
    std::vector<Channel> binds = {};  // at Endpoint(host, channel)
    bool may_crash = false;
    bool comes_back = true;   // after a crash
    uint32_t worker = 0;      // its index in the plan, if it is one
    bool is_old = false;      // as in WorkerPlan
    uint64_t disk_bytes = 0;  // of its disk, which grows after it was full for a while; 0: endless
    // A fresh node. `epoch`: which start this is; of a worker, its incarnation. `now` is by its own
    // clock.
    std::function<std::unique_ptr<Node>(uint64_t epoch, uint64_t seed, Instant now)> make = {};
  };
  struct State {
    Disk disk;
    uint64_t epoch = 0;
  };

  Process(World world, Setup setup);

  static std::string Endpoint(HostId host, Channel channel);

  void Start();
  void Crash(const std::string& why);  // and starts again after a while
  void PauseFor(Duration pause);
  State CopyState() const { return {disk_, epoch_}; }
  void ReturnWith(const State& state, bool is_clock_behind);  // rollbacks.cc
  void Arrive(PeerId from, const Message& message, bool has_waited = false);
  // A person's signal.
  void Ask(StopAsked asked) { Arrive(PeerId{Channel::kPerson}, asked); }
  // The signal that stops the worker has reached its tasks too.
  void TerminateTasks();

  bool running() const { return node_ != nullptr; }
  bool left() const { return left_; }  // of its own will, in its last life
  const Setup& setup() const { return setup_; }
  // Of this life and all before.
  std::map<std::string, uint64_t> Counters() const;

 private:
  uint64_t NextEpoch();
  Instant LocalNow() const;
  Instant ToGlobal(Instant local) const;
  void Local(Duration delay, PeerId from, Message message);  // from a peer inside the process
  void Recover();
  void Step(const std::function<void(Instant, Outbox&)>& act);
  void Flush(Outbox& outbox);
  void Route(const Outgoing& outgoing);
  void RouteNet(const Message& message);
  void RouteJournal(const Message& message);
  void Answer(const JournalRead& read);
  void OnSync();
  void TellRoom(Duration delay);
  void WatchBook(uint64_t before, uint64_t through);
  void AskForSpace();
  void GrowDisk();
  void WatchReceipts(const Outgoing& outgoing);
  void WatchDrop(uint32_t batch);
  void WatchClose(const JournalWrite& write);
  void WatchFrontier(const JournalWrite& write);
  void WatchReads(const Outgoing& outgoing);
  void WatchSteering(const Outgoing& outgoing);
  void MaybePause();
  void MaybeJump();
  void Resume();
  void Tick();
  void ArmTick();
  void Leave();
  void Die();
  void SendDeathReport(std::vector<v1::StartedAttempt> started);
  void SendLastHeartbeat();
  void SayAsGuardian(const Connect& connect, pb::Envelope envelope);
  bool Chance(uint32_t millionths);
  bool MayCrash(uint32_t millionths);
  bool noting() const { return world_.transcript != nullptr; }
  void Note(const std::string& line);

  World world_;
  Setup setup_;
  Disk disk_;
  bool sync_due_ = false;
  bool disk_grows_ = false;
  std::vector<JournalRead> reads_;  // until then
  std::unique_ptr<Node> node_;
  const Ledger* ledger_ = nullptr;  // inside node_, if this is a sink
  std::unique_ptr<Executor> executor_;
  uint64_t life_ = 0;  // events of an earlier life are void
  uint64_t epoch_ = 0;
  bool left_ = false;
  bool is_clock_behind_ = false;
  int64_t clock_base_us_ = 0;
  int64_t clock_drift_ppm_ = 0;
  Instant paused_until_{};
  std::vector<std::pair<PeerId, Message>> while_paused_;
  Instant armed_ = kNever;
  int stuck_ = 0;                 // ticks in a row that left their deadline where it was
  std::string control_endpoint_;  // for the guardian, as the next
  std::string lease_endpoint_;
  std::map<std::string, uint64_t> counters_before_;
  std::map<std::pair<uint64_t, uint64_t>, std::string> sent_slices_;  // by flow and track
  std::unique_ptr<GroupChecker> groups_;  // Only a ventilator of a plan with groups has one.
};

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_PROCESS_H_
