// Offers: the options and variables from which a worker learns its resources and its time.
// Whatever they contain, the servers accept the resulting offer, and an error is one line.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/core/check.h"
#include "lib/core/duration_text.h"
#include "lib/core/items_text.h"
#include "lib/core/needs.h"
#include "lib/core/resources.h"
#include "lib/core/size_text.h"
#include "tests/fuzz/target.h"
#include "worker/process/gpus.h"
#include "worker/process/slurm_step.h"

namespace fanmill::fuzz {

std::vector<std::string> Samples() {
  return {"gpu=0,1", "licence=1-4,a", "ssd,fast",  "0,GPU-8f6d,MIG-1",
          "2(x3),1", "1.5GiB",        "1d2.5h30m", "01:30:00"};
}

bool Holds(std::string_view input) {
  const std::string text(input);
  Resources resources;
  FANMILL_CHECK(DetectGpus({"CUDA_VISIBLE_DEVICES=" + text}, resources).ok());
  FANMILL_CHECK(SlurmTasksOnHost({"SLURM_NODEID=3", "SLURM_STEP_TASKS_PER_NODE=" + text}) > 0);
  const std::optional<uint64_t> bytes = ParseSize(input);
  FANMILL_CHECK(!bytes.has_value() || ParseSize(FormatSize(*bytes)) == bytes);
  const std::optional<Duration> time = ParseDuration(input);
  FANMILL_CHECK(!time.has_value() || ParseDuration(FormatDuration(*time)) == time);
  resources.memory_bytes = bytes.value_or(0);
  const std::string items = FormatItems(ParseItems(input));
  FANMILL_CHECK(FormatItems(ParseItems(items)) == items);
  FANMILL_CHECK(GpuOfferWarning(input).find('\n') == std::string::npos);
  bool is_accepted = false;
  for (const auto add : {&Resources::AddOffer, &Resources::AddTags}) {
    Resources more = resources;
    const std::string error = (more.*add)(input);
    FANMILL_CHECK(error.find('\n') == std::string::npos);
    FANMILL_CHECK(WhyInvalid((error.empty() ? more : resources).ToOffer()) == nullptr);
    is_accepted = is_accepted || error.empty();
  }
  return is_accepted;
}

}  // namespace fanmill::fuzz
