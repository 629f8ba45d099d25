// The options that send files to the tasks of a batch, and return files from them.
#ifndef FANMILL_BATCH_OPTIONS_FILE_OPTIONS_H_
#define FANMILL_BATCH_OPTIONS_FILE_OPTIONS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/flags/command_spec.h"
#include "proto/fanmill.pb.h"

namespace fanmill::cli {

class FileOptions {
 public:
  std::vector<std::string> sent;
  std::vector<std::string> returned;
  std::vector<std::string> returned_failed;
  std::vector<std::string> excluded;
  std::vector<std::string> return_excluded;
  std::vector<std::string> remote;
  bool scratch = false;

  void AddTo(CommandSpec& app);
  // Adds the names of GNU parallel that need placeholders. REQUIRES: AddTo has been called.
  void AddForeignNamesTo(CommandSpec& app);

  // Writes all paths to the spec, the common ones too. REQUIRES: it has its handler and its terms.
  absl::Status WriteTo(v1::Spec& spec) const;

 private:
  bool sends_value_ = false;                      // --transfer
  std::vector<std::string> returned_with_value_;  // --trc
};

// Returns an error text if the checkpoint's pattern reaches into a remote folder, or else "".
std::string WhyCheckpointIsRemote(const v1::Remotes& remotes, const std::string& pattern);

// Checks the paths, takes those without a placeholder out of the spec, and returns them together
// with the program. REQUIRES: the spec has the names of the values.
absl::StatusOr<std::vector<std::string>> TakeCommonPaths(v1::Spec& spec);

// Returns the path if the first word of the command is a relative path outside the software, or
// else "".
std::string ProgramToSend(const std::string& word,
                          const v1::Spec& spec = v1::Spec::default_instance());
// Returns an error if the program exists, but no host could run its copy.
absl::Status CheckSentProgram(const v1::Spec& spec, const std::string& program);

// Returns an error if the value of the option looks like a URL.
absl::Status RefuseUrl(const char* option, const std::string& path);

// Adds --return-to.
void AddReturnTo(CommandSpec& app, std::string& folder, const char* by_default);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OPTIONS_FILE_OPTIONS_H_
