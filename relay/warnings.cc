#include "relay/warnings.h"

#include <spdlog/spdlog.h>

#include <bit>

#include "lib/net/trace.h"
#include "lib/os/clock.h"

namespace fanmill::relay {

void Warnings::Log(const std::string& event, std::string_view text) {
  if (const Instant now = Now(); now >= reset_at_) {
    counts_.clear();
    reset_at_ = now + kCountFor;
  }
  std::string kind = event + std::string(text);
  if (counts_.size() >= kKindsMax && !counts_.contains(kind)) kind.clear();
  const uint64_t count = ++counts_[kind];
  if (std::has_single_bit(count)) {
    spdlog::warn("event={} count={} text={}", event, count, Quoted(text));
  }
}

}  // namespace fanmill::relay
