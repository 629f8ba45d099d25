// The keys of a TOML stage and of a JSON line: their defaults, and the settings that they make.
#ifndef FANMILL_PIPELINE_FILE_KEYS_H_
#define FANMILL_PIPELINE_FILE_KEYS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pipeline/file/definition.h"
#include "pipeline/file/key_rules.h"
#include "pipeline/file/parameters.h"
#include "pipeline/file/program.h"
#include "pipeline/file/ties.h"

namespace fanmill::pipeline {

class Keys {
 public:
  // The plain form has no parameters.
  Keys(Definition& pipeline, uint32_t line, Parameters* parameters = nullptr)
      : pipeline_(pipeline), parameters_(parameters), line_(line) {}

  // Fills in the parameters, and checks the name and the type.
  absl::Status Add(Key key);
  // Adds the keys of [defaults] that apply. REQUIRES: the stage has all its own keys.
  void AddDefaults(const Keys& defaults);
  // Checks what both forms need: the key with the name, the script, and the name of the stage.
  // Finds the shell and the program.
  absl::Status Finish();

  const std::vector<Key>& all() const { return keys_; }
  const Words& shell() const { return shell_; }
  bool is_strict() const { return is_strict_; }
  const Program& program() const { return program_; }
  const Words& List(std::string_view name) const;  // It is empty if the key is absent.
  std::string Text(std::string_view name) const;
  bool IsTrue(std::string_view name) const { return Text(name) == "true"; }
  bool has_scratch() const { return Text("scratch") != "false"; }
  absl::Status Fault(std::string_view name, const std::string& text) const;
  // The sent paths include the program, unless it is a guess.
  Ties ties() const;

  // Returns the options of `submit` that the keys stand for, and the variables of the script.
  absl::StatusOr<Words> Options() const;
  // Parses them into `batch`. The spec lacks the command and the paths.
  absl::StatusOr<Settings> MakeSettings(uint32_t stage, const Words& options,
                                        cli::BatchOptions& batch) const;

 private:
  const Key* Find(std::string_view name) const;
  bool TakesDefault(const Key& key) const;
  absl::Status ChooseShell();
  void ExpandHome(std::string& path) const;
  absl::Status AddVariables(Words& options, Words& of_caller) const;
  absl::Status ResolvePaths(cli::BatchOptions& batch, Settings& settings) const;
  absl::Status OptionFault(const std::string& message) const;
  const std::string* UseVariable(const std::string& name) const;

  Definition& pipeline_;
  Parameters* const parameters_;
  const uint32_t line_;
  std::vector<Key> keys_;  // Only `env` may occur twice, because it adds to its default.
  Words shell_;
  bool is_strict_ = false;
  Program program_;
};

// The OptionName of a pipeline: returns the key for a word of the command line of `submit`.
std::string KeyName(const std::string& option);
// Returns "the key 'pin'" for "--pin". It suits a message that names no line of the file.
inline std::string KeyPhrase(const std::string& option) {
  return "the key '" + KeyName(option) + "'";
}

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_FILE_KEYS_H_
