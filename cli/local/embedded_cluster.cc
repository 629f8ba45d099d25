#include "cli/local/embedded_cluster.h"

#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/options/remote.h"
#include "controller/controller.h"
#include "lib/core/check.h"
#include "lib/core/wrapped_node.h"
#include "lib/journal/durable_journal.h"
#include "lib/journal/memory_journal.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/os/variables_file.h"
#include "lib/terminal/command.h"
#include "sink/ledger.h"
#include "ventilator/dispatcher.h"
#include "worker/files/remote_supply.h"
#include "worker/process/cpu_watch.h"
#include "worker/session.h"

namespace fanmill {
namespace {

// Who does not answer inside one process has been stopped together with who asks (Ctrl-Z).
constexpr Duration kForEver = Seconds(365 * 24 * 3600);
// More often than elsewhere, for what waits for the next one; and no more, for each wakes the
// thread that all are on.
constexpr Duration kHeartbeatEvery = Millis(100);
// That wait for the disk.
constexpr uint64_t kResultsInMemoryMax = 64 << 20;

// Where a node listens, as it tells the others: in a hub the channel says it all.
std::string Inside(Channel channel) { return std::string(ChannelName(channel)); }

std::function<pb::SlowCommits(Instant)> CommitsOf(LocalPeer& journal) {
  auto* const durable = dynamic_cast<DurableJournal*>(&journal);
  if (durable == nullptr) return {};
  return std::bind_front(&DurableJournal::SlowCommits, durable);
}

// How often it is looked which task runs longest; that takes a step for each slot.
constexpr Duration kLookAtSlotsEvery = Millis(100);

// A session that others may ask how many tasks run, and since when. It also deletes the folders of
// ended batches.
class CountedSession final : public WrappedNode {
 public:
  CountedSession(Session& session, std::atomic<uint32_t>& running, std::atomic<Instant>& oldest,
                 std::optional<FileStage>& stage)
      : WrappedNode(session),
        session_(session),
        stage_(stage),
        running_(running),
        oldest_start_(oldest) {}

  void Tick(Instant now, Outbox& outbox) override {
    WrappedNode::Tick(now, outbox);
    running_.store(session_.running(), std::memory_order_relaxed);
    if (stage_) stage_->SettleEnds();
    if (now - looked_ < kLookAtSlotsEvery) return;
    looked_ = now;
    oldest_start_.store(session_.oldest_start(), std::memory_order_relaxed);
    if (stage_) stage_->KeepOnly([this](uint32_t batch) { return session_.HasSpec(batch); });
  }

 private:
  const Session& session_;
  std::optional<FileStage>& stage_;
  std::atomic<uint32_t>& running_;
  std::atomic<Instant>& oldest_start_;
  Instant looked_{};
};

}  // namespace

std::string JournalIn(const std::string& directory, const char* what) {
  return absl::StrCat(directory, "/", what, ".db");
}

template <class Options>
Options EmbeddedCluster::Introduced() const {
  Options options;
  options.directory = RandomId();
  options.seed = RandomId();
  options.version = Version();
  options.host = HostName();
  options.name = options.host;
  options.pid = options_.pid;
  if constexpr (requires { options.durability; }) {
    options.durability = !options_.state.has_value()                       ? pb::DURABLE_IN_MEMORY
                         : options_.state->durability == Durability::kFull ? pb::DURABLE_ON_DISK
                                                                           : pb::DURABLE_IN_OS;
  }
  return options;
}

EmbeddedCluster::EmbeddedCluster(const EmbeddedOptions& options, SlotTable& table)
    : options_(options), table_(table) {
  FANMILL_CHECK(stops_.get() >= 0);
  std::thread(&EmbeddedCluster::Run, this).detach();  // it opens files first, which takes longest
  executor_.emplace(options_.executor, table_);
}

absl::StatusOr<EmbeddedCluster*> EmbeddedCluster::Start(const EmbeddedOptions& options,
                                                        SlotTable& table) {
  absl::Status files = RaiseFileLimitForTasks(table.slots(), FilesOfOneTask(options.executor));
  if (!files.ok()) return files;
  ShareOneHeap();
  return new EmbeddedCluster(options, table);
}

client::Options EmbeddedCluster::ForClients() {
  client::Options options;
  options.inside = &hub_;
  options.patience = kForEver;
  return options;
}

void EmbeddedCluster::Run() {
  std::unique_ptr<LocalPeer> manifest = OpenManifest();
  std::unique_ptr<LocalPeer> results = OpenLedger();
  MemoryJournal book({.readable = false});
  const std::unique_ptr<Controller> controller = MakeController();
  const std::unique_ptr<Dispatcher> ventilator = MakeVentilator(*manifest);
  const std::unique_ptr<Ledger> sink = MakeSink(*results);
  const auto ends_with = [this](std::unique_ptr<LocalPeer>& journal) {
    return [this, &journal](int exit_code) { OnEnd(exit_code, journal); };
  };
  using enum Channel;
  hub_.Add({*controller, {kControl, kSignal}, {{kJournal, &book}}});
  hub_.Add({*ventilator,
            {kAcks, kLease, kIntake, kLane},
            {{kJournal, manifest.get()}},
            ends_with(manifest)});
  hub_.Add({*sink, {kResults, kFacts}, {{kJournal, results.get()}}, ends_with(results)});
  hub_.Run();
  FANMILL_CHECK(false, "the controller has ended");
}

// R111. Others in this process know too much of a role for another one to take its place.
void EmbeddedCluster::OnEnd(int exit_code, std::unique_ptr<LocalPeer>& journal) const {
  if (exit_code != kBeginAgain) return;
  journal.reset();  // what it was told last is written
  options_.on_failure(absl::DataLossError(absl::StrCat(
      "data in ", options_.state->directory,
      " has changed since it was written; check the disk. If you resume the run, it runs the "
      "tasks with lost results again")));
}

// ---- journals -----------------------------------------------------------------------------------

std::unique_ptr<LocalPeer> EmbeddedCluster::OpenJournal(const char* what,
                                                        uint64_t bytes_max) const {
  DurableJournalOptions options;
  options.file = JournalIn(options_.state->directory, what);
  options.what = what;
  options.durability = options_.state->durability;
  options.alone = true;
  options.bytes_max = bytes_max;
  options.goes_beyond = true;  // all that is under way may wait for one that is among it
  options.on_trouble = options_.on_notice;
  options.on_failure = options_.on_failure;
  auto journal = DurableJournal::Open(options);
  if (!journal.ok()) options_.on_failure(journal.status());
  // Who joins before it has recovered is told things that it has to drop, and again only after half
  // a second.
  pollfd recovered{(*journal)->event_fd(), POLLIN, 0};
  while (poll(&recovered, 1, -1) < 0) FANMILL_CHECK(errno == EINTR);
  return *std::move(journal);
}

std::unique_ptr<LocalPeer> EmbeddedCluster::OpenManifest() const {
  if (options_.state.has_value()) return OpenJournal(kManifest, UINT64_MAX);
  return std::make_unique<MemoryJournal>(MemoryJournalOptions{.readable = false});
}

std::unique_ptr<LocalPeer> EmbeddedCluster::OpenLedger() const {
  if (options_.state.has_value()) {
    return OpenJournal(kLedger, options_.results_bytes_max + options_.read_bytes_kept);
  }
  return std::make_unique<MemoryJournal>(
      MemoryJournalOptions{.bytes_max = options_.results_bytes_max,
                           .spool_directory = options_.executor.spill_dir,
                           .on_trouble = options_.on_trouble});
}

// ---- nodes --------------------------------------------------------------------------------------

std::unique_ptr<Controller> EmbeddedCluster::MakeController() const {
  auto options = Introduced<ControllerOptions>();
  options.cluster = RandomId();
  options.clock.slept = TimeAsleep;
  options.heartbeat_every = kHeartbeatEvery;
  options.signal = Inside(Channel::kSignal);
  return std::make_unique<Controller>(options);
}

std::unique_ptr<Dispatcher> EmbeddedCluster::MakeVentilator(LocalPeer& journal) const {
  auto options = Introduced<DispatcherOptions>();
  options.controller = Inside(Channel::kControl);
  options.endpoints.set_acks(Inside(Channel::kAcks));
  options.endpoints.set_lease(Inside(Channel::kLease));
  options.endpoints.set_intake(Inside(Channel::kIntake));
  options.read_commits = CommitsOf(journal);
  options.read_secret = OwnVariable;
  if (options_.state.has_value()) {
    options.directory = options_.state->id;
    options.epoch = options_.state->epoch;
    options.workers_are_new = true;
    options.values_may_change = true;
    options.keeps_rows = true;          // the next part of the run may need the values again
    options.spec_bytes_max = SIZE_MAX;  // Any number of failed tasks can keep their numbers.
    options.amend_spec = [terms = options_.new_terms](pb::Spec& spec) {
      client::WriteTerms(terms, spec).IgnoreError();  // The command has checked them.
    };
  }
  return std::make_unique<Dispatcher>(options);
}

std::unique_ptr<Ledger> EmbeddedCluster::MakeSink(LocalPeer& journal) const {
  auto options = Introduced<LedgerOptions>();
  options.controller = Inside(Channel::kControl);
  options.endpoints.set_results(Inside(Channel::kResults));
  options.endpoints.set_facts(Inside(Channel::kFacts));
  options.memory_bytes = kResultsInMemoryMax;
  options.read_commits = CommitsOf(journal);
  options.has_store = false;
  options.journal_lasts = options_.state.has_value();
  options.full_text =
      "no space left for unprinted output in " +
      (options_.state.has_value() ? options_.state->directory : options_.executor.spill_dir);
  if (options_.state.has_value()) {
    options.directory = options_.state->id;
    options.epoch = options_.state->epoch;
    options.reads.kept_bytes = options_.read_bytes_kept;
  }
  return std::make_unique<Ledger>(options);
}

uint64_t EmbeddedCluster::epoch() const {
  return options_.state.has_value() ? options_.state->epoch : DispatcherOptions().epoch;
}

Duration EmbeddedCluster::longest_running() const {
  const Instant oldest = oldest_start_;
  return oldest == kNever ? Duration{0} : std::max(Now() - oldest, Duration{0});
}

int EmbeddedCluster::TakeStops() const {
  eventfd_t count = 0;
  return eventfd_read(stops_.get(), &count) == 0 ? static_cast<int>(count) : 0;
}

void EmbeddedCluster::StartWorker() {
  hub_.Post([this] { AddWorker(); });
}

void EmbeddedCluster::AddWorker() {
  auto options = Introduced<SessionOptions>();
  options.incarnation = RandomId();
  options.directory = 0;
  options.controller = Inside(Channel::kControl);
  options.slots = table_.slots();
  options.spool_bytes = std::min(options.spool_bytes, options_.spool_bytes_max);
  options.handlers = options_.executor.handlers;
  options.resources = options_.resources;
  options.start_gap = options_.start_gap;
  // They live as long as the process.
  auto* session = new Session(options);
  auto* node = new CpuWatch(*new CountedSession(*session, running_, oldest_start_, stage_),
                            {.slots = options.slots,
                             .on_cpus = std::bind_front(&Session::SetCpus, session),
                             .on_notice = [](const std::string& text) { cli::Say(text); },
                             .slots_option = "-j"});
  const auto left = [this](int) {
    if (options_.on_worker_left) options_.on_worker_left();
  };
  using enum Channel;
  LocalPeer* executor = &*executor_;
  if (options_.supply != nullptr) {
    auto* supply =
        new RemoteSupply(*options_.supply, *options_.root, cli::OwnRclone(), std::nullopt);
    executor = &stage_.emplace(*executor_, *supply, *options_.root, "", table_.slots());
    stage_->set_fates({std::bind_front(&Session::Holds, session),
                       std::bind_front(&Session::IsCancelled, session)});
  }
  hub_.Add({*node, {}, {{kExecutor, executor}, {kPerson, &person_}}, left});
}

}  // namespace fanmill
