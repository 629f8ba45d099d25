#include "lib/transfer/directory.h"

#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <system_error>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_join.h"
#include "lib/command/named_words.h"
#include "lib/command/values.h"
#include "lib/core/handlers.h"
#include "lib/files/paths.h"
#include "lib/journal/disk.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

constexpr size_t kSearchedValueBytesMax = 64 << 10;  // of a tool's task
constexpr size_t kGlobMatchesMax = 1024;
constexpr uint64_t kWhollyHashedBytesMax = 16 << 20;
constexpr uint64_t kSampleBytes = 4096;
constexpr std::string_view kFoldersOfEachHost[] = {"/bin",   "/boot", "/dev", "/etc",  "/lib",
                                                   "/lib64", "/nix",  "/opt", "/proc", "/run",
                                                   "/sbin",  "/snap", "/sys", "/usr",  "/var"};

// The upper half is equal in all containers of a machine, and the lower half outlasts a reboot.
uint64_t MachineId() {
  static const uint64_t id =
      (BootId() >> 32 << 32) | Crc32(HostName() + SmallFileText("/etc/machine-id"));
  return id;
}

std::string WithoutLinks(const std::filesystem::path& path) {
  std::error_code error;
  return std::filesystem::canonical(path, error);
}

std::string HomeOf(const pb::Spec& spec) {
  for (const std::string& entry : spec.caller_env()) {
    if (entry.starts_with("HOME=/")) return WithoutLinks(entry.substr(entry.find('/')));
  }
  return "";
}

std::vector<std::string> UnwrittenWords(const std::vector<std::string>& argv) {
  std::vector<std::string> words;
  for (NamedWord& word : NamedWords(argv)) {
    if (!word.is_written) words.push_back(std::move(word.text));
  }
  return words;
}

// Returns the value, and its strings if it is JSON.
std::vector<std::string> WordsOfToolValue(std::string_view value) {
  if (value.size() > kSearchedValueBytesMax) return {};
  std::vector<std::string> words = {std::string(value)};
  for (size_t at = value.find('"'); at < value.size(); at = value.find('"', at + 1)) {
    const size_t begin = ++at;
    while (at < value.size() && value[at] != '"') at += value[at] == '\\' ? 2 : 1;
    absl::CUnescape(std::string(value.substr(begin, at - begin)), &words.emplace_back());
  }
  return words;
}

}  // namespace

std::optional<pb::Directory> IdentifyDirectory(const std::string& path) {
  struct stat status = {};
  if (stat(JoinPath(path, ".").c_str(), &status) != 0) return std::nullopt;
  pb::Directory directory;
  directory.set_machine(MachineId());
  directory.set_device(status.st_dev);
  directory.set_inode(status.st_ino);
  directory.set_is_networked(DiskAt(path).kind != DiskKind::kLocal);
  return directory;
}

// A folder keeps its inode, but not its device, over the network and through a reboot. The disks of
// cloned machines have equal inodes too.
bool IsSameDirectory(const pb::Directory& one, const pb::Directory& other) {
  if (one.inode() != other.inode()) return false;
  if (one.is_networked() || other.is_networked()) return true;
  const uint64_t difference = one.machine() ^ other.machine();
  if (difference >> 32 == 0) return one.device() == other.device();
  return static_cast<uint32_t>(difference) == 0;
}

bool IsOnThisMachine(const pb::Directory& directory) {
  return (directory.machine() ^ MachineId()) >> 32 == 0;
}

std::optional<pb::NamedFile> DescribeFile(const std::string& folder, const std::string& name) {
  const std::string path = JoinPath(folder, name);
  std::error_code error;
  pb::NamedFile file;
  file.set_path(name);
  file.set_size(std::filesystem::file_size(path, error));
  if (error) return std::nullopt;
  const bool is_large = file.size() > kWhollyHashedBytesMax;
  const uint64_t piece_bytes = is_large ? kSampleBytes : file.size();
  std::string bytes(is_large ? 3 * piece_bytes : piece_bytes, '\0');
  std::ifstream stream(path);
  for (uint64_t i = 0; i * piece_bytes < bytes.size(); ++i)
    stream.seekg((file.size() - piece_bytes) * i / 2).read(&bytes[i * piece_bytes], piece_bytes);
  if (stream) file.set_sha256(Sha256(bytes));
  return file;
}

bool HasBytesOf(const pb::NamedFile& own, const pb::NamedFile& listed) {
  return own.size() == listed.size() &&
         (listed.sha256().empty() || own.sha256() == listed.sha256());
}

uint64_t WhollyHashedBytes(const pb::NamedFile& file) {
  return file.size() > kWhollyHashedBytesMax || file.sha256().empty() ? 0 : file.size();
}

bool IsEnvironment(std::string_view folder) {
  return access(JoinPath(folder, "pyvenv.cfg").c_str(), F_OK) == 0 ||
         access(JoinPath(folder, "conda-meta").c_str(), F_OK) == 0;
}

// The hidden files of a home are settings, keys and the work of installers.
bool IsOfEachHost(const std::string& path, const std::string& home) {
  for (std::string_view folder = FolderOf(path); folder.size() > 1; folder = FolderOf(folder)) {
    if (IsEnvironment(folder)) return true;
  }
  if (home.size() > 1 && IsWithin(path, home))
    return path.starts_with(home + "/.") && !IsWithin(path, home + "/.local/bin");
  return std::ranges::any_of(kFoldersOfEachHost, std::bind_front(IsWithin, std::string_view(path)));
}

std::string ProgramPath(const std::string& absolute) {
  const std::filesystem::path path = absolute;
  return path.parent_path() / "." / path.filename();
}

bool IsProgramPath(const std::string& path) { return FolderOf(path).ends_with("/."); }

std::vector<std::string> MatchesOfGlob(const std::string& pattern) {
  glob_t found = {};
  glob(pattern.c_str(), 0, nullptr, &found);
  std::vector<std::string> matches(found.gl_pathv,
                                   found.gl_pathv + std::min(found.gl_pathc, kGlobMatchesMax));
  globfree(&found);
  return matches;
}

NamedPaths::NamedPaths(const pb::Spec& spec)
    : spec_(spec),
      template_(RecipeOf(spec)),
      directory_(WithoutLinks(spec.cwd())),
      home_(HomeOf(spec)) {}

std::vector<std::string> NamedPaths::WordsOfCommand() const {
  std::vector<std::string> argv(spec_.argv().begin(), spec_.argv().end());
  if (spec_.shell()) argv.insert(argv.begin(), {"sh", "-c"});
  return UnwrittenWords(argv);
}

std::vector<std::string> NamedPaths::WordsOfTask(std::string_view payload, uint64_t number) const {
  if (IsTool(spec_.handler())) return WordsOfToolValue(payload);
  if (spec_.group() == 0) return UnwrittenWords(template_.Expand(payload, number, 1).argv);
  std::vector<std::string> words;  // The values of a stage's task are the parts of its script.
  for (const std::string_view part : UnpackValues(payload).value_or(std::vector{payload}))
    std::ranges::move(WordsOfScript(part), std::back_inserter(words));
  return words;
}

std::vector<std::string> NamedPaths::WordsOfScript(std::string_view script) {
  return UnwrittenWords({"sh", "-c", std::string(script)});
}

std::vector<std::string> NamedPaths::FilesOf(const std::string& word) const {
  if (word.empty() || word.size() >= PATH_MAX || word.find('\0') != std::string::npos) return {};
  if (std::optional<std::string> file = FileAt(word)) return {*std::move(file)};
  if (!IsGlob(word)) return {};
  const std::string start = word.starts_with('/') ? "" : JoinPath(directory_, ".") + "/";
  std::vector<std::string> files;
  for (const std::string& match : MatchesOfGlob(WithEscapes(start) + word)) {
    if (std::optional<std::string> file = FileAt(match.substr(start.size())))
      files.push_back(*std::move(file));
  }
  return files;
}

std::vector<std::string> NamedPaths::FileInHome(const std::string& word) const {
  const std::string path = word.starts_with('/') && home_.size() > 1 ? WithoutLinks(word) : "";
  std::error_code error;
  if (path.empty() || !IsWithin(path, home_) || path.starts_with(home_ + "/.") ||
      !std::filesystem::is_regular_file(path, error) || IsOfEachHost(path, home_))
    return {};
  return {path};
}

// A lone * is more often a product, or a pattern of `case`.
bool NamedPaths::IsGlob(const std::string& word) const {
  return !IsTool(spec_.handler()) && HasWildcard(word) &&
         word.find_first_not_of("*?.") != word.npos;
}

std::optional<std::string> NamedPaths::FileAt(const std::string& word) const {
  const std::filesystem::path path = std::filesystem::path(directory_) / word;
  std::error_code error;
  if (!std::filesystem::is_regular_file(path, error)) return std::nullopt;
  const std::string folder = WithoutLinks(path.parent_path());
  const std::string& software = spec_.software().folder();
  if (!software.empty() && IsWithin(folder, WithoutLinks(software))) return std::nullopt;
  const std::string target = WithoutLinks(path);
  if (IsWithin(target, "/usr") && !IsWithin(target, directory_)) return std::nullopt;
  if (!word.starts_with('/')) return absl::StrJoin(PartsOfPath(word), "/");
  if (directory_ == "/" || !IsWithin(folder, directory_)) return std::nullopt;
  return (folder / path.filename()).lexically_relative(directory_);
}

}  // namespace fanmill
