// The numbers of --array, in the syntax of Slurm: a list of "N", "A-B" and "A-B:STEP", separated by
// commas. The last form has the numbers A, A+STEP, ... up to B.
#ifndef FANMILL_BATCH_INPUT_ARRAY_RANGE_H_
#define FANMILL_BATCH_INPUT_ARRAY_RANGE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/command/option_name.h"

namespace fanmill::cli {

struct ArrayRange {
  int64_t first = 0;
  int64_t step = 1;
  uint64_t count = 0;
};

// Returns the parts of the list, of which none is empty. An error names what is wrong with the
// text. It skips a limit such as "%10" at the end, which BatchOptions::ToSpec reads.
absl::StatusOr<std::vector<ArrayRange>> ParseArray(const std::string& text,
                                                   OptionName name_of = AsTyped);

// Returns the numbers of all parts in ascending order, and each number only once, as Slurm does.
class ArrayNumbers {
 public:
  explicit ArrayNumbers(std::vector<ArrayRange> parts);

  // Returns nullopt after the last number.
  std::optional<int64_t> Next();

 private:
  std::vector<ArrayRange> heap_;  // the rest of each part; the front has the least number
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_ARRAY_RANGE_H_
