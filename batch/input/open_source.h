// Which source of values the options ask for.
#ifndef FANMILL_BATCH_INPUT_OPEN_SOURCE_H_
#define FANMILL_BATCH_INPUT_OPEN_SOURCE_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "batch/input/array_range.h"
#include "batch/input/input_rules.h"
#include "batch/input/value_source.h"
#include "batch/options/batch_options.h"
#include "lib/os/file.h"

namespace fanmill::cli {

struct OpenedSource {
  std::unique_ptr<ValueSource> source;
  FileDescriptor file;                  // what the source reads, unless that is stdin
  size_t width = 0;                     // how many values each task has; 0: who knows
  std::vector<std::string> names;       // of values on the command line, with --header
  std::optional<ArrayRange> range;      // the source has nothing but these numbers
  std::optional<int64_t> first_number;  // of --array, if each task has one of its numbers
  bool reads_text = false;              // of stdin or a file, whose first line may be names
  std::string if_empty;                 // "stdin has no lines", when there is nothing in it
  std::string name;                     // "stdin", or that of the file
  std::vector<std::string> findings;    // how a table is read, beyond what the options ask for
};

// Decides, too, whether tasks have several values, and which names of them COMMAND takes of JSON:
// `spec` is told. Fails on options that contradict each other, and on what cannot be read.
absl::StatusOr<OpenedSource> OpenSource(const BatchOptions& options, pb::Spec& spec,
                                        InputRules rules);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_OPEN_SOURCE_H_
