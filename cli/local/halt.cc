#include "cli/local/halt.h"

#include "cli/base/batch_options.h"
#include "lib/core/halt.h"

namespace fanmill::cli {

absl::StatusOr<Halt> Halt::Parse(const std::string& text) {
  const absl::StatusOr<std::optional<v1::Halt>> rule = ParseHalt(text);
  if (!rule.ok()) return rule.status();
  Halt halt;
  halt.rule_ = rule->value_or(v1::Halt());
  return halt;
}

Halt::How Halt::OnEnd(bool ok) {
  ++(ok ? ok_ : failed_);
  if (!halted_.has_value()) halted_ = CheckHalt(rule_, ok_, failed_);
  if (!halted_.has_value()) return How::kNever;
  return rule_.now() ? How::kNow : How::kSoon;
}

}  // namespace fanmill::cli
