#include "lib/software/venv_base.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/core/printable.h"
#include "lib/files/paths.h"
#include "lib/os/subprocess.h"
#include "lib/software/environment.h"
#include "lib/transfer/parallel.h"

namespace fanmill {
namespace {

constexpr Duration kInspectionTimeMax = Seconds(300);
constexpr size_t kProgramsPerLdd = 32;
// These libraries have to match the host's loader or its kernel.
constexpr std::string_view kHostLibraries[] = {
    "ld-linux",     "libc.so",    "libm.so",    "libdl.so",     "libpthread.so",
    "librt.so",     "libutil.so", "libanl.so",  "libmvec.so",   "libnsl.so.1",
    "libresolv.so", "libcuda.so", "libnvidia-", "libnvcuvid.so"};

bool MayBeProgram(const TarMember& member) {
  return S_ISREG(member.stamp.mode) &&
         (member.name.ends_with(".so") || absl::StrContains(member.name, ".so.") ||
          BaseName(FolderOf(member.name)) == "bin");
}

// Returns "lib/python3.12" for "/usr/lib/python3.12", and likewise for other numbers of parts.
std::string InBase(std::string_view path, int parts) {
  std::string_view above = path;
  while (parts-- > 0) above = FolderOf(above);
  return kBaseFolder + std::string(path.substr(above.size()));
}

}  // namespace

absl::StatusOr<VenvBase> VenvBase::Find(const std::string& venv) {
  constexpr char kAsk[] =
      "import os, sys; os.write(1, os.fsencode('\\0'.join([sys.base_prefix, "
      "os.path.dirname(os.__file__), sys.path[-1]])))";
  const auto ran = RunProgram({{venv + "/bin/python", "-ISBc", kAsk}}, kInspectionTimeMax);
  const std::vector<std::string> paths = absl::StrSplit(ran.ok() ? ran->output : "", '\0');
  if (paths.size() != 3) {
    return absl::InvalidArgumentError(
        absl::StrCat("its bin/python does not start (",
                     Printable(ran.ok() ? ran->errors : std::string(ran.status().message()), 300),
                     "); load the module of that Python, or create the venv again"));
  }
  VenvBase base;
  base.venv_ = venv;
  base.prefix_ = RealPath(paths[0]);
  base.modules_ = paths[1];
  base.extensions_ = paths[2];
  return base;
}

bool VenvBase::Skips(const TarMember& member) const {
  const std::string_view name = BaseName(member.name);
  return member.name == kBaseFolder || member.name == kLibraryFolder ||
         ((name == "test" || name.ends_with("-packages") || name.starts_with("config-")) &&
          FolderOf(member.name) == InBase(modules_, 2));
}

void VenvBase::AddPython(TarList& list) const {
  const std::string python = RealPath(venv_ + "/bin/python");
  list.Add(python, JoinPath(JoinPath(kBaseFolder, "bin"), BaseName(python)));
  list.Add(modules_, InBase(modules_, 2));
  if (!IsWithin(extensions_, modules_)) list.Add(extensions_, InBase(extensions_, 3));
  if (!IsEnvironment(prefix_)) return;
  for (const auto& [variable, path] : kDataOfCondaBase)
    list.Add(JoinPath(prefix_, path), JoinPath(kBaseFolder, path));
}

absl::Status VenvBase::AddLibraries(const std::vector<TarMembers>& parts, const PackCache& cache,
                                    const TransferWatch& watch, TarList& list) const {
  TarMembers programs;
  std::set<std::string, std::less<>> names;
  for (const TarMembers& part : parts)
    std::ranges::copy_if(part, std::back_inserter(programs), MayBeProgram);
  for (const TarMember& program : programs) names.emplace(BaseName(program.name));
  const char* const search_path = std::getenv("LD_LIBRARY_PATH");
  const std::string kind = absl::StrCat("ldd ", Stamp::Of("/etc/ld.so.cache").modified_ns, " ",
                                        Stamp::Of(prefix_ + "/lib").modified_ns, " ",
                                        search_path != nullptr ? search_path : "");
  const auto listed =
      cache.Text(cache.PathFor(programs, kind), watch, [&] { return RunLdd(programs, watch); });
  if (!listed.ok()) return listed.status();
  for (const absl::string_view each : absl::StrSplit(*listed, '\n')) {
    // The line is "NAME => PATH (ADDRESS)", or "PATH (ADDRESS)" if the program names a path.
    const std::string line(each.substr(0, each.rfind(" (0x")));
    if (line.size() == each.size() || line.find('/') == line.npos) continue;
    const size_t arrow = line.find(" => ");
    const std::string path = line.substr(arrow != line.npos ? arrow + 4 : line.find('/'));
    const std::string name(BaseName(path)), folder = RealPath(std::string(FolderOf(path)));
    const auto starts = [&name](std::string_view start) { return name.starts_with(start); };
    if (std::ranges::any_of(kHostLibraries, starts) || IsWithin(folder, venv_) ||
        !names.insert(name).second)
      continue;
    const bool is_systems = folder.starts_with("/lib") || folder.starts_with("/usr/lib");
    const bool is_in_base = !is_systems && IsWithin(folder, prefix_);
    // A movable Python finds these libraries from its own place.
    if (is_in_base) list.Add(path, kBaseFolder + JoinPath(folder, name).substr(prefix_.size()));
    const bool is_spare = (is_systems || is_in_base) && !name.starts_with("libpython");
    list.Add(path, JoinPath(is_spare ? kSpareFolder : kLibraryFolder, name));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> VenvBase::RunLdd(const TarMembers& programs,
                                             const TransferWatch& watch) const {
  // The extensions inherit the search path of conda's Python. glibc loads libgcc_s when Python
  // ends a thread.
  constexpr char kList[] =
      R"([ ! -d "$0/conda-meta" ] || export LD_LIBRARY_PATH="$0/lib${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
      LD_PRELOAD=libgcc_s.so.1 PATH=/usr/bin:/bin:$PATH exec ldd "$@")";
  std::vector<std::string> outputs(programs.size() / kProgramsPerLdd + 1);
  const absl::Status status = RunParts(outputs.size(), watch, [&](size_t part, const auto& own) {
    ProgramCall call{{"/bin/sh", "-c", kList, prefix_}};
    for (size_t i = part; i < programs.size(); i += outputs.size())
      call.argv.push_back(programs[i].source);
    const auto ran = RunProgram(call, kInspectionTimeMax);
    if (!ran.ok() || ran->code > 1)
      return absl::InvalidArgumentError(
          "cannot list its shared libraries; check that the program ldd works");
    outputs[part] = ran->output;
    return own({});
  });
  if (!status.ok()) return status;
  return absl::StrJoin(outputs, "");
}

std::string VenvBase::Settings() const {
  std::vector<std::string> lines = absl::StrSplit(ReadStart(venv_ + "/pyvenv.cfg"), '\n');
  std::erase_if(lines, [](const std::string& line) {
    return line.starts_with("home") || line.starts_with("executable") || line.starts_with("base-");
  });
  return absl::StrCat("home = ", venv_, "/", kBaseFolder, "/bin\n", absl::StrJoin(lines, "\n"));
}

}  // namespace fanmill
