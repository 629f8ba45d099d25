// InputCheck: refuses a batch whose tasks would read a file before an earlier batch has brought it
// up to date. It sees only the paths that the options and the commands name. R194
#ifndef FANMILL_LIB_CLIENT_INPUT_CHECK_H_
#define FANMILL_LIB_CLIENT_INPUT_CHECK_H_

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "lib/client/batch_terms.h"
#include "lib/client/earlier_outputs.h"

namespace fanmill::client {

// A refusal is kInvalidArgument. Each `spec` is that of the new batch.
class InputCheck {
 public:
  InputCheck() = default;  // It refuses nothing.
  // Reads the earlier batches, and sets `follows_no_returns`. `sends`: the batch has files that its
  // submitter reads.
  static absl::StatusOr<InputCheck> Load(Cluster& cluster, pb::Spec& spec, bool sends,
                                         OptionName name = AsTyped);

  // Returns the unfinished batches that may change an input without naming it.
  std::set<uint32_t> Unsure(const pb::Spec& spec) const;
  // Returns a warning of the stale inputs that the checks could miss, or "".
  std::string Notice(const pb::Spec& spec) const;

  // Checks a file or a folder that the submitter reads.
  absl::Status CheckSent(const pb::Spec& spec, const std::string& folder,
                         const std::string& path) const;
  absl::Status CheckSoftware(const pb::Spec& spec) const;
  // Checks the task's own paths of --send, or the files that it names in the shared folder.
  absl::Status CheckTask(const pb::Spec& spec, std::string_view payload, uint64_t number);
  bool ChecksTasks(const pb::Spec& spec) const;
  // Checks the file that has the values, which an earlier batch seldom writes without naming it.
  absl::Status CheckValues(const pb::Spec& spec, const std::string& path) const;
  // Checks the folder in which the glob of --each looks.
  absl::Status CheckGlob(const pb::Spec& spec, const std::string& glob) const;

 private:
  // kOwn: a task sends the path as its own.
  enum class Use { kSent, kOwn, kValues, kNamed };
  using Output = EarlierOutputs::Output;

  absl::Status Check(const pb::Spec& spec, const std::string& path, Use use) const;
  absl::Status CheckNamed(const pb::Spec& spec, const std::string& word) const;
  bool IsStaleInside(const Output& output, const std::string& path, Use use) const;
  static bool Concerns(const Output& output, Use use);
  std::string FetchCommand(uint32_t batch) const;
  absl::Status Refusal(const pb::Spec& spec, const std::string& path, const Output& output) const;

  EarlierOutputs outputs_;
  std::set<std::string> last_words_;  // of the task before; they have passed
  bool sends_ = false;
  OptionName name_ = AsTyped;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_INPUT_CHECK_H_
