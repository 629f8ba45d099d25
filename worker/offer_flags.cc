#include "worker/offer_flags.h"

#include <spdlog/spdlog.h>

#include "absl/strings/str_cat.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"
#include "lib/net/trace.h"
#include "lib/os/usable_memory.h"
#include "worker/process/slurm_step.h"

namespace fanmill {
namespace {

std::string IsMemorySize(const std::string& text) {
  if (text == "0" || ParseSize(text).has_value()) return "";
  return absl::StrCat("'", Printable(text, kTypedBytesShown),
                      "' is not a size; write one with a unit, such as 512M or 60G");
}

std::string IsCpuPart(const std::string& text) {
  if (ParseCpuPart(text).has_value()) return "";
  return absl::StrCat("invalid part '", Printable(text, kTypedBytesShown),
                      "' (expected K/N with K from 1 to N, such as 2/4)");
}

}  // namespace

void OfferFlags::AddTo(CommandSpec& app) {
  app.AddOption("--memory", memory_, "offer this much memory to tasks with --memory; 0 offers none")
      ->Check(IsMemorySize)
      ->ValueName("SIZE")
      ->Default("that of the host, the cgroup or the Slurm job, whichever is least");
  app.AddOption(
         "--offer", offers_,
         "offer these items to tasks with --need, such as gpu=0,1 or licence=1-4. gpu=auto "
         "offers the assigned GPUs, or else all that nvidia-smi lists, and gpu=none offers none")
      ->ValueName("NAME=ITEMS")
      ->Default("the GPUs in $CUDA_VISIBLE_DEVICES or $ROCR_VISIBLE_DEVICES");
  app.AddOption("--tag", tags_,
                "give the worker a tag for --on and --not-on. Its host and its name are tags too")
      ->ValueName("TAG");
  app.AddOption("--pin-part", pin_part_,
                "give tasks with --pin only the Kth of N equal parts of the usable CPUs, and leave "
                "the others to other workers of this host")
      ->Check(IsCpuPart)
      ->ValueName("K/N")
      ->Default("1/1");
}

absl::Status OfferFlags::Fill(const Variables& environment, Resources& resources) {
  for (const std::string& offer : offers_) {
    const std::string error = resources.AddOffer(offer);
    if (!error.empty()) return absl::InvalidArgumentError("--offer: " + error);
  }
  for (const std::string& tags : tags_) {
    const std::string error = resources.AddTags(tags);
    if (!error.empty()) return absl::InvalidArgumentError("--tag: " + error);
  }
  resources.memory_bytes = memory_.empty() ? UsableMemory() / SlurmTasksOnHost(environment)
                                           : ParseSize(memory_).value_or(0);
  return DetectGpusOfWorker(environment, resources, unassigned_);
}

void OfferFlags::Warn() const {
  if (!unassigned_.notice.empty()) spdlog::warn("event=notice text={}", Quoted(unassigned_.notice));
  for (const std::string& offer : offers_) {
    const std::string warning = GpuOfferWarning(offer);
    if (!warning.empty()) spdlog::warn("event=notice text={}", Quoted(warning));
  }
}

std::string ItemsText(const Resources& resources) {
  std::string text;
  for (const auto& [name, items] : resources.items) {
    if (!items.empty()) absl::StrAppend(&text, text.empty() ? "" : ",", name, ":", items.size());
  }
  return text.empty() ? "none" : text;
}

}  // namespace fanmill
