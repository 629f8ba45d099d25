// Decides which editable packages a task imports from its sent files. Only such a copy has the
// other files of its project around it.
#ifndef FANMILL_LIB_SOFTWARE_SENT_EDITABLES_H_
#define FANMILL_LIB_SOFTWARE_SENT_EDITABLES_H_

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "proto/fanmill.pb.h"

namespace fanmill {

// The paths on this machine, by the names of the files in a folder.
using NamedFiles = std::map<std::string, std::string>;

// A part of the software that lies outside the environment's folder.
struct Editable {
  // Python takes all of these files from one folder.
  struct Package {
    NamedFiles files;
    bool is_own = true;  // False: it only lies in the project's top folder, as tests do.
  };

  std::string path;    // the folder of a .pth file's line, or the package or module of a finder
  std::string folder;  // The names of the packages' files start here.
  size_t number = 0;
  std::vector<Package> packages = {};  // Installed packages have no project, and no files here.
};

struct SentEditables {
  // Replaces the variables of an earlier call.
  void WriteTo(v1::Spec& spec) const;

  std::vector<std::string> variables;
  std::string notice;  // empty: each package is whole, and with its project
};

// A copy does not count if it lacks a module, or a file that the sent code may name. `option` names
// the caller's way to send files. With `sends_more`, the tasks also get data that `sent` lacks.
SentEditables FindSentEditables(const std::vector<Editable>& editables, const NamedFiles& sent,
                                bool sends_more, const std::string& option);

inline bool IsModule(std::string_view name) {
  return name.ends_with(".py") || name.ends_with(".so");
}

}  // namespace fanmill

#endif  // FANMILL_LIB_SOFTWARE_SENT_EDITABLES_H_
