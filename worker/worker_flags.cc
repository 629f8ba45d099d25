#include "worker/worker_flags.h"

#include <cstdlib>
#include <ctime>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/flags/checks.h"
#include "lib/flags/option_text.h"
#include "lib/net/free_ports.h"
#include "lib/os/process.h"
#include "lib/os/user.h"
#include "lib/os/variables_file.h"
#include "lib/remote/rclone.h"
#include "worker/gang/own_address.h"
#include "worker/process/spawn.h"
#include "worker/process/usable_cpus.h"

namespace fanmill {
namespace {

constexpr char kExamples[] =
    "  fanmill-worker                         # one slot per CPU\n"
    "  fanmill-worker --controller head:21000 --key cluster.key\n"
    "  fanmill-worker --slots 2\n"
    "  fanmill-worker --tool resize='python3 resize.py'\n"
    "  fanmill-worker --offer gpu=0,1 --memory 60G --tag ssd\n\n"
    "Ctrl-C or SIGTERM lets the running tasks finish, and returns the others. A second one kills "
    "them. The warnings of schedulers, such as SIGUSR2, SIGXCPU and SIGALRM, act as SIGTERM, and "
    "SIGUSR1 is ignored. If a scheduler signals the tasks together with the worker, they run "
    "again, whatever their exit codes. In a job, the tasks stop while the worker is suspended.\n\n"
    "Exit codes: 0 stopped on request or by a time limit, 2 wrong usage, 5 Fanmill itself failed "
    "(also after --controller-timeout), 128+N stopped by a second signal N.";

constexpr uint64_t kSpoolBytesMax = uint64_t{1} << 40;
// The last tasks must end this long before the worker is killed, so that it can send their results.
// A short job reserves only a part of its time.
constexpr Duration kLastResultsTime = Seconds(30);
constexpr int kLastResultsPart = 10;

void AddTimeFlags(CommandSpec& app, worker::DepartureOptions& times) {
  app.option_group = kTimeOptions;
  AddDuration(app, "--controller-timeout", times.controller_timeout, Seconds(1),
              "stop the running tasks and leave if neither the controller nor the ventilator sends "
              "a message for this time. Other workers run these tasks again")
      ->Default("never");
  AddDuration(app, "--idle-timeout", times.idle_timeout, Millis(1),
              "leave after this time without a task")
      ->Default("never");
  AddDuration(app, "--lifetime", times.lifetime, Millis(1),
              "after this time, take no more tasks, and leave when the running ones have ended; in "
              "a scheduler's job, at the latest a minute before the job ends")
      ->Default("no limit");
  AddDuration(app, "--drain-timeout", times.drain_timeout, Duration{0},
              "after Ctrl-C or SIGTERM, give the running tasks this time. Then stop them; other "
              "workers run them again")
      ->Default("no limit");
}

// A scheduler kills what still runs at the end of a job.
Duration LifetimeOf(const WorkerFlags& flags) {
  const Duration whole = flags.departure.lifetime;
  if (whole == worker::DepartureOptions::kForever) return whole;
  const Duration left = std::max(whole - (Now() - flags.started), Duration{0});
  const std::optional<Duration> job = JobTimeLeft(OwnEnvironment(), std::time(nullptr));
  return job.has_value() ? worker::LifetimeInJob(left, *job / Seconds(1)) : left;
}

// Returns the time by which the tasks must have ended. R168
Instant EndOfTasks(const WorkerFlags& flags) {
  const Instant now = Now();
  Instant killed = After(flags.started, flags.time_limit);
  // An end in the past belongs to another job, or the job was given more time.
  const std::optional<Duration> job = JobTimeLeft(OwnEnvironment(), std::time(nullptr));
  if (job > Duration{0}) killed = std::min(killed, After(now, *job));
  if (killed == kNever) return kNever;
  return killed - std::min(kLastResultsTime, (killed - now) / kLastResultsPart);
}

std::vector<std::string> StoreKeysOf(const WorkerFlags& flags) {
  auto entries = ReadVariablesFile(flags.remote_env).value_or(std::vector<std::string>());
  std::erase_if(entries, [](const std::string& entry) { return !IsRemoteSecret(entry); });
  return entries;
}

}  // namespace

void AddWorkerFlags(CommandSpec& app, WorkerFlags& flags) {
  flags.slots = std::min<uint32_t>(static_cast<uint32_t>(UsableCpus()), kSlotsPerWorkerMax);
  flags.name = absl::StrCat(HostName(), ":", flags.pid);
  app.footer = kExamples;
  AddControllerFlag(app, flags.common);
  app.option_group = kExecutionOptions;
  app.AddOption("--slots", flags.slots, "run N tasks at once")
      ->Range(1, kSlotsPerWorkerMax)
      ->ValueName("N")
      ->Default("one per CPU");
  app.AddOption("--name", flags.name, "name of the worker in status and reports")
      ->Check(FitsName)
      ->ValueName("NAME")
      ->Default("HOST:PID");
  flags.handlers.AddTo(app);
  flags.confinement.AddTo(app);
  app.option_group = kResourceOptions;
  flags.offer.AddTo(app);
  app.option_group = kOutputOptions;
  app.AddOption("--spool-bytes", flags.spool_bytes,
                "space for results that the sink does not have yet; when full, no more tasks start")
      ->Check(Bytes(1, kSpoolBytesMax))
      ->ValueName("SIZE")
      ->Default(absl::StrCat(flags.spool_bytes >> 20, "M"));
  app.AddOption("--spill-dir", flags.spill_dir,
                absl::StrCat("directory for the temporary files of outputs above ",
                             kInlineOutputBytesMax >> 10, " KiB"))
      ->Default("/var/tmp; if that is not writable, $TMPDIR, /tmp or the home")
      ->Check(NotEmpty)
      ->ValueName("DIR");
  app.AddOption("--cache", flags.cache,
                "directory for the files that tasks get with --send, and for their scratch folders")
      ->Default("$FANMILL_CACHE, or /var/tmp/fanmill-UID")
      ->Check(NotEmpty)
      ->ValueName("DIR");
  app.AddOption("--cache-size", flags.cache_bytes,
                "space in the cache for files that later tasks may need again")
      ->Check(Bytes(1, kMemoryBytesMax))
      ->ValueName("SIZE")
      ->Default("a quarter of the free space or of $FANMILL_JOB_DISK_MIB, at most 50G");
  app.AddFlag("--prune", flags.only_prunes)->Group(kUnlisted);  // for `fanmill prune --caches`
  app.AddOption("--remote-env", flags.remote_env,
                "give the NAME=VALUE lines of this file, such as the keys of an object store, to "
                "rclone but not to tasks. The file may change or appear later")
      ->Default("the file that remote-env.path beside the key names")
      ->Check(NotEmpty)
      ->ValueName("FILE");
  OneOf(app.AddOption("--serve", flags.serve,
                      "let other workers of a cluster with a key fetch large files from the cache"),
        {"yes", "no"})
      ->ValueName("yes|no")
      ->Default("yes");
  app.AddOption("--serve-ports", flags.serve_ports, "take the port for --serve from this range")
      ->Check(CheckPortRange)
      ->ValueName("FIRST-LAST")
      ->Default("any");
  AddTimeFlags(app, flags.departure);
  AddDuration(app, "--time-limit", flags.time_limit, Seconds(1),
              "expect to be killed after this time, as at the end of a job, and take only tasks "
              "that can end before. This option does not stop the worker; --lifetime does")
      ->Default("until $FANMILL_JOB_END_TIME or $SLURM_JOB_END_TIME, or no limit");
  AddCommonFlags(app, flags.common);
}

SessionOptions SessionOptionsOf(const WorkerFlags& flags, const Address& controller) {
  SessionOptions options;
  options.incarnation = RandomId();
  options.seed = RandomId();
  options.version = Version();
  options.host = HostName();
  options.name = flags.name;
  options.user = Printable(LoginName(), kTypedBytesShown);
  options.pid = flags.pid;
  options.controller = controller.Endpoint();
  options.address = AddressForGangs(controller, flags.common.key_file);
  options.slots = flags.slots;
  options.handlers = flags.executor.handlers;
  options.resources = flags.resources;
  options.stopped_at = EndOfTasks(flags);
  options.environment = OwnEnvironment();
  options.store_keys = StoreKeysOf(flags);
  options.is_job = IsInJob(options.environment);
  options.spool_bytes = flags.spool_bytes;
  options.departure = flags.departure;
  options.departure.lifetime = LifetimeOf(flags);
  return options;
}

ExecutorOptions ExecutorOptionsOf(const WorkerFlags& flags) {
  ExecutorOptions options = flags.executor;
  options.spill_dir = flags.spill_dir;
  options.environment = OwnEnvironment();
  // The shell that has started the worker may have exported the same keys.
  for (const std::string& entry : StoreKeysOf(flags)) std::erase(options.environment, entry);
  options.host = HostName();
  options.memory_bytes = flags.resources.memory_bytes;
  return options;
}

}  // namespace fanmill
