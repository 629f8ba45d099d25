#include "fleet/hosts/program_folder.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <fstream>
#include <map>
#include <sstream>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "lib/journal/crc32c.h"
#include "lib/os/process.h"
#include "lib/os/subprocess.h"

namespace fanmill::fleet {
namespace {

constexpr size_t kTarBlock = 512;
constexpr Duration kLoaderTimeMax = Seconds(60);

struct Libraries {
  std::map<std::string, std::string> paths;  // by name; with the loader
  std::string loader;                        // its name
};

std::string NameOf(const std::string& path) { return path.substr(path.rfind('/') + 1); }

// The loader lists the libraries and does not run the program (ld.so(8)). It prints
// "\tlibzmq.so.5 => /lib/libzmq.so.5 (0x7f00)", and a path instead of a name for itself.
absl::StatusOr<Libraries> LibrariesOf(const std::string& executable) {
  Libraries libraries;
  constexpr char kList[] = "LD_PRELOAD= LD_TRACE_LOADED_OBJECTS=1 \"$0\" --version";
  const auto list = RunProgram({{"/bin/sh", "-c", kList, executable}}, kLoaderTimeMax);
  if (!list.ok()) return list.status();
  const std::vector<std::string> lines = absl::StrSplit(list->output, '\n');
  for (const std::string& line : lines) {
    if (absl::EndsWith(line, "not found")) {
      return absl::UnavailableError(absl::StrCat("cannot pack ", executable, " for other hosts:",
                                                 line.substr(1), " on this machine; install it"));
    }
    const size_t end = line.rfind(" (0x");
    if (end == std::string::npos) continue;
    const size_t arrow = line.find(" => ");
    const size_t begin = arrow == std::string::npos ? 1 : arrow + 4;
    const std::string path = line.substr(begin, end - begin);
    if (path[0] != '/') continue;  // the kernel's own
    const std::string name = NameOf(line.substr(1, std::min(arrow, end) - 1));
    if (line[1] == '/') libraries.loader = name;
    libraries.paths[name] = path;
  }
  if (!libraries.loader.empty()) return libraries;
  return absl::UnavailableError(
      absl::StrCat("cannot pack ", executable,
                   " for other hosts: cannot list its libraries. Check that ldd shows them"));
}

// The tasks inherit no variable from this script. The loader replaces $ORIGIN by the folder, also
// if the folder's path contains a colon.
std::string StartScript(const std::string& loader, const std::string& program) {
  return absl::StrCat("#!/bin/sh\nexec \"${0%start}./", loader,
                      "\" --library-path '$ORIGIN' \"${0%start}./", program, "\" \"$@\"\n");
}

// The header of a file as POSIX describes it under "ustar Interchange Format". Owner and time are
// constant, so that equal files give equal bytes. GNU tar warns about the time 0.
std::string TarHeader(const std::string& name, size_t size) {
  std::string entry(kTarBlock, '\0');
  const auto put = [&entry](size_t at, const std::string& text) {
    entry.replace(at, text.size(), text);
  };
  put(0, name);
  put(100, "0000755");  // mode
  put(108, "0000000");  // user
  put(116, "0000000");  // group
  put(124, absl::StrFormat("%011o", size));
  put(136, "00000000001");  // time
  put(148, "        ");     // the sum counts its own field as spaces
  put(156, "0");            // a regular file
  put(257, "ustar");
  put(263, "00");
  uint32_t sum = 0;
  for (const char byte : entry) sum += static_cast<unsigned char>(byte);
  put(148, absl::StrFormat("%07o", sum));
  entry[155] = '\0';
  return entry;
}

// Writes through a small buffer, because fresh memory for the whole stream costs more than a login.
struct TarStream {
  int fd;
  std::map<std::string, uint64_t>& sizes;
  uint32_t crc = 0;

  bool Append(std::string_view bytes) {
    crc = Crc32c(bytes, crc);
    return WriteAll(fd, bytes);
  }

  bool AppendEntry(const std::string& name, std::istream&& content) {
    const std::streamoff size = content.seekg(0, std::ios::end).tellg();
    if (size <= 0 || !Append(TarHeader(name, static_cast<size_t>(size)))) return false;
    sizes[name] = static_cast<uint64_t>(size);
    content.seekg(0);
    std::string buffer(kTarBlock * 256, '\0');
    for (auto left = static_cast<size_t>(size); left > 0; left -= buffer.size()) {
      buffer.resize(std::min(left, buffer.size()));
      if (!content.read(buffer.data(), std::ssize(buffer)) || !Append(buffer)) return false;
    }
    return Append(std::string((kTarBlock - buffer.size() % kTarBlock) % kTarBlock, '\0'));
  }
};

}  // namespace

absl::StatusOr<ProgramFolder> PackProgram(const std::string& executable,
                                          const std::string& program) {
  absl::StatusOr<Libraries> libraries = LibrariesOf(executable);
  if (!libraries.ok()) return libraries.status();
  libraries->paths[program] = executable;
  ProgramFolder folder;
  folder.file = FileInMemory();
  const auto failure = [](const std::string& path) {
    return absl::UnavailableError(
        absl::StrCat("cannot pack ", path, " for other hosts: ", ErrorText(errno)));
  };
  TarStream tar{folder.file.get(), folder.sizes};
  if (tar.fd < 0 ||
      !tar.AppendEntry("start", std::istringstream(StartScript(libraries->loader, program)))) {
    return failure(executable);
  }
  for (const auto& [name, path] : libraries->paths) {
    if (!tar.AppendEntry(name, std::ifstream(path, std::ios::binary))) return failure(path);
  }
  if (!tar.Append(std::string(2 * kTarBlock, '\0'))) return failure(executable);
  folder.name = absl::StrFormat("%s-%s-%08x", program, Version(), tar.crc);
  folder.archive = absl::StrCat("/proc/", getpid(), "/fd/", folder.file.get());
  return folder;
}

}  // namespace fanmill::fleet
