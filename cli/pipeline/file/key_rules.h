// The names and the types of all keys.
#ifndef FANMILL_CLI_PIPELINE_FILE_KEY_RULES_H_
#define FANMILL_CLI_PIPELINE_FILE_KEY_RULES_H_

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "cli/pipeline/file/definition.h"

namespace fanmill::pipeline {

struct Key {
  enum class Type { kText, kNumber, kFlag, kTexts, kMixedList, kLists, kOther };

  bool IsAmong(std::initializer_list<std::string_view> names) const {
    return std::ranges::find(names, name) != names.end();
  }

  std::string name;
  uint32_t line = 0;
  Type type = Type::kOther;
  Words words = {};            // With kLists, ":::" stands between the lists.
  bool is_option = false;      // of `submit`; CheckKey sets it
  bool has_parameter = false;  // A value has replaced a ${NAME} in the words.
};

// Checks the name and the type. A parameter's true or false becomes a flag, if the key takes one.
absl::Status CheckKey(const Definition& pipeline, Key& key);

// Returns "unknown NOUN 'NAME'", with the most similar of the names, or with all of them.
std::string SimilarOrAll(const std::string& name, const Words& names, const char* noun);

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_FILE_KEY_RULES_H_
