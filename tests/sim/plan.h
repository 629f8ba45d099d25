// What the simulated batches are made of, what each of their tasks does when it runs, who works on
// them, and how the cluster ends.
#ifndef FANMILL_TESTS_SIM_PLAN_H_
#define FANMILL_TESTS_SIM_PLAN_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lib/core/flow/inflows.h"
#include "lib/core/instant.h"
#include "lib/core/random.h"
#include "lib/core/range_set.h"
#include "lib/core/resources.h"
#include "lib/core/task_numbers.h"
#include "tests/sim/rollbacks.h"
#include "worker/departure.h"

namespace fanmill::sim {

inline std::string WorkerNameOf(uint32_t index) { return "worker-" + std::to_string(index); }
inline std::string HostNameOf(uint32_t machine) { return "machine-" + std::to_string(machine); }
inline std::string AddressOf(uint32_t machine) { return "10.0.0." + std::to_string(machine); }

enum class Fate : uint8_t { kOk, kFails, kFlaky, kPoison };

struct SteerStep {
  Duration delay{0};  // after the step before
  v1::SteerBatch::Action action = v1::SteerBatch::RESUME;
  RangeSet tasks = {};
};

// The servers are on one side of each link.
struct LinkPlan {
  struct Rate {       // in kbit/s
    uint64_t up = 0;  // towards the servers
    uint64_t down = 0;
  };

  std::vector<Rate> rates;  // They take turns.
  Duration changes_every = Seconds(10);
  Duration delay = Millis(1);    // in each direction
  Duration queue = Millis(100);  // A full direction adds this to its delay.
  bool is_tunnel = false;        // All connections of a host share one stream, as with ssh.

  Rate MeanRate() const;
};

struct BatchPlan {
  uint32_t index = 0;
  uint64_t seed = 0;
  uint64_t tasks = 0;
  bool plain = false;   // no output at all: the fast path
  bool range = false;   // values from a range, not payloads
  bool costs = false;   // costs declared
  bool prunes = false;  // Otherwise its client prunes it only by chance.
  Duration run_min{0};
  Duration run_max{0};
  RangeSet slow;         // These tasks take a second.
  bool is_tool = false;  // All workers offer the tool.
  bool is_live = false;  // An ended attempt waits for its reader, as with exec -u. R157
  uint32_t fails_percent = 0;
  uint32_t flaky_percent = 0;  // fails at its first attempt of an epoch
  std::string broken_gpu;      // If it is set, a flaky task instead fails whenever it has this GPU.
  uint32_t poison = 0;         // this many tasks kill their worker
  uint32_t large_percent = 0;  // output larger than a result chunk takes
  uint64_t output_bytes =
      0;          // Each attempt prints from half of this up to this, also a failed one.
  RangeSet huge;  // These tasks print kHugeBytes.
  bool has_even_outputs = false;  // Each attempt prints exactly `output_bytes`.
  // Fillers bring each payload, each value and the spec to these sizes.
  uint64_t argument_bytes = 0;
  uint64_t value_bytes = 0;
  uint64_t spec_bytes = 0;
  std::optional<size_t> link;  // of its client
  bool is_frugal = false;  // Its client reads only once, and repeats payload only on a new socket.
  bool reports_used = false;  // Its reader does, and is often killed. R189
  bool keeps_order = false;   // That reader passes the results on in the order of the tasks.
  uint32_t retries = 0;
  bool hopeless = false;  // what fails at each attempt is not worth a second one
  Duration retry_delay{0};
  Duration retry_delay_max{0};
  uint32_t min_workers = 1;
  bool hold = false;
  Duration probes_for{0};  // It stays held for so long, while a Prober tries uploads.
  uint64_t lacking = 0;    // a bit for each machine that cannot start its tasks
  uint64_t full = 0;       // a bit for each machine that cannot store some of its outputs
  std::set<std::string> own_folders;  // These hosts have a copy of the directory. R289
  bool no_rerun = false;
  bool drops_values = false;
  bool has_files = false;      // Its tasks have attachments, and upload files when they succeed.
  bool has_snapshots = false;  // A SnapshotClient works in it.
  bool may_be_lost = false;    // journals are forgetful: it may end without all its results
  bool clumsy = false;         // its client repeats itself, at wrong offsets too
  Duration opens{0};           // when it is submitted
  std::optional<Duration> cancel_after;
  std::vector<SteerStep> steps;
  v1::Halt halt;  // by a count
  std::string owner;
  std::string sender;  // of its requests; empty: an older client
  bool is_shared = false;
  int32_t priority = 0;
  uint64_t group = 0;
  uint64_t rank_base = 0;  // In a group, the rank of a task is this plus its run time.
  uint32_t max_running = 0;
  uint32_t limit_of = 0;  // Batches with the same one have the same max_running.
  v1::Needs needs;
  bool is_stream = false;  // It lasts so long that all other batches must have had a turn. R241
  uint32_t greedy_percent = 0;   // of its tasks use more memory than they get at first
  bool greed_kills_job = false;  // Such a task kills its worker and the guardians. R218
  RangeSet numbers;              // of its tasks, as in a retry; empty: from 1 on
  // These three name earlier plans by their index.
  std::vector<uint32_t> after;
  std::vector<uint32_t> after_any;
  std::optional<uint32_t> after_each;
  std::optional<uint32_t> caller;            // The tasks of that plan wait for this batch. R198
  uint32_t parts = 0;                        // 0: it is no gang
  Duration fetch_max{0};                     // A part takes up to this long for its files.
  Duration starts_within = Duration::max();  // after `opens`
  uint64_t partner_offset = 0;               // Task number n follows the number n + partner_offset.

  std::string name() const { return "plan-" + std::to_string(index); }
  bool IsConfined() const { return sender.starts_with("person") && !plain && !is_tool; }
  const char* handler() const { return plain ? "noop" : is_tool ? "model" : "exec"; }
  std::string Payload(uint64_t task) const;
  std::string Value(uint64_t task) const;
  std::string Attachment(uint64_t task) const;  // empty: it has none
  Duration Run(uint64_t task) const;
  Fate FateOf(uint64_t task) const;
  static constexpr char kLastWords[] = " ends";  // A live attempt prints this after its payload.
  static constexpr char kFiller = 'x';
  static constexpr int kFailsCode = 3;
  static constexpr int kFlakyCode = 4;
  static constexpr uint64_t kHugeBytes = 20 << 20;
  uint64_t OutputBytes(uint64_t task) const;
  bool CanStartOn(uint32_t machine) const { return (lacking >> machine & 1) == 0; }
  bool HasOwnFolderOn(const std::string& host) const { return own_folders.contains(host); }
  bool LosesOutputOn(uint32_t machine, uint64_t task) const;
  uint64_t MemoryUsed(uint64_t task) const;
  bool IsGreedy(uint64_t task) const { return MemoryUsed(task) > needs.memory_bytes(); }
  uint64_t MemoryMax() const { return std::max(needs.memory_bytes(), needs.memory_max_bytes()); }
  uint64_t NumberOf(uint64_t task) const { return TaskNumbers(numbers.Pack()).NumberOf(task); }
  std::optional<uint64_t> TaskWithNumber(uint64_t number) const;
  bool MayHalt() const { return halt.count() > 0; }
  bool IsLong() const { return run_min >= Seconds(1); }  // its tasks outlast a lease

  static BatchPlan Draw(uint32_t index, Random& random);
};

struct WorkerPlan {
  uint32_t slots = 1;
  uint32_t machine = 0;     // others may be on it too
  bool only_noop = false;   // offers no exec
  bool is_old = false;      // It names kRevisionMin, so it must run no task. R153
  bool can_confine = true;  // Otherwise it is alone on its machine. R301
  Duration arrives{0};
  std::optional<Duration> leaves;  // a person asks it to stop then; a new one comes later
  bool impatient = false;          // ... and asks once more soon after
  std::optional<worker::DepartureOptions> limits;  // of its first process; a new one follows
  bool is_job = false;      // The ventilator learns when the lifetime of `limits` ends.
  bool has_job_id = false;  // It sets LeaseHello.is_job. R218
  Resources resources;
  std::optional<size_t> link;

  Duration TimeLeft() const {
    return is_job && limits.has_value() ? limits->lifetime : Duration::max();
  }
};

// How the cluster is told to end.
enum class Ending : uint8_t {
  kNone,        // it is not: the run stops when all batches ended
  kDrainAfter,  // SHUTDOWN when all batches ended
  kKillAfter,
  kDrainMidway,  // SHUTDOWN while they may still run
  kKillMidway,
};

struct ClusterPlan {
  std::vector<WorkerPlan> workers;
  uint32_t lasting_workers = 1;  // The first ones never die for good.
  std::vector<BatchPlan> batches;
  std::vector<Rollback> rollbacks;  // With these, `forgetful` journals do survive other crashes.
  std::vector<LinkPlan> links;
  InflowLimits inflows;  // of the sink
  Ending ending = Ending::kNone;
  Duration ends{0};               // when, of a midway ending
  uint64_t sink_memory = 0;       // 0: as shipped
  uint64_t sink_disk = 0;         // bytes that the ledger has room for; 0: no end of them
  bool sink_stays_small = false;  // Otherwise a full disk grows after a while.
  bool sink_has_limit = false;    // as --disk sets it
  bool workers_have_tickets = false;
  uint64_t intake_bytes = 0;     // as sink_memory
  uint64_t heartbeat_bytes = 0;  // for the batches in each of the ventilator's; 0: as shipped
  uint64_t spool_bytes = 0;      // of each worker; 0: as shipped
  uint64_t checkpoint_rows = 1;  // a checkpoint is due after so many rows
  bool forgetful = false;        // ventilator's and sink's journals do not survive a crash
  bool loses_book = false;       // the controller's journal does not
  bool impostors = false;        // a second ventilator and a second sink try to join
  bool is_pipeline = false;      // All batches have one group, and no other options.
  bool has_meddler = false;
  // These three are limits of the controller; 0: as shipped.
  uint32_t line_width = 0;
  uint32_t started_per_owner_max = 0;
  uint32_t page_batches_max = 0;
  uint64_t sink_batches_max = 100'000;
  bool CanConfine(uint32_t machine) const {
    return std::ranges::all_of(workers,
                               [=](auto& it) { return it.machine != machine || it.can_confine; });
  }
  void Forgetful();  // makes it so
  bool midway() const { return ending == Ending::kDrainMidway || ending == Ending::kKillMidway; }

  static ClusterPlan Draw(Random& random);
};

// Adds small batches, and draws owners, needs, offers and an order: sharing_plan.cc.
void DrawSharing(ClusterPlan& plan, Random& random);
// The seeds from this one on also draw groups.
inline constexpr uint64_t kFirstGroupSeed = 1'000'000'000;
void DrawGroups(ClusterPlan& plan, Random& random);
// The seeds from this one on draw shares of items and pinned tasks.
inline constexpr uint64_t kFirstShareSeed = 4'000'000'000;
void DrawShares(ClusterPlan& plan, Random& random);

inline bool OneIn(Random& random, uint64_t n) { return random.Uniform(n) == 0; }

}  // namespace fanmill::sim

#endif  // FANMILL_TESTS_SIM_PLAN_H_
