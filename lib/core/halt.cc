#include "lib/core/halt.h"

#include <string>

namespace fanmill {

std::optional<v1::Halted> CheckHalt(const v1::Halt& halt, uint64_t ok, uint64_t failed) {
  const uint64_t counted = halt.on_ok() ? ok : failed;
  const uint64_t ended = ok + failed;
  const bool is_met = halt.percent() > 0 ? counted >= kHaltPercentTasksMin &&
                                               counted * 100 >= halt.percent() * ended
                                         : halt.count() > 0 && counted >= halt.count();
  if (!is_met) return std::nullopt;
  std::string why = std::to_string(counted);
  if (halt.percent() > 0) why += " of " + std::to_string(ended) + " finished";
  why += counted == 1 ? " task" : " tasks";
  why += halt.on_ok() ? " succeeded" : " failed";
  v1::Halted halted;
  halted.set_on_ok(halt.on_ok());
  halted.set_why(why);
  return halted;
}

}  // namespace fanmill
