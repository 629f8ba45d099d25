// NameLookup: finds the files, programs, modules and variables of this machine that a command uses.
// A word that names a folder is a further place for the other words, and a named script adds its
// own words. A pipeline's reuse and a host's comparison both rest on it.
#ifndef FANMILL_LIB_CLIENT_NAME_LOOKUP_H_
#define FANMILL_LIB_CLIENT_NAME_LOOKUP_H_

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "lib/client/names.h"
#include "lib/client/path_candidates.h"
#include "lib/client/script_words.h"
#include "proto/fanmill.pb.h"

namespace fanmill::client {

class NameLookup {
 public:
  struct Options {
    std::string folder;  // The tasks run there, unless they have a private folder.
    bool has_scratch = false;
    // Returns true if the words of the script with this real path do not count.
    std::function<bool(const std::string&)> skips_script = {};
    // Returns true if the result may omit this module, because it lies in a package of the result
    // or in PYTHONPATH. The path has the form of a NamedPath.
    std::function<bool(const std::string&)> omits_module = {};
  };

  // The spec outlives it.
  NameLookup(const v1::Spec& spec, Options options);

  // With a private folder, a relative word leads only to a script that `is_sent` accepts.
  Names OfCommand(ScriptWords words, const std::function<bool(const std::string&)>& is_sent = {});
  // Takes the relative path of a script that no word needs to name.
  Names OfScript(const std::string& path);
  // Returns the variables with a value that the text names.
  std::set<std::string> VariablesIn(const std::string& text) const;
  // Call it if a named folder has appeared.
  void Forget() { found_.clear(); }

  const std::string& folder() const { return options_.folder; }
  // Returns the value that the tasks get, or "".
  std::string ValueOf(const std::string& variable) const;
  // Returns the absolute folders of a list such as PATH that the tasks see.
  std::vector<std::string> FoldersOf(const std::string& variable) const;

 private:
  // The results of each level are kept, because the tasks of a batch share scripts and modules.
  enum class Level { kCommand, kScript, kModule };
  struct Place {
    std::string name;  // It is the same in each copy of the project.
    std::string path;
    bool is_relative = false;
    bool is_root = true;  // Each imported module inherits it.
  };
  using Places = std::vector<Place>;
  using Candidates = std::vector<PathCandidate>;
  struct Script {
    ScriptWords words;
    std::set<std::string> variables;
    bool is_compiled = false;
  };
  struct Walk {
    Level level = Level::kCommand;
    Names names = {};
    std::set<std::string> scripts = {};
  };

  void AddWords(ScriptWords words, Places& places, const Place* home, Walk& walk);
  void AddPlaces(const Candidates& candidates, const WordSet* roots, Places& places) const;
  void AddSourced(ScriptWords& words, Places& places, int depth);
  void AddCandidate(const PathCandidate& word, const Places& places, Walk& walk, Places& scripts);
  bool AddFile(const Place& file, NamedPath named, Walk& walk);
  void AddModules(const WordSet& modules, const Places& places, const Place* home, Walk& walk);
  bool AddModule(const std::string& module, const Place& root, Walk& walk, Places& files);
  void Follow(const Places& scripts, const Places& places, Level level, Walk& walk);
  void AddScript(const Place& script, Places places, Walk& walk);
  const Script& Read(const std::string& path);
  Place Below(const Place& place, const std::string& word, const std::string& text) const;
  bool IsVisible(const std::string& absolute) const;
  const std::string* FindProgram(const std::string& name);

  const v1::Spec& spec_;
  const Options options_;
  std::map<std::string, std::string> values_;
  Places start_;        // the folder, unless the tasks have a private one
  Places module_path_;  // PYTHONPATH
  std::optional<std::unordered_map<std::string, std::string>> programs_;  // of the user's folders
  std::unordered_map<std::string, Script> scripts_;                       // by their paths
  std::unordered_map<std::string, Names> found_;  // by the arguments of Follow
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_NAME_LOOKUP_H_
