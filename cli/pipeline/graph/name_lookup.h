// NameLookup: finds the files, programs and variables of this machine that the scripts of one
// stage name. It follows each named script to the names in it, and reads a script only once.
#ifndef FANMILL_CLI_PIPELINE_GRAPH_NAME_LOOKUP_H_
#define FANMILL_CLI_PIPELINE_GRAPH_NAME_LOOKUP_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>

#include "cli/pipeline/file/definition.h"
#include "cli/pipeline/file/script_words.h"

namespace fanmill::pipeline {

inline constexpr const char* kEnvironmentVariables[] = {"VIRTUAL_ENV", "CONDA_PREFIX"};
// The name of a program that PATH finds ends with it.
inline constexpr char kInPath[] = " (in PATH)";

// A path is clean and relative if it lies in the pipeline's folder, and otherwise absolute.
struct NamedPath {
  enum class Kind { kData, kCode, kGlob, kFolder };

  std::string path;  // It need not exist.
  Kind kind = Kind::kData;
};

struct Names {
  std::map<std::string, NamedPath> paths;  // by the words that name them
  std::set<std::string> variables;
};

// Returns the absolute path in the form of a NamedPath.
std::string ShortestPath(const std::string& folder, const std::string& absolute);

class NameLookup {
 public:
  // The arguments outlive it.
  NameLookup(const Definition& pipeline, const Settings& settings);

  void AddOfRun(const std::string& script, Names& names);
  // Adds the names in an input of the task, if it is a script.
  void AddOfInput(const std::string& path, bool is_executable, Names& names);

  // Returns the value that the tasks get, or "".
  std::string ValueOf(const std::string& variable) const;
  // Returns the absolute folders of a list such as PATH that the tasks see.
  Words FoldersOf(const std::string& variable) const;

 private:
  enum class Role { kAny, kLiteral, kScript };  // A literal word is no glob.

  void AddVariables(const std::string& text, bool may_name_files, Names& names);
  void AddWords(const ShellWords& words, Names& names);
  void AddWord(const std::string& word, Role role, Names& names);
  void AddFile(const std::string& name, const std::string& absolute, bool is_code, Names& names);
  void AddScript(const std::string& path, Names& names);
  Names ReadScript(const std::string& path);
  void AddNeighbours(const std::string& script, const std::string& text, const WordSet& words,
                     Names& names);
  std::optional<std::string> Expand(std::string word) const;
  bool IsVisible(const std::string& absolute) const;
  const std::string* FindProgram(const std::string& name);

  const std::string& folder_;
  const Settings& settings_;
  std::map<std::string, std::string> values_;
  std::set<std::string> counted_;  // the variables that count if a script names them
  std::optional<std::unordered_map<std::string, std::string>> programs_;  // of the user's folders
  std::unordered_map<std::string, Names> scripts_;                        // by their paths
  WordSet run_scripts_;                                                   // of the last AddOfRun
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_GRAPH_NAME_LOOKUP_H_
