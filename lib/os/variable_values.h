// Converts between a list of NAME=VALUE, as a process gets it, and a table of the values.
#ifndef FANMILL_LIB_OS_VARIABLE_VALUES_H_
#define FANMILL_LIB_OS_VARIABLE_VALUES_H_

#include <map>
#include <string>
#include <vector>

namespace fanmill {

using VariableValues = std::map<std::string, std::string>;  // by their names

// Each entry is NAME=VALUE, and replaces an earlier value.
template <class Entries>
void AddValues(const Entries& entries, VariableValues& values) {
  for (const std::string& entry : entries) {
    const size_t equals = entry.find('=');
    if (equals != entry.npos) values[entry.substr(0, equals)] = entry.substr(equals + 1);
  }
}

inline std::vector<std::string> VariableEntries(const VariableValues& values) {
  std::vector<std::string> entries;
  entries.reserve(values.size());
  for (const auto& [name, value] : values) entries.emplace_back(name).append("=").append(value);
  return entries;
}

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_VARIABLE_VALUES_H_
