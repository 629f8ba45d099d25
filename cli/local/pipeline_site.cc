#include "cli/local/pipeline_site.h"

#include <fcntl.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <map>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "batch/options/remote.h"
#include "cli/local/embedded_cluster.h"
#include "cli/local/local_worker.h"
#include "cli/local/stopping.h"
#include "lib/client/await.h"
#include "lib/command/shell_quote.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/terminal/progress.h"
#include "lib/terminal/stdout.h"
#include "lib/transfer/partial_file.h"
#include "pipeline/driver/driver.h"
#include "pipeline/file/keys.h"
#include "pipeline/views/status.h"
#include "worker/exec/leftover_text.h"
#include "worker/files/storeless_supply.h"
#include "worker/process/guardian.h"
#include "worker/process/usable_cpus.h"

namespace fanmill::pipeline {
namespace {

class LocalSite final : public Site, public StorelessSupply {
 public:
  // The driver's part of a batch.
  struct Batch {
    Delivery* delivery;
    FileSets common;
    std::map<uint64_t, std::weak_ptr<Flight>> flights = {};  // by their positions
  };

  LocalSite() : StorelessSupply(root) {
    on_notice = [](const std::string& text) { cli::Say(text); };
  }

  client::Options ClientOptions() override {
    client::Options options = cluster->ForClients();
    options.only_reader = true;
    return options;
  }
  absl::Status Refusal(uint32_t settings) const override { return refusals[settings]; }
  std::unique_ptr<Carrier> NewCarrier(Delivery& delivery) override;
  uint32_t Running() const override { return cluster->running(); }
  bool IsCluster() const override { return false; }
  void Halt() override { cluster->DrainWorker(); }
  void Stop() override { cluster->DrainWorker(); }
  void Cancel() override { cluster->KillWorker(); }

  // The tasks that still run keep their products, so an error ends only the printing.
  absl::Status Print(bool is_stderr, const std::string& text) override {
    if (text.empty()) return absl::OkStatus();
    absl::Status written = is_stderr ? cli::WriteStderr(text) : cli::WriteStdout(text);
    if (written.ok()) written = cli::FlushStdout();
    if (!written.ok()) driver->Stop(written);
    return absl::OkStatus();
  }

  absl::StatusOr<std::shared_ptr<const Furnishing>> CommonFiles(const Errand& errand) override {
    std::unique_lock lock(mutex);
    const FileSets common = batches[errand.batch].common;
    lock.unlock();
    return Locate(errand, common);
  }

  absl::StatusOr<TaskFiles> FilesOf(const Errand& errand, const TaskToRun& task) override {
    if (!errand.spec.has_files()) return TaskFiles{};  // The batch has only software.
    const std::shared_ptr<Flight> flight = Find(errand.batch, task.task).first;
    auto own = flight != nullptr ? Locate(errand, flight->sent) : absl::CancelledError("");
    if (!own.ok()) return own.status();
    flight->local_fault = {};  // It may stem from an earlier attempt.
    return TaskFiles{*std::move(own)};
  }

  absl::StatusOr<std::string> Return(const Errand& errand, Returned& returned) override {
    const auto [flight, delivery] = Find(errand.batch, returned.task);
    if (flight == nullptr) return absl::CancelledError("");
    const auto copy_all = [&](const TargetFolder& target, WriteFile write) {
      absl::Status status;
      for (int i = 0; i < returned.list.files_size() && status.ok(); ++i) {
        pb::FileEntry& file = *returned.list.mutable_files(i);
        if (file.has_object()) continue;
        pb::FileEntry hashed = file;
        if (!file.is_link()) status = Parcel().AddFile(returned.PathOf(i), errand.watch, hashed);
        *file.mutable_content() = hashed.content();
        const auto fill = [&](int to) {
          if (IsInline(file.content())) return target.Append(file, to, file.content().name());
          const FileDescriptor from(open(returned.PathOf(i).c_str(), O_RDONLY | O_CLOEXEC));
          if (CopyBytes(from.get(), to, errand.watch)) return absl::OkStatus();
          return errno == ECANCELED ? errand.watch({}) : target.CannotWrite(file.path(), errno);
        };
        if (status.ok()) status = write(file, fill);
      }
      return status;
    };
    flight->has_failed = returned.has_failed;
    absl::Status written = delivery->Write(returned.list, errand.watch, copy_all, *flight);
    if (written.ok() && errand.spec.files().has_remote())
      written = delivery->objects().Publish(errand.batch, returned.list, errand.watch, *flight);
    if (OutcomeOf({}, written, false).kind == Outcome::Kind::kDiskFailed) {
      driver->Stop(written);
      Keep(errand, returned, *flight);
    }
    if (!written.ok()) returned.Keep();
    flight->local_fault = written;  // A retry of the task would not help.
    if (absl::IsCancelled(written)) return written;
    return "";
  }

  WorkRoot root{DefaultCache()};
  std::vector<absl::Status> refusals;
  EmbeddedCluster* cluster = nullptr;
  Driver* driver = nullptr;
  std::mutex mutex;  // guards the batches
  std::map<uint32_t, Batch> batches;
  std::atomic<uint32_t> opened = 0;  // The batches count from 1.

 private:
  std::pair<std::shared_ptr<Flight>, Delivery*> Find(uint32_t number, uint64_t position) {
    const std::lock_guard lock(mutex);
    Batch& batch = batches[number];
    return {batch.flights[position].lock(), batch.delivery};
  }

  // It prints at once, because the closing lines name only the first failures.
  void Keep(const Errand& errand, Returned& returned, const Flight& flight) {
    const std::string advice = returned.KeepUndelivered(errand.spec, errand.spec.cwd());
    if (advice.empty()) return;
    cli::Say(absl::StrCat("the files of task ", PathText(flight.task->id), " are kept; ", advice));
    if (returned.has_failed) return;
    cli::Say("to use the fetched files instead of running the task again, add: --accept " +
             Printable(ShellQuote(flight.task->id), PATH_MAX));
    // The files no longer arrive, so --accept may take the user's copies. The run has stopped
    // already.
    for (const pb::FileEntry& file : returned.list.files())
      driver->book().Announce(flight.node, file.path(), rows::File::FAILED).IgnoreError();
  }

  // The copy fails if the original changes, so a task gets the bytes of its key.
  absl::StatusOr<std::shared_ptr<const Furnishing>> Locate(const Errand& errand,
                                                           const FileSets& sets) {
    const absl::StatusOr<std::vector<const FileAt*>> files = MergeSets(sets);
    if (!files.ok()) return files.status();
    const auto found = std::make_shared<Furnishing>(root);
    found->sources.reserve(files->size());
    for (const FileAt* file : *files) {
      Source& source = found->sources.emplace_back();
      if (file->is_file() && driver->book().files().IsRemote(file->path)) {
        source.entry = driver->book().EntryOf(*file);
        continue;
      }
      source.kind = Source::Kind::kOriginal;
      source.path = PathIn(errand.spec.cwd(), file->path);
      struct stat status = {};
      if (stat(source.path.c_str(), &status) == 0) source.stamp = Stamp(status);
      if (source.stamp == file->version.stamp && !file->version.stamp.is_young &&
          !source.stamp.is_young) {
        source.entry.set_path(file->path);
        source.entry.mutable_content()->set_size(source.stamp.size);
        DescribeFile(status, source.entry);
        continue;
      }
      Parcel unused;
      const absl::Status read =
          ReadInput(errand.spec.cwd(), *file, errand.watch, unused, source.entry);
      if (!read.ok()) return read;
      if (IsInline(source.entry.content())) source.kind = Source::Kind::kInEntry;
    }
    return found;
  }
};

class LocalCarrier final : public Carrier {
 public:
  LocalCarrier(LocalSite& site, Delivery& delivery) : site_(site), batch_{&delivery, {}} {}
  ~LocalCarrier() override {
    const std::lock_guard lock(site_.mutex);
    site_.batches.erase(number_);
  }

  // The same file serves a cluster, so the choice among workers is no error here.
  void SetCommon(FileSets common, pb::Spec& spec) override {
    batch_.common = std::move(common);
    if (spec.has_software()) spec.mutable_software()->clear_files();  // It serves in place.
    if (!spec.has_needs()) return;
    spec.mutable_needs()->clear_on();
    spec.mutable_needs()->clear_not_on();
  }

  absl::Status Begin(client::BatchWriter& writer) override {
    const std::lock_guard lock(site_.mutex);
    site_.batches[number_ = writer.batch()] = batch_;
    ++site_.opened;
    return absl::OkStatus();
  }

  absl::Status Send(client::BatchWriter& writer, const Flights& flights) override {
    std::unique_lock lock(site_.mutex);
    for (size_t i = 0; i < flights.size(); ++i)
      site_.batches[number_].flights[writer.added() + i] = flights[i];
    lock.unlock();
    for (const auto& flight : flights) {
      pb::Attachment attachment;
      attachment.set_lineage(flight->lineage);
      absl::Status added =
          writer.Add(flight->task->payload, flight->rank, attachment.SerializeAsString());
      if (!added.ok()) return added;
    }
    return writer.Flush();
  }

  absl::Status Fetch(const client::Result& result, WriteGroup&, Flight& flight) override {
    const std::lock_guard lock(site_.mutex);
    site_.batches[number_].flights.erase(result.task);
    flight.outcome = LocalOutcomeOf(flight.outcome, flight.local_fault);
    return absl::OkStatus();
  }

 private:
  LocalSite& site_;
  LocalSite::Batch batch_;
  uint32_t number_ = 0;
};

std::unique_ptr<Carrier> LocalSite::NewCarrier(Delivery& delivery) {
  return std::make_unique<LocalCarrier>(*this, delivery);
}

// A stage that has run on a cluster may be reusable, so it fails only if a task has to run here.
absl::Status FitWorker(const Project& project, cli::LocalWorker& worker, LocalSite& site) {
  for (const Settings& settings : project.pipeline.settings) {
    const uint32_t cpus = CpusOf(settings.spec.needs());
    std::string why(worker.Offer(settings.spec.needs(), KeyName).message());
    if (cpus > worker.slots)
      why = absl::StrCat("a task needs ", cpus, " cpus, but the run has only ", worker.slots,
                         "; lower 'cpus', or add -j ", cpus);
    const absl::Status& refusal = site.refusals.emplace_back(
        why.empty() ? absl::OkStatus()
                    : project.pipeline.Fault(
                          settings.line,
                          absl::StrCat("stage '", project.pipeline.stages[settings.stage].name,
                                       "': ", why)));
    if (!refusal.ok() && project.record.RecordedTasks(settings.stage) == 0 &&
        project.graph.dag()[ValuesOf(settings.stage)].is_wanted)
      return refusal;
  }
  return absl::OkStatus();
}

absl::Status StartCluster(const LocalRun& run, const cli::LocalWorker& worker, SlotTable& table,
                          LocalSite& site) {
  EmbeddedOptions options;
  options.supply = &site;
  options.root = &site.root;
  options.resources = worker.resources;
  options.executor.memory_bytes = worker.resources.memory_bytes;
  options.executor.handlers = {"exec"};
  options.executor.spill_dir = run.folder.path();
  options.executor.environment = OwnEnvironment();
  options.executor.on_leftovers = [](const auto& leftovers) { cli::Say(KilledText(leftovers)); };
  options.on_worker_left = [&site] { site.phase = Site::Phase::kLastRead; };
  options.on_trouble = [](const absl::Status& why) { EndGuarded(cli::Complain(why)); };
  const absl::StatusOr<EmbeddedCluster*> cluster = EmbeddedCluster::Start(options, table);
  if (!cluster.ok()) return cluster.status();
  site.cluster = *cluster;
  Fleet own;
  AddWorker(worker.slots, worker.resources.ToOffer(), own);
  site.OnWorkers(own);
  site.cluster->StartWorker();
  return absl::OkStatus();
}

// The cluster ends with this process, so the summary keeps its reports: all of them, or none.
void KeepBatchReports(LocalSite& site, rows::Summary& summary) {
  constexpr Duration kExplainedRunMin = Seconds(1);
  if (Micros(summary.elapsed_us()) < kExplainedRunMin || site.opened == 0 ||
      summary.replayed_us() == 0 || site.phase != Site::Phase::kRunning)
    return;
  const auto cluster = client::Cluster::Connect(site.ClientOptions());
  for (uint32_t batch = 1; cluster.ok() && batch <= site.opened; ++batch) {
    absl::StatusOr<pb::BatchReport> report = client::AwaitReport(**cluster, batch, true);
    if (!report.ok()) return summary.clear_batches();
    *summary.add_batches()->mutable_report() = *std::move(report);
  }
}

int DriveHere(const LocalRun& run, cli::LocalWorker& worker, SlotTable& table,
              const rows::Summary& head, int signals_fd) {
  std::signal(SIGPIPE, SIG_IGN);
  spdlog::set_level(spdlog::level::err);
  cli::Stopping stopping(signals_fd);
  LocalSite site;
  cli::OwnRemoteSettings().gives_up = [&] {
    return stopping.signal() != 0 || (site.driver != nullptr && run.folder.Has("cancel"));
  };
  const auto project = Project::Load(run.order, run.order.file(), run.shown);
  absl::Status status = project.ok() ? (*project)->graph.FirstFault() : project.status();
  if (status.ok()) status = FitWorker(**project, worker, site);
  if (status.ok()) status = (*project)->CheckTargets();
  if (status.ok()) status = (*project)->record.log().Open(DEFFILEMODE);
  run.folder.KeepReport();
  if (status.ok()) status = run.folder.WriteSummary(head);
  if (status.ok()) status = run.on_checked();
  if (status.ok()) status = StartCluster(run, worker, table, site);
  if (!status.ok()) EndGuarded(cli::Complain(status));

  Driver& driver = *(site.driver = new Driver(**project, site, run.folder, run.order, head));
  const auto stop = [&] { driver.Stop(absl::CancelledError("")); };
  stopping.Begin({.drain = stop,
                  .kill =
                      [&] {
                        stop();
                        site.Cancel();
                      },
                  .running = [&] { return site.Running(); },
                  .printed = cli::StdoutBytes});
  std::unique_ptr<cli::Progress> progress = ShowProgress(run.folder);
  rows::Summary summary = driver.Run();
  progress.reset();
  site.root.Remove();
  KeepBatchReports(site, summary);
  if (status = run.folder.WriteSummary(summary); !status.ok()) cli::Complain(status);
  if (absl::IsAborted(driver.why_stopped())) EndGuarded(cli::kExitSignalBase + SIGPIPE);
  const int code = Conclude(summary);
  if (const std::string kept = site.root.kept().Summary(); !kept.empty()) cli::Say(kept);
  EndGuarded(stopping.signal() != 0 ? cli::kExitSignalBase + stopping.signal() : code);
}

}  // namespace

uint32_t DefaultSlots() { return std::min<uint32_t>(UsableCpus(), kSlotsPerWorkerMax); }

int RunHere(const LocalRun& run) {
  cli::LocalWorker worker;
  worker.slots = run.slots != 0 ? run.slots : DefaultSlots();
  if (const absl::Status added = worker.AddOffers(run.offers); !added.ok())
    return cli::Complain(added);
  rows::Summary head = HeadOf(run.order);
  head.set_is_local(true);
  SlotTable table(worker.slots);
  GuardianHooks hooks;
  hooks.on_child_death = [](const Death& death) {
    if (!WIFSIGNALED(death.status)) return;
    cli::Say(absl::StrCat("the run was killed by signal ", WTERMSIG(death.status),
                          "; to resume it, type the same command again"));
  };
  return RunGuarded([&](int signals_fd) { return DriveHere(run, worker, table, head, signals_fd); },
                    hooks);
}

}  // namespace fanmill::pipeline
