// Finds and changes the variables in a list of "NAME=value" entries.
#ifndef FANMILL_WORKER_PROCESS_VARIABLES_H_
#define FANMILL_WORKER_PROCESS_VARIABLES_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace fanmill {

using Variables = std::vector<std::string>;

inline bool SetsVariable(std::string_view entry, std::string_view name) {
  return entry.starts_with(name) && entry.substr(name.size()).starts_with('=');
}

// Returns the value of the first entry with this name.
template <class Entries>
std::optional<std::string> FindVariable(const Entries& entries, std::string_view name) {
  for (const std::string& entry : entries) {
    if (SetsVariable(entry, name)) return entry.substr(name.size() + 1);
  }
  return std::nullopt;
}

inline void EraseVariable(Variables& entries, std::string_view name) {
  std::erase_if(entries, [name](const std::string& entry) { return SetsVariable(entry, name); });
}

inline void SetVariable(Variables& entries, const std::string& name, const std::string& value) {
  EraseVariable(entries, name);
  entries.push_back(name + "=" + value);
}

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_VARIABLES_H_
