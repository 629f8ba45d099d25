// Halt counts the ends of a run's tasks, and applies the rule of --halt to them. Pure.
#ifndef FANMILL_CLI_LOCAL_HALT_H_
#define FANMILL_CLI_LOCAL_HALT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "proto/fanmill.pb.h"

namespace fanmill::cli {

class Halt {
 public:
  enum class How { kNever, kSoon, kNow };  // kSoon: what runs may end

  // An empty rule is never due.
  explicit Halt(v1::Halt rule = {}) : rule_(std::move(rule)) {}

  // A task ended. What to do from now on: once it is not kNever it stays.
  How OnEnd(bool ok);
  // It is about tasks that end well: when it is due, what was wanted is there.
  bool on_ok() const { return rule_.on_ok(); }
  // Why, for a person: "3 tasks failed".
  std::string Why() const { return halted_.has_value() ? halted_->why() : ""; }

 private:
  v1::Halt rule_;
  uint64_t ok_ = 0;
  uint64_t failed_ = 0;
  std::optional<v1::Halted> halted_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_HALT_H_
