#include "cli/local/halt.h"

#include "lib/client/batch_terms.h"
#include "lib/core/halt.h"

namespace fanmill::cli {

absl::StatusOr<Halt> Halt::Parse(const std::string& text) {
  v1::Spec spec;
  if (absl::Status read = client::WriteTerms({{"--halt", {text}}}, spec); !read.ok()) return read;
  Halt halt;
  halt.rule_ = spec.halt();
  return halt;
}

Halt::How Halt::OnEnd(bool ok) {
  ++(ok ? ok_ : failed_);
  if (!halted_.has_value()) halted_ = CheckHalt(rule_, ok_, failed_);
  if (!halted_.has_value()) return How::kNever;
  return rule_.now() ? How::kNow : How::kSoon;
}

}  // namespace fanmill::cli
