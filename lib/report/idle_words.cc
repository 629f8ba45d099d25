#include "lib/report/idle_words.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "lib/core/names.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"

namespace fanmill {
namespace {

std::string OnHost(const std::string& host) {
  return host.empty() ? "" : " on " + Printable(host, kPlaceBytesMax);
}

std::string AtRate(const TransferTime& time) {
  return time.bytes == 0 || time.s <= 0 ? ""
                                        : ", at " + RateText(time.bytes, InMicroseconds(time.s));
}

Loss ScarceResource(const TimeFacts& facts) {
  const std::string scarce = Printable(facts.scarce, kPlaceBytesMax);
  if (scarce == kScarceMemory)
    return {"memory", "workers", "Scarce memory kept slots idle",
            "Lower " + OptionText(facts, "memory") + ", or use hosts with more"};
  if (scarce == kScarceTime)
    return {"resources", "workers", "The workers had too little time left for a task",
            "Start longer jobs"};
  if (scarce == kScarceCpus)
    return {"resources", "workers", "Too few slots were free for a task",
            "Let " + OptionText(facts, "cpus") + " divide the slots of each worker"};
  if (scarce.empty() || scarce == kScarceTags)
    return {"resources", "workers", "The tasks did not fit the idle workers",
            "Add workers that suit them"};
  return {"resources", "workers", "The tasks waited for a free " + scarce, "Offer more of it"};
}

// Names the waits that have no measurement.
const char* WhereToLook(const TimeFacts& facts) {
  if (facts.servers.empty())
    return "Its servers were too old to measure their waits, so run it on newer ones";
  if (IsPipeline(facts))
    return IsOnOneMachine(facts) ? "Check the disk and the load of this machine"
                                 : "Check the driver's machine, and its distance to the servers";
  if (IsOnOneMachine(facts))
    return "Check the load of this machine, and the program that reads the output";
  return "Check the load, the links and the versions of the hosts, starting with `fanmill doctor`";
}

}  // namespace

Loss IdleWords::SilentServer(const pb::ServerWaits& server) const {
  const std::string role(RoleName(server.role()));
  const std::string time = RoughTime(InSeconds(server.silent_us()));
  if (server.role() == pb::CLIENT) {
    return {"server_silent", "driver",
            absl::StrCat("The driver", OnHost(server.host()),
                         " was stopped, or its machine slept, for ", time),
            "Keep that machine awake, or use one that stays on"};
  }
  if (IsOnOneMachine(facts_)) {
    return {"server_silent", role, "The run was stopped, or this machine slept, for " + time,
            "Let it run, and keep the machine awake"};
  }
  return {"server_silent", role,
          absl::StrCat("The ", role, OnHost(server.host()), " was silent for ", time),
          "Check its log for a stop or a restart, and its machine for a reboot, sleep or a lost "
          "network"};
}

Loss IdleWords::SlowCommits(const pb::ServerWaits& server) const {
  const std::string role(RoleName(server.role()));
  const std::string each =
      RoughTime(InSeconds(server.commits().us() / std::max<uint64_t>(1, server.commits().count())));
  const std::string owner = IsOnOneMachine(facts_) ? "run's state" : role + OnHost(server.host());
  return {"disk", role, absl::StrCat("The disk of the ", owner, " needed ", each, " for a commit"),
          "Keep the state on a faster local disk"};
}

Loss IdleWords::SlowInput(double lost_s) const {
  if (IsPipeline(facts_)) {
    return {"input", "pipeline", "The tasks waited for earlier stages",
            "See `fanmill pipeline report` for the whole run"};
  }
  Loss loss{"input", "input", "The values came more slowly than the slots could run them",
            "Speed up the program that writes them; more slots would not help"};
  if (MaySupplyFillLink(facts_)) {
    loss.cure = "Check the program that writes them, and the link that carries their files";
    loss.link = FileWait(LinkWait::Kind::kSupply, "", {lost_s, facts_.fetched_bytes});
  }
  return loss;
}

Loss IdleWords::SlowSending() const {
  return {"files", "submitter", "The tasks waited while the submitter read and sent their files",
          "Send fewer or smaller files"};
}

Loss IdleWords::SubmitterLink(const TransferTime& time) const {
  return {"link",
          "submitter",
          "Transfers waited for the submitter's link" + AtRate(time),
          LinkCure(LinkWait::Kind::kSubmitter, IsPipeline(facts_)),
          0,
          FileWait(LinkWait::Kind::kSubmitter, "", time)};
}

Loss IdleWords::SubmitterDisk() const {
  return {"disk", "submitter",
          "After the batch, its results waited for the submitter's disk" +
              OnHost(facts_.submitter.host()),
          "Return fewer files, or keep them on a faster disk"};
}

Loss IdleWords::SlowDelivery() const {
  return {"files", "submitter", "After the batch, the submitter was still fetching its results",
          "Return fewer or smaller files and outputs"};
}

Loss IdleWords::SilentWorker(const WorkerFacts& worker, const Place& place) const {
  const std::string fact = worker.is_lost ? " died or stopped replying"
                                          : " was silent for " + RoughTime(worker.silent_s);
  return {"worker_silent", place.name, place.subject + fact + place.others,
          "Check its log and its network" + place.avoidance};
}

Loss IdleWords::WorkerLink(const WorkerFacts& worker, const Place& place) const {
  const TransferTime files{worker.files.s + worker.objects.s,
                           worker.files.bytes + worker.objects.bytes};
  if (worker.results.s > files.s) {
    return {"link", place.name,
            absl::StrCat("The outputs of the tasks filled the link from ", place.name,
                         " to the sink", AtRate(worker.results), place.others),
            "Let the tasks print less, or compress their output"};
  }
  const bool is_remote = worker.objects.s > worker.files.s;
  const LinkWait::Kind kind = is_remote ? LinkWait::Kind::kRemote : LinkWait::Kind::kSink;
  Loss loss{"link", place.name,
            absl::StrCat("Files waited for the link between ", place.name, " and the ",
                         is_remote ? "object store" : "sink", AtRate(files), place.others),
            LinkCure(kind, IsPipeline(facts_))};
  // One slot may fetch the files for which all slots wait.
  if (std::max(files.s, worker.files_s) >= worker.run_s)
    loss.link = FileWait(kind, worker.name, files);
  return loss;
}

Loss IdleWords::FarWorker(const WorkerFacts& worker, const Place& place) const {
  return {"link", place.name,
          absl::StrCat("A round trip between ", place.name, " and the servers took ",
                       RoughTime(worker.round_trip_s), place.others),
          "Give each task more work, or run the servers nearer to the workers"};
}

Loss IdleWords::KnownCause(Cause cause) const {
  switch (cause) {
    case Cause::kPaused:
      return {"paused", "batch", "The batch was paused", "`fanmill resume` ends a pause"};
    case Cause::kBlocked:
      return {"input", absl::StrCat("batch ", facts_.after_each),
              absl::StrCat("The tasks waited for those of batch ", facts_.after_each),
              "See the report of that batch"};
    case Cause::kBackingOff:
      return {"retries", "tasks", "Failed tasks waited for their next attempt",
              "Fix the failures, or lower " + OptionText(facts_, "retry-delay")};
    case Cause::kRetrying:
      return {"retries", "tasks", "Attempts failed or came too late, and ran again",
              "Fix the cause of the first attempts' failures"};
    case Cause::kFiles:
      if (std::ranges::any_of(facts_.workers,
                              [](const WorkerFacts& each) { return each.objects.bytes > 0; }))
        return {"files", "workers", "The tasks waited for the object store",
                "Use fewer and larger objects, or more slots"};
      return {"files", "workers",
              "The tasks waited while the workers fetched and prepared their files",
              "Send fewer files, or check the disks and links of the workers"};
    case Cause::kSoftware:
      return {"software", "workers", "The hosts fetched and unpacked the software",
              "Keep their caches, so that the next run finds it there"};
    case Cause::kLimited:
      return {
          "limit", "batch", "The limit of running tasks kept slots idle",
          absl::StrCat("Raise ", OptionText(facts_, "max-running"),
                       facts_.max_running > 0 ? absl::StrCat(" above ", facts_.max_running) : "")};
    case Cause::kUnfit:
      return ScarceResource(facts_);
    case Cause::kOtherBatch:
      return {
          "other_batch", "workers",
          absl::StrCat("Other batches",
                       facts_.other_owner.empty()
                           ? ""
                           : ", mostly of " + Printable(facts_.other_owner, kPlaceBytesMax) + ",",
                       " held the slots"),
          "Add workers, or submit when the cluster is free"};
    case Cause::kReserved:
      return {"resources", "workers", "Slots stayed idle until a wider task had room",
              "Use a smaller " + OptionText(facts_, "cpus") + " for the widest tasks"};
    case Cause::kStarting:
      return {"workers", "workers", "Workers were still starting", "Start them before the batch"};
    default:
      return {"workers", "workers", "Leaving workers stopped their tasks or took no more",
              "Let them stay until the batch has ended"};
  }
}

Loss IdleWords::Gathering() const {
  return {"resources", "workers", "The parts waited until enough hosts had room at the same time",
          "Submit when these hosts are free"};
}

Loss IdleWords::NoWorker() const {
  return {"workers", "workers", "For a while, the batch had no worker",
          "Start new workers before the old ones leave"};
}

Loss IdleWords::StartDelay() const {
  return {"limit", "batch", "The tasks waited for their turn to start",
          "Lower " + OptionText(facts_, "delay")};
}

Loss IdleWords::Overhead(double each_s) const {
  return {
      "overhead", "tasks",
      "The tasks are very short, and a slot needed " + RoughTime(each_s) + " between two of them",
      "Give each task more work"};
}

Loss IdleWords::Unexplained() const {
  return {"unexplained", "cluster", "The slots were idle for an unexplained reason",
          WhereToLook(facts_)};
}

Loss IdleWords::Tail() const {
  const std::string fact =
      "Slots were idle while long tasks of up to " + RoughTime(facts_.longest_task_s) + " ran last";
  if (facts_.way == TimeFacts::Way::kSlurm)
    return {"tail", "tasks", fact, "Split these tasks, or give them the lowest indexes"};
  const bool has_option = facts_.order.has_value() && facts_.order->first_option.empty();
  return {"tail", "tasks", fact,
          "Split these tasks, or start them first with " +
              (has_option ? facts_.order->option
                          : OptionText(facts_, IsPipeline(facts_) ? "expect" : "expect-from"))};
}

std::optional<LinkWait> IdleWords::FileWait(LinkWait::Kind kind, const std::string& worker,
                                            const TransferTime& time) const {
  if (time.s < facts_.best_s) return std::nullopt;
  const double waited_s = facts_.elapsed_s + InSeconds(facts_.submitter.delivery_us());
  return LinkWait{kind, worker, InMicroseconds(std::min(time.s, waited_s)), time.bytes};
}

}  // namespace fanmill
