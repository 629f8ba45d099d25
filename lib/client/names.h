// Names: the files, programs, modules and variables of this machine that a command uses.
#ifndef FANMILL_LIB_CLIENT_NAMES_H_
#define FANMILL_LIB_CLIENT_NAMES_H_

#include <map>
#include <set>
#include <string>

namespace fanmill::client {

// The name of a program that PATH finds ends with it.
inline constexpr char kInPath[] = " (in PATH)";
inline constexpr char kEnvironmentName[] = "venv or conda environment";

// A path is clean and relative if it lies in the tasks' folder, and otherwise absolute.
struct NamedPath {
  enum class Kind { kData, kCode, kGlob, kFolder, kPackage, kEnvironment };

  bool has_modules() const { return kind >= Kind::kPackage; }

  std::string path;  // It need not exist.
  Kind kind = Kind::kData;
  bool is_relative = false;  // The task finds it from its working directory.
};

struct Names {
  // A second path of the same name gets a number.
  void Add(const std::string& name, const NamedPath& named);
  void Add(const Names& other);

  std::map<std::string, NamedPath> paths;  // by the words that name them
  std::set<std::string> variables;
  std::set<std::string> programs;  // The user's PATH finds these paths, which may be links.
  bool has_python = false;
  bool has_r = false;
  bool has_compiled_program = false;  // of the user's, outside of an environment
};

// Returns the absolute path in the form of a NamedPath.
std::string ShortestPath(const std::string& folder, const std::string& absolute);
// Returns true if the absolute path lies in a folder that only the operating system fills.
bool IsSystemPath(const std::string& path);
// Returns the venv or conda environment that has this folder, this bin folder or this program, or
// "".
std::string EnvironmentOf(const std::string& path);
// Returns true if the file has the ending of a language, or starts with #!.
bool IsCodeFile(const std::string& path);
// Returns true if this file with a permission to run is no data. Some disks give that to all files.
bool IsProgram(const std::string& executable);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_NAMES_H_
