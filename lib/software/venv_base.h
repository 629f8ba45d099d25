// VenvBase: the files that a venv uses outside its folder. These are the interpreter, the standard
// library, and the shared libraries that they and the extensions load, except glibc and GPU
// drivers.
#ifndef FANMILL_LIB_SOFTWARE_VENV_BASE_H_
#define FANMILL_LIB_SOFTWARE_VENV_BASE_H_

#include <string>
#include <vector>

#include "lib/software/members.h"
#include "lib/software/pack_cache.h"

namespace fanmill {

class VenvBase {
 public:
  // Asks the venv's interpreter. `venv` is a real path.
  static absl::StatusOr<VenvBase> Find(const std::string& venv);

  // Returns true for a part of the base that the venv does not use.
  bool Skips(const TarMember& member) const;
  void AddPython(TarList& list) const;
  absl::Status AddLibraries(const std::vector<TarMembers>& parts, const PackCache& cache,
                            const TransferWatch& watch, TarList& list) const;
  // Returns a pyvenv.cfg that names the base in the venv's own folder.
  std::string Settings() const;

 private:
  absl::StatusOr<std::string> RunLdd(const TarMembers& programs, const TransferWatch& watch) const;

  std::string venv_;
  std::string prefix_;
  std::string modules_;     // the standard library
  std::string extensions_;  // its lib-dynload
};

}  // namespace fanmill

#endif  // FANMILL_LIB_SOFTWARE_VENV_BASE_H_
