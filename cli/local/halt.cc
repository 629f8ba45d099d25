#include "cli/local/halt.h"

#include "lib/core/halt.h"

namespace fanmill::cli {

Halt::How Halt::OnEnd(bool ok) {
  ++(ok ? ok_ : failed_);
  if (!halted_.has_value()) halted_ = CheckHalt(rule_, ok_, failed_);
  if (!halted_.has_value()) return How::kNever;
  return rule_.now() ? How::kNow : How::kSoon;
}

}  // namespace fanmill::cli
