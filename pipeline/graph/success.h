// Builds and compares the parts of a recorded success.
#ifndef FANMILL_PIPELINE_GRAPH_SUCCESS_H_
#define FANMILL_PIPELINE_GRAPH_SUCCESS_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "pipeline/graph/decision.h"
#include "pipeline/graph/record.h"

namespace fanmill::pipeline {

using HashedList = google::protobuf::RepeatedPtrField<rows::Hashed>;

// The software is the first input. No pattern has this name.
inline constexpr char kSoftwareInput[] = "";

void AddHashed(HashedList& list, const std::string& name, const Digest& digest);
void AddProducts(const FileSet& products, rows::Success& success);
void SetKey(rows::Success& success);
// Removes the value of PATH from the key of a success of an earlier release.
void DropPath(rows::Success& success);

// Returns the old and the new entry of the first name that differs. A missing one has no digest.
std::optional<std::pair<rows::Hashed, rows::Hashed>> FirstDifference(const HashedList& last,
                                                                     const HashedList& now);
bool HasOtherSoftware(const rows::Success& last, const Settings& settings);
// Returns the part of a TOML task's id that has its values.
inline std::string ValuesIn(const std::string& id) {
  return id.substr(std::min(id.find(':'), id.size()));
}
// Returns a hash of the task's variables, and in a TOML file also of its values.
uint64_t MarkOfValues(const Definition& pipeline, const rows::Success& success);
// Returns the number by which `after` knows this execution of the task.
uint64_t IdentityOf(const rows::Success& success);

// Returns the reason why a success with the `last` inputs does not hold. `counts` may leave out
// some inputs.
std::optional<Reason> CompareImplied(
    const rows::Implied& last, const rows::Implied& now,
    absl::FunctionRef<bool(const rows::Implied::Input&)> counts = [](const auto&) { return true; });

// Other copies of the project get only hashes of the names. WithNamesOf restores those that `known`
// has too.
rows::Implied WithHashedNames(rows::Implied implied);
rows::Implied WithNamesOf(const rows::Implied& known, rows::Implied hashed);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_SUCCESS_H_
