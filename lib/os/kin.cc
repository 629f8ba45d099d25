#include "lib/os/kin.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <set>
#include <string_view>
#include <vector>

#include "lib/os/held_process.h"

namespace fanmill {
namespace {

std::optional<std::string> ReadFile(const std::string& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return std::nullopt;
  std::string text;
  char piece[4096];
  ssize_t n;
  while ((n = read(fd, piece, sizeof piece)) > 0) text.append(piece, static_cast<size_t>(n));
  close(fd);
  if (n < 0) return std::nullopt;
  return text;
}

std::vector<pid_t> NumbersIn(const std::string& folder) {
  std::vector<pid_t> numbers;
  DIR* dir = opendir(folder.c_str());
  if (dir == nullptr) return numbers;
  while (const dirent* entry = readdir(dir)) {
    const std::string_view name = entry->d_name;
    pid_t number = 0;
    const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
    if (error == std::errc() && end == name.data() + name.size()) numbers.push_back(number);
  }
  closedir(dir);
  return numbers;
}

// The kernel lists children per thread; nothing where it was built without that list.
std::vector<pid_t> ListedChildren(pid_t pid) {
  std::vector<pid_t> children;
  const std::string folder = "/proc/" + std::to_string(pid) + "/task";
  for (pid_t thread : NumbersIn(folder)) {
    const auto text = ReadFile(folder + "/" + std::to_string(thread) + "/children");
    if (!text) continue;
    const char* at = text->data();
    const char* const end = at + text->size();
    pid_t child = 0;
    for (auto next = std::from_chars(at, end, child); next.ec == std::errc();
         next = std::from_chars(at, end, child)) {
      children.push_back(child);
      at = std::min(next.ptr + 1, end);
    }
  }
  return children;
}

bool KernelListsChildren() {
  static const bool lists = access("/proc/thread-self/children", F_OK) == 0;
  return lists;
}

// For kernels without the list: everybody's parent, once per walk.
std::map<pid_t, std::vector<pid_t>> ScanChildren() {
  std::map<pid_t, std::vector<pid_t>> children;
  for (pid_t pid : NumbersIn("/proc")) children[StatOf(pid).parent].push_back(pid);
  return children;
}

// Of one walk, where parents go on dying.
constexpr int kRoundsMax = 64;

}  // namespace

std::optional<std::string> EnvironmentOf(pid_t pid) {
  return ReadFile("/proc/" + std::to_string(pid) + "/environ");
}

std::vector<std::string> ArgumentsOf(pid_t pid) {
  const std::string text = ReadFile("/proc/" + std::to_string(pid) + "/cmdline").value_or("");
  std::vector<std::string> arguments;
  for (size_t begin = 0; begin < text.size();) {
    const size_t end = std::min(text.find('\0', begin), text.size());
    arguments.push_back(text.substr(begin, end - begin));
    begin = end + 1;
  }
  return arguments;
}

std::vector<pid_t> ThreadsOf(pid_t pid) {
  return NumbersIn("/proc/" + std::to_string(pid) + "/task");
}

std::vector<pid_t> ChildrenOf(pid_t pid) {
  return KernelListsChildren() ? ListedChildren(pid) : ScanChildren()[pid];
}

void WalkKin(pid_t root, const std::function<void(const Kin&)>& visit) {
  const bool lists = KernelListsChildren();
  const auto scanned = lists ? std::map<pid_t, std::vector<pid_t>>() : ScanChildren();
  std::vector<Kin> open;
  std::set<pid_t> seen;
  const auto push_children = [&](pid_t parent) {
    std::vector<pid_t> children;
    if (lists) {
      children = ListedChildren(parent);
    } else if (const auto found = scanned.find(parent); found != scanned.end()) {
      children = found->second;
    }
    for (pid_t child : children) {
      if (seen.insert(child).second) open.push_back({child, parent});
    }
  };
  // Again while there are new ones: whose parent died before its children were looked at has become
  // a child of the root.
  push_children(root);
  for (int round = 0; !open.empty() && round < kRoundsMax; ++round, push_children(root)) {
    while (!open.empty()) {
      const Kin kin = open.back();
      open.pop_back();
      push_children(kin.pid);
      visit(kin);
    }
  }
}

void SignalKin(const Kin& kin, int signal) {
  if (const auto held = HeldProcess::IfChildOf(kin.pid, kin.parent)) held->Signal(signal);
}

}  // namespace fanmill
