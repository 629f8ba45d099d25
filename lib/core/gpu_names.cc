#include "lib/core/gpu_names.h"

#include "absl/strings/str_cat.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"
#include "lib/core/resources.h"

namespace fanmill {

bool IsGpuName(const std::string& name) {
  const bool is_index = name.find_first_not_of("0123456789") == name.npos;
  return IsTag(name) && name.size() <= kItemBytesMax &&
         (is_index || name.starts_with("GPU-") || name.starts_with("MIG-"));
}

std::string GpuOfferWarning(std::string_view offer) {
  Resources resources;
  resources.AddOffer(offer);
  for (const char* name : {"gpus", "cuda", "nvidia", "rocm"}) {
    if (!resources.items.contains(name)) continue;
    return absl::StrCat(
        "--offer ", name, " does not set ", kCudaVariable,
        ", so each task sees all GPUs; name the resource gpu, in --offer and in --need");
  }
  for (const std::string& item : resources.items[kGpuResource]) {
    // Level Zero names the parts of a GPU as in 0.1.
    if (item == "auto" || IsGpuName(item.substr(0, item.find('.')))) continue;
    return absl::StrCat("--offer gpu: '", Printable(item, kTypedBytesShown),
                        "' is neither a number nor a UUID, so a task with it sees no GPU; write "
                        "gpu=auto, or a list such as gpu=0,1");
  }
  return "";
}

}  // namespace fanmill
