// The one table of Slurm's options, and their parser. An option works or is ignored if it has a
// row, and is refused otherwise.
#ifndef FANMILL_SLURM_BASE_OPTIONS_H_
#define FANMILL_SLURM_BASE_OPTIONS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"

namespace fanmill::slurm {

using Words = std::vector<std::string>;
using Variables = std::map<std::string, std::string>;

enum class Argument : uint8_t { kNone, kRequired, kOptional };

struct OptionRow {
  const char* name;
  char letter = 0;
  Argument argument = Argument::kNone;
  const char* variable = nullptr;  // It sets the option too.
};

struct CommandRow {
  const char* name;
  const char* operands;  // for the help
  std::span<const OptionRow> working;
  std::span<const OptionRow> ignored;
};

std::span<const CommandRow> AllCommands();
// Returns null if there is no such command.
const CommandRow* FindCommand(std::string_view name);
// Returns the working and the ignored options, and --help and --version.
std::vector<OptionRow> OptionsOf(const CommandRow& command);
std::string HelpOf(const CommandRow& command);

// Engines and MPI libraries compare the number.
inline constexpr char kVersionLine[] = "slurm 22.05.8\n";

// The given options by their long names, also the ignored ones. A missing value is "".
class Options {
 public:
  // The options of sbatch and srun end at the first operand. Not thread-safe.
  static absl::StatusOr<Options> Parse(const CommandRow& command, Words words);
  static Options FromVariables(const CommandRow& command);

  // The later options win, and their operands replace the present ones.
  void Append(const Options& later);

  bool Has(std::string_view name) const { return Last(name).has_value(); }
  std::optional<std::string> Last(std::string_view name) const;
  Words All(std::string_view name) const;
  // Returns the name that was given last, or `one` if neither was given.
  const char* LaterOf(const char* one, const char* other) const;
  const Words& operands() const { return operands_; }

 private:
  std::vector<std::pair<std::string, std::string>> given_;
  Words operands_;
};

// Reads a name such as USR1 or SIGUSR1, or a number. Returns 0 if the text is neither.
uint32_t SignalOf(const std::string& typed);

// Returns the error for a request that a real Slurm may accept. Inside a job, it fails that job.
inline absl::Status Refusal(const std::string& text) { return absl::UnimplementedError(text); }

// Returns the refusal "invalid --NAME 'VALUE' (expected EXPECTED)".
absl::Status InvalidValue(const std::string& name, const std::string& value,
                          const std::string& expected);

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_BASE_OPTIONS_H_
