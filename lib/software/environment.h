// Recognises conda environments and venvs, and names the parts in which they travel. R209
#ifndef FANMILL_LIB_SOFTWARE_ENVIRONMENT_H_
#define FANMILL_LIB_SOFTWARE_ENVIRONMENT_H_

#include <string>
#include <utility>

namespace fanmill {

// In Software.files, the folder of an archive names the variable that gets the path of its tree.
inline constexpr char kSoftwareVariable[] = "FANMILL_SOFTWARE";
inline constexpr char kEditableVariable[] = "FANMILL_EDITABLE_";  // with a number

// With the same number, it has the path of a sent copy, which may be relative to $FANMILL_FILES.
inline constexpr char kSentVariable[] = "FANMILL_SENT_EDITABLE_";

// Programs such as fontconfig write to this folder of an environment, so it neither travels nor
// counts as a change. They may also create its parent.
inline constexpr char kOwnCacheFolder[] = "var/cache";

// These folders exist in the tree of a venv.
inline constexpr char kBaseFolder[] = ".base";         // the interpreter and its standard library
inline constexpr char kLibraryFolder[] = ".libs";      // in the tasks' LD_LIBRARY_PATH
inline constexpr char kSpareFolder[] = ".libs/spare";  // libraries that a host may have itself

// conda's Python reads this data from its own folder, unless these variables name another place.
inline constexpr std::pair<const char*, const char*> kDataOfCondaBase[] = {
    {"PYTHONTZPATH", "share/zoneinfo"}, {"SSL_CERT_FILE", "ssl/cacert.pem"}};

bool IsVenv(const std::string& folder);
bool IsEnvironment(const std::string& folder);

// Returns why the folder cannot be the software of a batch, and the cure; or "" if it can.
std::string WhyNoEnvironment(const std::string& folder);

}  // namespace fanmill

#endif  // FANMILL_LIB_SOFTWARE_ENVIRONMENT_H_
