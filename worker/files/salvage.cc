#include "worker/files/salvage.h"

#include <fcntl.h>

#include <compare>
#include <fstream>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/os/stamp.h"
#include "lib/software/members.h"
#include "worker/software/container.h"

namespace fanmill {
namespace {

constexpr char kSlotLabel[] = "/label";
constexpr char kReturnedLabel[] = ".label";

// A label is the name, a NUL and any further bytes. It is not truncated, which would cost a flush.
void WriteLabel(const std::string& path, const std::string& name, const std::string& rest) {
  const FileDescriptor file(open(path.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  WriteAll(file.get(), name + '\0' + rest);
}

// A crash of the machine may leave a label without its bytes.
std::string ReadLabel(std::ifstream& label) {
  std::string name;
  std::getline(label, name, '\0');
  return IsCleanPath(name) ? name : "unknown/task";
}

// A sent file may have arrived in the label's tick of the clock, but it has its original's time.
bool IsWrittenSince(const Stamp& file, const Stamp& label) {
  const auto order =
      std::tie(file.changed_s, file.changed_ns) <=> std::tie(label.changed_s, label.changed_ns);
  return std::is_gt(order) || (std::is_eq(order) && file.modified_ns >= label.modified_ns);
}

void SalvageTree(KeptFiles& kept, const std::string& top, const std::string& folder,
                 const Stamp& label, const std::string& name) {
  chmod(folder.c_str(), S_IRWXU);
  for (const std::string& path : PathsIn(folder)) {
    const Stamp stamp = Stamp::OfName(AT_FDCWD, path.c_str());
    if (!S_ISDIR(stamp.mode)) {
      if (IsWrittenSince(stamp, label)) kept.Move(path, name, path.substr(top.size() + 1));
    } else if (path.substr(folder.size() + 1) != kBytecodeFolder) {
      SalvageTree(kept, top, path, label, name);
    }
  }
}

}  // namespace

void LabelSlot(const std::string& slot, const std::string& name, const std::string& home) {
  WriteLabel(slot + kSlotLabel, name, home + '\0');
}

void UnlabelSlot(const std::string& slot) { unlink((slot + kSlotLabel).c_str()); }

void SalvageSlot(KeptFiles& kept, const std::string& slot) {
  std::ifstream label(slot + kSlotLabel);
  if (!label.is_open()) return;
  const std::string name = ReadLabel(label);
  const std::string work = slot + "/work";
  if (S_ISDIR(Stamp::OfName(AT_FDCWD, work.c_str()).mode))
    SalvageTree(kept, work, work, Stamp::Of(slot + kSlotLabel), name);
  if (std::string home; std::getline(label, home, '\0') && IsWithin(home, FolderOf(slot)))
    KeepContainerHome(kept, home, name);
}

bool KeepContainerHome(KeptFiles& kept, const std::string& home, const std::string& name) {
  if (home.empty()) return false;
  bool has_kept = false;
  for (const std::string& file : FilesInContainerHome(home))
    has_kept |= kept.Move(JoinPath(home, file), name, "container-home/" + file);
  return has_kept;
}

void LabelReturned(const std::string& prefix, const pb::FileList& list, const std::string& name) {
  WriteLabel(prefix + kReturnedLabel, name, list.SerializeAsString());
}

void UnlabelReturned(const std::string& prefix) { unlink((prefix + kReturnedLabel).c_str()); }

bool KeepReturned(KeptFiles& kept, const std::string& prefix, const pb::FileList& list,
                  const std::string& name) {
  bool has_all = !list.files().empty();
  for (int i = 0; i < list.files_size(); ++i) {
    const pb::FileEntry& file = list.files(i);
    const std::string from = absl::StrCat(prefix, "-", i);
    if (file.is_link()) std::ignore = symlink(file.content().name().c_str(), from.c_str());
    has_all &= IsCleanPath(file.path()) && kept.Move(from, name, file.path());
  }
  return has_all;
}

void SalvageRoot(KeptFiles& kept, const std::string& root) {
  for (const std::string& path : PathsIn(root)) {
    if (!path.ends_with(kReturnedLabel)) {
      SalvageSlot(kept, path);
      continue;
    }
    std::ifstream label(path);
    const std::string name = ReadLabel(label);
    if (pb::FileList list; list.ParseFromIstream(&label))
      KeepReturned(kept, path.substr(0, path.rfind('.')), list, name);
  }
}

}  // namespace fanmill
