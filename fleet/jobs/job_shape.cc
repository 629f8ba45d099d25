#include "fleet/jobs/job_shape.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/core/limits.h"
#include "lib/core/size_text.h"

namespace fanmill::fleet {
namespace {

constexpr char kShapeMark[] = "fanmill:cpus=";

}  // namespace

JobShape JobShape::Of(const Amounts& task) {
  const auto found = task.items.find(kGpu);
  return {task.cpus, task.memory_bytes, found == task.items.end() ? 0 : found->second,
          task.SharesOf(kGpu)};
}

JobShape JobShape::InComment(const std::string& comment) {
  const size_t mark = comment.rfind(kShapeMark);
  if (mark == std::string::npos) return {};
  // A plugin of the site may have appended further words.
  const std::string word = comment.substr(mark, comment.find(' ', mark) - mark);
  JobShape shape;
  for (const std::string& part : std::vector<std::string>(absl::StrSplit(word, ':'))) {
    const std::pair<std::string, std::string> field = absl::StrSplit(part, absl::MaxSplits('=', 1));
    const auto& [name, value] = field;
    if (name == "cpus" && (!absl::SimpleAtoi(value, &shape.cpus) || shape.cpus == 0)) return {};
    if (name == "gpus" && !absl::SimpleAtoi(value, &shape.gpus)) return {};
    if (name == "mem") shape.memory_bytes = ParseSize(value).value_or(0);
    if (name == "shares" && !absl::SimpleAtoi(value, &shape.shares)) return {};
  }
  if (shape.shares == 0 || shape.shares > (shape.gpus == 1 ? kSharesMax : 1)) return {};
  return shape;
}

Amounts JobShape::ToAmounts() const {
  Amounts task{cpus, memory_bytes};
  if (gpus > 0) task.items[kGpu] = gpus;
  if (shares > 1) task.shared = kGpu;
  task.shares = shares;
  return task;
}

uint32_t JobShape::TasksPerGpu(uint32_t slots) const {
  return std::clamp((slots == 0 ? kSlotsPerWorkerMax : slots) / cpus, 1u, shares);
}

std::string JobShape::Comment(const std::string& of_user) const {
  return absl::StrCat(of_user, of_user.empty() ? "" : " ", kShapeMark, cpus,
                      memory_bytes == 0 ? "" : ":mem=" + FormatSize(memory_bytes),
                      gpus == 0 ? "" : absl::StrCat(":gpus=", gpus),
                      shares == 1 ? "" : absl::StrCat(":shares=", shares));
}

}  // namespace fanmill::fleet
