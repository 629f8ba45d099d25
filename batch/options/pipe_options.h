// The options that cut the input into blocks, each of which is the stdin of one task.
#ifndef FANMILL_BATCH_OPTIONS_PIPE_OPTIONS_H_
#define FANMILL_BATCH_OPTIONS_PIPE_OPTIONS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "lib/flags/command_spec.h"
#include "proto/fanmill.pb.h"

namespace fanmill::cli {

struct BatchOptions;

struct PipeOptions {
  bool stream = false;  // --pipe
  bool part = false;    // --pipe-part
  bool may_grow = false;
  std::optional<uint64_t> block_bytes;
  uint64_t records = 0;  // -n; 0: it is not given
  std::optional<std::string> recend;
  std::optional<std::string> recstart;
  std::optional<std::string> header_prefix;

  bool any() const { return stream || part; }
  // REQUIRES: `app` has -n.
  void AddTo(CommandSpec& app);
};

// Checks that these options go together with the others.
absl::Status CheckPipe(const BatchOptions& options);
// Marks a batch of blocks as such, and checks its command. REQUIRES: the spec has the command.
absl::Status AddPipe(const PipeOptions& pipe, v1::Spec& spec);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OPTIONS_PIPE_OPTIONS_H_
