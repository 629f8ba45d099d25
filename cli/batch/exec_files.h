// The files of `fanmill exec`: those of --send and --return, the script, and the stdin.
#ifndef FANMILL_CLI_BATCH_EXEC_FILES_H_
#define FANMILL_CLI_BATCH_EXEC_FILES_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "batch/options/file_options.h"
#include "lib/transfer/parcel.h"

namespace fanmill::cli {

inline constexpr char kScriptPrefix[] = ".fanmill-script/";  // of the path of a sent script

struct ExecFileOptions {
  bool script = false;
  bool sends_stdin = false;
  std::string return_to;

  void AddTo(CommandSpec& app);
};

struct ExecFiles {
  Parcel common;
  Parcel software;
  std::optional<std::string> block;
};

// Reads the files and the stdin, and completes the spec. With --script, it also changes the words
// of the command, so that they run the script's copy. REQUIRES: there is a word.
absl::StatusOr<ExecFiles> ReadExecFiles(const ExecFileOptions& options, FileOptions paths,
                                        std::vector<std::string>& words, pb::Spec& spec);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_EXEC_FILES_H_
