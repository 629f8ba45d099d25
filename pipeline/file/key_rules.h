// The names, the types and the traits of all keys. The table of terms supplies those of a batch.
#ifndef FANMILL_PIPELINE_FILE_KEY_RULES_H_
#define FANMILL_PIPELINE_FILE_KEY_RULES_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "pipeline/file/definition.h"

namespace fanmill::pipeline {

struct KeyRule {
  enum class Takes { kText, kScalar, kFlag, kTexts, kValues };
  enum Trait : uint32_t {
    kOnlyToml = 1 << 0,
    kOnlyPlain = 1 << 1,
    kOption = 1 << 2,         // It stands for the option of `submit` with its name.
    kNoDefault = 1 << 3,      // [defaults] refuses it.
    kPath = 1 << 4,           // It may lie outside the pipeline's folder, and start with ~.
    kPattern = 1 << 5,        // It names files, with escapes.
    kPlaceholders = 1 << 6,   // Each task fills in its values.
    kNeverSkipped = 1 << 7,   // An entry still counts if a parameter makes it empty.
    kSource = 1 << 8,         // It supplies the stage's values.
    kTableFormat = 1 << 9,    // It describes the arg-file.
    kKeepsResults = 1 << 10,  // Its value cannot change a product.
  };

  bool Has(Trait trait) const { return (traits & trait) != 0; }

  std::string_view name;
  Takes takes;
  uint32_t traits = 0;
};

struct Key {
  enum class Type { kText, kNumber, kFlag, kTexts, kMixedList, kLists, kOther };

  bool Has(KeyRule::Trait trait) const { return rule != nullptr && rule->Has(trait); }

  std::string name;
  uint32_t line = 0;
  Type type = Type::kOther;
  Words words = {};               // With kLists, ":::" stands between the lists.
  const KeyRule* rule = nullptr;  // Keys::Add sets it.
  bool has_parameter = false;     // A value has replaced a ${NAME} in the words.
};

// Returns nullptr if the pipeline's form has no such key.
const KeyRule* FindKeyRule(const Definition& pipeline, std::string_view name);
// Returns the names of the keys with this trait.
Words KeysWith(KeyRule::Trait trait);

// Checks that the key has a rule, and the right type. A parameter's true or false becomes a flag,
// if the key takes one.
absl::Status CheckKey(const Definition& pipeline, Key& key);

// Returns "unknown NOUN 'NAME'", with the most similar of the names, or with all of them.
std::string SimilarOrAll(const std::string& name, const Words& names, const char* noun);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_FILE_KEY_RULES_H_
