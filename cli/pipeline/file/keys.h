// The keys of a TOML stage and of a JSON line: their types, and the settings that they make.
#ifndef FANMILL_CLI_PIPELINE_FILE_KEYS_H_
#define FANMILL_CLI_PIPELINE_FILE_KEYS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/pipeline/file/definition.h"
#include "cli/pipeline/file/ties.h"

namespace fanmill::pipeline {

struct Key {
  enum class Type { kText, kNumber, kFlag, kTexts, kMixedList, kLists, kOther };

  std::string name;
  uint32_t line = 0;
  Type type = Type::kOther;
  Words words = {};  // With kLists, ":::" stands between the lists.
};

class Keys {
 public:
  Keys(Definition& pipeline, uint32_t line) : pipeline_(pipeline), line_(line) {}

  // Checks the name and the type.
  absl::Status Add(Key key);
  // Checks what both forms need: the key with the name, the script, and the name of the stage.
  absl::Status Check() const;

  const Words& List(std::string_view name) const;  // It is empty if the key is absent.
  std::string Text(std::string_view name) const;
  bool IsTrue(std::string_view name) const { return Text(name) == "true"; }
  bool has_scratch() const { return Text("scratch") != "false"; }
  absl::Status Fault(std::string_view name, const std::string& text) const;
  // The sent paths include the program.
  Ties ties() const;

  // Returns the options of `submit` that the keys stand for, and the variables of the script.
  absl::StatusOr<Words> Options() const;
  // Parses them into `batch`. The spec lacks the command and the returned paths.
  absl::StatusOr<Settings> MakeSettings(uint32_t stage, const Words& options,
                                        cli::BatchOptions& batch) const;

 private:
  const Key* Find(std::string_view name) const;
  void ExpandHome(std::string& path) const;
  absl::Status WriteSoftware(cli::BatchOptions& batch, Settings& settings) const;
  absl::Status OptionFault(const std::string& message) const;
  const std::string* UseVariable(const std::string& name) const;

  Definition& pipeline_;
  const uint32_t line_;
  std::vector<Key> keys_;
};

// The OptionName of a pipeline: returns the key for a word of the command line of `submit`.
std::string KeyName(const std::string& option);

// Returns "unknown NOUN 'NAME'", with the most similar of the names, or with all of them.
std::string SimilarOrAll(const std::string& name, const Words& names, const char* noun);

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_FILE_KEYS_H_
