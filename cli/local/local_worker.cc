#include "cli/local/local_worker.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/size_text.h"
#include "lib/core/suits.h"
#include "lib/os/usable_memory.h"
#include "lib/terminal/command.h"
#include "worker/exec/executor.h"
#include "worker/process/gpus.h"
#include "worker/process/usable_cpus.h"

namespace fanmill::cli {
namespace {

// Returns the number of tasks for which the worker gets slots.
absl::StatusOr<uint32_t> TasksAtOnce(const RunOptions& options, const pb::Spec& spec) {
  const uint32_t each = CpusOf(spec.needs());
  uint32_t tasks = options.slots;
  if (tasks == 0) {
    const uint32_t cpus = std::min<uint32_t>(UsableCpus(), kSlotsPerWorkerMax);
    tasks = cpus / each;
    if (tasks == 0) {
      return absl::InvalidArgumentError(
          absl::StrCat("--cpus ", each, ": this machine has only ", CountText(cpus, "usable CPU"),
                       "; lower --cpus, or add -j1 to run the tasks anyway"));
    }
  }
  if (spec.max_running() != 0) tasks = std::min(tasks, spec.max_running());
  if (tasks * each <= kSlotsPerWorkerMax) return tasks;
  return absl::InvalidArgumentError(absl::StrCat("-j ", tasks, " with --cpus ", each,
                                                 " needs more than ", kSlotsPerWorkerMax,
                                                 " slots; lower -j or --cpus"));
}

absl::Status OfferMemory(const pb::Needs& needs, OptionName name_of, Resources& resources) {
  if (needs.memory_bytes() == 0) return absl::OkStatus();
  resources.memory_bytes = UsableMemory();
  const uint64_t largest = std::max(needs.memory_bytes(), needs.memory_max_bytes());
  if (largest <= resources.memory_bytes) return absl::OkStatus();
  const int step = resources.memory_bytes >> 30 >= 4 ? 30 : 20;
  return absl::InvalidArgumentError(absl::StrCat(
      name_of("--memory"), ": a task may need ", FormatSize(largest),
      ", but this machine has only ", SizeText(resources.memory_bytes),
      " of usable memory; use at most ", FormatSize(resources.memory_bytes >> step << step)));
}

absl::Status OfferItems(const pb::Amount& need, OptionName name_of, Resources& resources) {
  const std::string& name = need.name();
  if (name == kGpuResource) {
    if (absl::Status found = DetectGpus(OwnEnvironment(), resources); !found.ok()) return found;
  }
  const auto offered = resources.items.find(name);
  const size_t count = offered == resources.items.end() ? 0 : offered->second.size();
  if (count >= need.count()) return absl::OkStatus();
  const std::string option = absl::StrCat(name_of("--need"), " ", TypedAmount(need), ": ");
  if (count > 0) {
    return absl::InvalidArgumentError(absl::StrCat(option, "this machine offers only ", count,
                                                   "; lower ", name_of("--need"),
                                                   ", or name more items with --offer"));
  }
  return absl::InvalidArgumentError(
      absl::StrCat(option, "this machine offers no ", name, "; name its items, as in --offer ",
                   name, name == kGpuResource ? "=0,1, or use --offer gpu=auto" : "=1-4"));
}

void WarnOfOffers(const std::vector<std::string>& offers, const Amounts& task) {
  for (const std::string& offer : offers) {
    if (const std::string warning = GpuOfferWarning(offer); !warning.empty()) Say(warning);
    const std::string name = offer.substr(0, offer.find('='));
    if (task.items.contains(name) || offer == name + "=none") continue;
    Say(absl::StrCat("--offer ", name, " has no effect; to give each task one item, add --need ",
                     name));
  }
}

}  // namespace

absl::Status LocalWorker::AddOffers(const std::vector<std::string>& offers) {
  for (const std::string& offer : offers) {
    const std::string error = resources.AddOffer(offer);
    if (!error.empty()) return absl::InvalidArgumentError("--offer: " + error);
  }
  return absl::OkStatus();
}

absl::Status LocalWorker::Offer(const pb::Needs& needs, OptionName name_of) {
  absl::Status fits = OfferMemory(needs, name_of, resources);
  for (const pb::Amount& need : needs.items()) {
    if (fits.ok()) fits = OfferItems(need, name_of, resources);
  }
  return fits;
}

absl::Status LocalWorker::FitTo(const RunOptions& options) {
  BatchOptions batch = options.batch;
  batch.terms.erase("--env");     // A continued run has its stored variables instead.
  batch.terms.erase("--expect");  // It may name a column of the input.
  pb::Spec spec;
  spec.set_handler(options.batch.handler);
  if (absl::Status read = batch.WriteSettings(spec); !read.ok()) return read;
  if (absl::Status added = AddOffers(options.offers); !added.ok()) return added;
  const absl::StatusOr<uint32_t> tasks = TasksAtOnce(options, spec);
  if (!tasks.ok()) return tasks.status();
  if (absl::Status fits = Offer(spec.needs()); !fits.ok()) return fits;
  slots = *tasks * CpusOf(spec.needs());
  Amounts room{slots, resources.memory_bytes};
  for (const pb::Amount& need : spec.needs().items()) {
    room.items[need.name()] = static_cast<uint32_t>(resources.items[need.name()].size());
  }
  WarnOfOffers(options.offers, NeedsOf(spec).amounts);
  places = Places(room, NeedsOf(spec).amounts);
  // Further slots would only count as lost time in the report. After -j, the report explains them.
  if (options.slots == 0) slots = places * CpusOf(spec.needs());
  return absl::OkStatus();
}

}  // namespace fanmill::cli
