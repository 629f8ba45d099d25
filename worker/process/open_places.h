// OpenPlaces: the parts of a host's disks that confined tasks may open, beside their own folders.
// Landlock can only allow, so a folder above a closed one gets a rule for each other entry. R302
#ifndef FANMILL_WORKER_PROCESS_OPEN_PLACES_H_
#define FANMILL_WORKER_PROCESS_OPEN_PLACES_H_

#include <sys/stat.h>

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lib/os/landlock.h"

namespace fanmill {

// The folder with the longest path decides. For one path, the last entry does.
struct PlaceRule {
  std::string path;
  Access access;
};

// Returns the rule of a value of --open, which is DIR or DIR:rw.
PlaceRule RuleOfOpened(const std::string& value);

class OpenPlaces {
 public:
  // The system's folders are read-only, and this user's home is closed. So are the folders of
  // `closed`, unless they are the system's. `chosen` overrules all that.
  OpenPlaces(const std::vector<std::string>& closed, const std::vector<PlaceRule>& chosen);

  // Looks at the disks, so the ruleset lacks an entry that appears later beside a closed one.
  void AddTo(Ruleset& ruleset) const;
  // Returns the list without its closed folders.
  std::string Filter(const std::string& search_path) const;

 private:
  void Set(const std::string& path, Access access);
  Access AccessTo(const std::string& path) const;
  Access LeastBelow(const std::string& folder, Access access) const;
  void Add(const std::string& path, Access access, bool is_entry, Ruleset& ruleset) const;

  std::map<std::string, Access> places_;  // Their paths have no links.
  std::set<std::string> temporary_;       // All users create files in these.
  // The places and the folders above them. A bind mount gives them further paths.
  std::map<std::pair<dev_t, ino_t>, std::string> paths_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_OPEN_PLACES_H_
