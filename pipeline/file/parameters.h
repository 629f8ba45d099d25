// Parameters: the table [params], with the values of --set. A value reaches a script only as a
// variable, and it never becomes a placeholder or a further ${NAME}.
#ifndef FANMILL_PIPELINE_FILE_PARAMETERS_H_
#define FANMILL_PIPELINE_FILE_PARAMETERS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "pipeline/file/key_rules.h"

namespace fanmill::pipeline {

class Parameters {
 public:
  explicit Parameters(Definition& pipeline) : pipeline_(pipeline) {}

  absl::Status Declare(const Key& key);
  // Applies --set. `line` is that of [params].
  absl::Status Assign(uint32_t line);

  // Returns NAME=VALUE, or nullptr if there is no such parameter.
  const std::string* Use(const std::string& name, bool shapes_products = true);
  // Returns the parameters whose uses since the last call can change products.
  std::set<std::string> TakeShaping() { return std::exchange(shaping_, {}); }
  // Replaces each ${NAME} in the key's words. An optional word goes if that leaves it empty.
  absl::Status Fill(Key& key);
  // Adds a notice for each parameter that has no effect. A --set of one is an error.
  absl::Status CheckUnused() const;

 private:
  struct Parameter {
    std::string entry;  // NAME=VALUE
    uint32_t line = 0;
    bool is_flag = false;
    bool is_used = false;
    bool is_assigned = false;
  };

  void NoteBareBraces(const Key& key) const;
  absl::Status FillWord(Key& key, std::string& word);
  std::string Unknown(const std::string& name) const;

  Definition& pipeline_;
  std::map<std::string, Parameter> all_;
  std::set<std::string> shaping_;
};

// Returns an error if bash might run a part of the value in NAME=VALUE. `arithmetic` has the
// script's NamesInArithmetic.
absl::Status CheckStaysText(const std::string& entry, const std::set<std::string>& arithmetic);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_FILE_PARAMETERS_H_
