// The facts by which a submitter and a worker compare their folders of one path. R289
#ifndef FANMILL_LIB_TRANSFER_DIRECTORY_H_
#define FANMILL_LIB_TRANSFER_DIRECTORY_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/command/template.h"
#include "lib/files/content.h"

namespace fanmill {

inline constexpr int kListedFilesMax = 256;
inline constexpr size_t kListedGlobsMax = 16;          // Each one may read a large folder.
inline constexpr uint64_t kListedBytesMax = 16 << 20;  // The list ends when it has hashed so much.
// A NamedFile with this path demands the submitter's directory itself.
inline constexpr std::string_view kWholeDirectory = ".";

// Returns a Directory without files, or nullopt if the path is no folder.
std::optional<pb::Directory> IdentifyDirectory(const std::string& path);
bool IsSameDirectory(const pb::Directory& one, const pb::Directory& other);
// It is also true in another container of the directory's machine.
bool IsOnThisMachine(const pb::Directory& directory);

// Returns nullopt unless `name` is a regular file, as seen from the folder. The hash is missing if
// the file cannot be read. For a large file, it covers only the start, the middle and the end.
std::optional<pb::NamedFile> DescribeFile(const std::string& folder, const std::string& name);
bool HasBytesOf(const pb::NamedFile& own, const pb::NamedFile& listed);
uint64_t WhollyHashedBytes(const pb::NamedFile& file);

// Returns true if the folder is a venv or a conda environment.
bool IsEnvironment(std::string_view folder);
// Returns true if each host may have its own version of the file. Both paths have no links.
bool IsOfEachHost(const std::string& path, const std::string& home);

// A NamedFile of a program that the tasks find through PATH has "/./" before its name.
std::string ProgramPath(const std::string& absolute);
bool IsProgramPath(const std::string& path);

// Returns the first matches in their order, and more than a Directory lists.
std::vector<std::string> MatchesOfGlob(const std::string& pattern);

// Finds the files of this machine that the commands of a batch name. The spec outlives it.
class NamedPaths {
 public:
  explicit NamedPaths(const pb::Spec& spec);

  // These three return words that may be paths. Those of a tool's task omit its command.
  std::vector<std::string> WordsOfCommand() const;
  std::vector<std::string> WordsOfTask(std::string_view payload, uint64_t number) const;
  static std::vector<std::string> WordsOfScript(std::string_view script);

  // Returns the regular files that a word or a glob names, relative to the directory. It leaves out
  // the absolute paths outside of that, the batch's software, and links to the system's files.
  std::vector<std::string> FilesOf(const std::string& word) const;
  // Returns the path without links if the word is the absolute path of a regular file in the
  // submitter's home. It leaves out the hidden folders, and the files of each host.
  std::vector<std::string> FileInHome(const std::string& word) const;
  bool IsGlob(const std::string& word) const;

 private:
  std::optional<std::string> FileAt(const std::string& word) const;

  const pb::Spec& spec_;
  const Template template_;
  const std::string directory_;  // without links
  const std::string home_;       // likewise; empty: the spec lacks it
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_DIRECTORY_H_
