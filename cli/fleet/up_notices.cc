#include "cli/fleet/up_notices.h"

#include <unistd.h>

#include <algorithm>
#include <climits>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/supervisor/restarts.h"
#include "lib/command/shell_quote.h"
#include "lib/core/count_text.h"
#include "lib/core/gpu_names.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr size_t kBatchesNamed = 10;
constexpr size_t kWorkersNamed = 4;

bool SinkHasOtherLimits(const std::vector<fleet::RecordedProcess>& running,
                        const fleet::ClusterSettings& typed) {
  const auto sink = std::ranges::find(running, "sink", &fleet::RecordedProcess::name);
  if (sink == running.end()) return false;
  const auto differs = [&sink](const char* option, const std::string& value) {
    return !value.empty() && value != sink->OptionValue(option).value_or(fleet::kNoSinkLimit);
  };
  return differs("--keep", typed.keep) || differs("--disk", typed.disk);
}

}  // namespace

void SayRemembered(const std::string& state, const fleet::Request& kept,
                   const fleet::Request& all) {
  const std::string words = fleet::Describe(kept, all.IsRemote());
  if (words.empty()) return;
  const std::string where = StateWords(state);
  Say(absl::StrCat("remembered: ", words, "; to start without that: fanmill down", where,
                   ", then fanmill up --fresh", where));
}

void SayForgotten(const fleet::Request& remembered, const fleet::Request& all) {
  fleet::Request forgotten = {.hosts = remembered.hosts};
  std::erase_if(forgotten.hosts, [&all](const fleet::Host& host) {
    return fleet::FindHost(all.hosts, host.name) != nullptr;
  });
  if (!all.jobs.has_value()) forgotten.jobs = remembered.jobs;
  if (all.settings.place.empty() && remembered.IsRemote()) {
    forgotten.settings.place = remembered.settings.place;
  }
  const std::string words = fleet::Describe(forgotten, true);
  if (!words.empty()) Say("the cluster no longer uses: " + words);
  if (!remembered.jobs || !all.jobs || remembered.jobs->kind != all.jobs->kind) return;
  const std::string dropped = fleet::DescribeDropped(*remembered.jobs, *all.jobs);
  if (dropped.empty()) return;
  Say("new jobs no longer get: " + dropped + "; to keep an option, add it to this command");
}

void SayUnapplied(const std::string& state, const fleet::ClusterSettings& remembered,
                  const fleet::ClusterSettings& typed,
                  const std::vector<fleet::RecordedProcess>& earlier,
                  const pb::CommandReply& status) {
  const std::string where = StateWords(state);
  const std::string durability(DurabilityName(status.durability()));
  if (!typed.durability.empty() && status.done() && typed.durability != durability) {
    Say(absl::StrCat("the running servers keep --durability ", durability,
                     "; to change it: fanmill down", where, ", then fanmill up", where));
  }
  if (SinkHasOtherLimits(earlier, typed))
    Say("the running sink keeps its earlier --keep and --disk; to change them: fanmill restart" +
        where);
  for (const std::string& opened : typed.worker.ValuesOf("--open")) {
    const std::string folder(absl::StripSuffix(opened, ":rw"));
    if (folder.starts_with('/') && access(folder.c_str(), F_OK) != 0)
      Say("--open has no effect here until " + Printable(folder, PATH_MAX) + " exists");
  }
  const bool has_other_settings =
      remembered.worker.With(typed.worker).Sorted() != remembered.worker.Sorted();
  const bool has_more_workers = typed.workers > remembered.workers;
  bool is_memory_only = true;
  const fleet::WorkersByName workers(&status.members());
  std::vector<std::string> outdated;
  size_t staying = 0;
  for (const fleet::RecordedProcess& process : earlier) {
    const pb::Member* const worker = workers.Find(process.name);
    if (!process.IsWorker() || worker == nullptr || worker->gone() || worker->draining()) continue;
    ++staying;
    const bool differs = has_other_settings || (typed.slots > 0 && typed.slots != worker->slots());
    if (differs || has_more_workers) outdated.push_back(process.name);
    if (differs) is_memory_only = false;
  }
  if (typed.workers.has_value() && staying > *typed.workers) {
    Say(absl::StrCat("this machine keeps its ", CountText(staying, "running worker"),
                     "; to stop one: fanmill drain NAME"));
  }
  if (outdated.empty()) return;
  Say(absl::StrCat("the running workers here keep their ",
                   is_memory_only ? "larger parts of the memory and the CPUs" : "earlier settings",
                   ". To change them: ",
                   outdated.size() > kWorkersNamed || !where.empty()
                       ? "fanmill down" + where
                       : "fanmill drain " + absl::StrJoin(outdated, " "),
                   ", then repeat this command"));
}

void SayUnusedGpus(const std::string& state, const pb::CommandReply& status,
                   fleet::ClusterSettings& settings) {
  const pb::Member* const worker = fleet::WorkersByName(&status.members()).Find("worker-1");
  if (worker == nullptr || worker->gone()) return;
  uint32_t gpus = 0;
  for (const pb::Amount& items : worker->offer().items()) {
    if (items.name() == kGpuResource) gpus = items.count();
  }
  const std::string again =
      absl::StrCat("fanmill down", StateWords(state), ", then fanmill up", StateWords(state));
  if (const uint32_t workers = settings.workers.value_or(1); gpus > worker->slots()) {
    Say(absl::StrCat("worker-1 has all ", gpus, " GPUs but only ",
                     CountText(worker->slots(), "slot"), "; to run a task on each GPU: ", again,
                     " --workers 1 --slots ", std::max(gpus, workers * worker->slots())));
  }
  const auto names_gpus = [](const std::string& offer) { return offer.starts_with("gpu="); };
  if (std::ranges::any_of(settings.worker.ValuesOf("--offer"), names_gpus)) {
    settings.gpus.clear();
  } else if (gpus > 0) {
    for (const char* name : {kHipVariable, kRocrVariable, kCudaVariable}) {
      if (const char* list = std::getenv(name))
        settings.gpus = absl::StrCat(name, "=", Printable(list, kItemsTextBytesMax));
    }
  } else if (!settings.gpus.empty()) {
    Say(absl::StrCat("the workers here offer no GPU, but had ", settings.gpus,
                     " before; to offer these again: ", again,
                     " --offer gpu=", ShellQuote(settings.gpus.substr(settings.gpus.find('=') + 1)),
                     " (gpu=none ends this notice)"));
  }
}

void SayContinued(const pb::CommandReply& status) {
  // A worker is ready only after the ventilator has read its tasks, and counted them.
  const bool is_counted = std::ranges::any_of(status.members(), [](const auto& member) {
    return member.role() == pb::WORKER && member.ready();
  });
  size_t count = 0;
  for (const auto& [batch, phase] : client::BatchesOf(status)) {
    if (IsEnd(phase) || phase == pb::DRAINING || ++count > kBatchesNamed) continue;
    const uint64_t tasks = batch.tasks() - client::EndedOf(batch);
    const std::string left = is_counted ? absl::StrCat(" (tasks left: ", tasks, ")") : "";
    Say(absl::StrCat("batch ", batch.batch(), " continues", left, "; to drop it: fanmill cancel ",
                     batch.batch()));
  }
  if (count > kBatchesNamed) {
    Say(absl::StrCat("further batches that continue: ", count - kBatchesNamed));
  }
}

void SayHowToUse(const fleet::ClusterRecord& record, const fleet::Plan& plan,
                 const std::string& controller, const fleet::Request& request) {
  if (plan.key_file.empty()) {
    Say("the cluster has no key: every user of this machine can run commands on it as you");
  }
  const std::string state = StateWords(record.state());
  const std::string found =
      state.empty()
          ? ""
          : absl::StrCat(" --controller ", controller,
                         plan.key_file.empty() ? "" : " --key " + ShellQuote(plan.key_file));
  // Tasks run in the directory of this command, which other hosts may lack.
  const std::string place = request.IsRemote() ? " --cwd /" : "";
  // Also those of an earlier `fanmill up`. Each host has had a line of its own.
  const auto here = std::ranges::count_if(record.Running(), &fleet::RecordedProcess::IsWorker);
  const std::string workers =
      here == 0 ? "" : absl::StrCat(" with ", CountText(here, "worker"), " here");
  Say(absl::StrCat("the cluster is running at ", controller, workers, "; its logs are in ",
                   record.LogFolder()));
  if (plan.scheduler.has_value()) {
    Say("workers run as " + plan.scheduler->Title() +
        " jobs while tasks wait; to see them: fanmill status");
  }
  if (here == 0 && !request.IsRemote()) {
    Say(absl::StrCat("fanmill up has started no worker; to start one here: fanmill up", state,
                     " --workers 1"));
  }
  if (HasJoined(record.state())) {
    Say("you have also joined a cluster with a ticket; commands use your own one until fanmill "
        "down");
  }
  Say(absl::StrCat("to try it: seq 10 | fanmill submit --wait", found, place, " echo {}"));
  Say(absl::StrCat("to stop it: fanmill down", state));
}

}  // namespace fanmill::cli
