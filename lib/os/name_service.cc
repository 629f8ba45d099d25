#include "lib/os/name_service.h"

#include <link.h>

#include <string_view>

#include "lib/os/subprocess.h"

namespace fanmill {
namespace {

constexpr Duration kGetentPatience = Seconds(20);

// The host's own one is in a folder such as /lib64 or /usr/lib/x86_64-linux-gnu.
int IsCopiedGlibc(dl_phdr_info* library, size_t, void*) {
  const std::string_view path = library->dlpi_name;
  return path.ends_with("/libc.so.6") && !path.starts_with("/lib") && !path.starts_with("/usr/lib");
}

}  // namespace

// The exit code does not count, because a worker may reap the program as an orphan.
std::string AskNameService(const char* database, const std::string& key) {
  if (key.starts_with('-') || dl_iterate_phdr(IsCopiedGlibc, nullptr) == 0) return "";
  const auto ran = RunProgram({{"getent", database, key}}, kGetentPatience);
  return ran.ok() ? ran->output : "";
}

}  // namespace fanmill
