#include "lib/software/environment.h"

#include <unistd.h>

#include <cerrno>
#include <fstream>

#include "absl/strings/ascii.h"
#include "lib/files/paths.h"
#include "lib/os/process.h"
#include "lib/os/stamp.h"

namespace fanmill {

bool IsVenv(const std::string& folder) { return S_ISREG(Stamp::Of(folder + "/pyvenv.cfg").mode); }

bool IsEnvironment(const std::string& folder) {
  return IsVenv(folder) || S_ISDIR(Stamp::Of(folder + "/conda-meta").mode);
}

std::string WhyNoEnvironment(const std::string& folder) {
  if (access(folder.c_str(), R_OK) != 0) {
    return ErrorText(errno) + "; give the path of a conda environment or a venv";
  }
  if (!IsEnvironment(folder)) {
    for (const std::string below : {".pixi/envs/default", ".venv", "venv"}) {
      const std::string path = JoinPath(folder, below);
      if (IsEnvironment(path))
        return "it is a project, and not an environment; give the path of its " + below;
    }
    return "it has neither conda-meta/ nor pyvenv.cfg; give the top folder of a conda environment "
           "or a venv";
  }
  if (!IsVenv(folder)) return "";
  std::ifstream settings(folder + "/pyvenv.cfg");
  for (std::string line; std::getline(settings, line);) {
    std::erase_if(line, absl::ascii_isspace);
    if (absl::AsciiStrToLower(line) == "include-system-site-packages=true") {
      return "the venv uses the packages of this system, which cannot travel; create it without "
             "--system-site-packages";
    }
  }
  if (access((folder + "/bin/python").c_str(), X_OK) == 0) return "";
  return "the venv has lost its interpreter, bin/python; create the venv again";
}

}  // namespace fanmill
