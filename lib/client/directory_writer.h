// DirectoryWriter: describes the submitter's directory in a spec, so that a host with another
// folder of that path can compare the files that the tasks name. It adds the user's files outside
// of it. It sees only named files. R289
#ifndef FANMILL_LIB_CLIENT_DIRECTORY_WRITER_H_
#define FANMILL_LIB_CLIENT_DIRECTORY_WRITER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "lib/client/name_lookup.h"
#include "lib/client/outside_files.h"
#include "lib/transfer/directory.h"

namespace fanmill::client {

inline constexpr size_t kListedTasksMax = 256;

// Use it unless the user has chosen the directory, and after the last other change of the spec.
class DirectoryWriter {
 public:
  // Lists the files of the command. It leaves the spec as it is if the tasks have no command,
  // or if this machine lacks the directory. The spec outlives the writer.
  explicit DirectoryWriter(pb::Spec& spec);

  // Returns false if further tasks would add nothing.
  bool WantsTasks() const;
  void AddTask(std::string_view payload, uint64_t number);
  // Adds a shell script that travels with the batch.
  void AddScript(std::string_view script);
  // Adds the files that these words name.
  void AddWords(const std::vector<std::string>& words);
  // Takes the paths of OutsideFiles::AddFile. Call it after RequireShared.
  void AddOutsideFiles(const std::vector<std::string>& paths);
  // The tasks write files that the submitter must find.
  void RequireShared();
  // Call it if the writer has had all tasks.
  void Close();

 private:
  // The driver of a stage knows its outside files better.
  bool ListsOutside() const { return outside_.has_value() && spec_.group() == 0; }
  bool ListsInside() const { return directory_ != nullptr && !is_cut_; }
  void AddWord(const std::string& word);
  void AddUsedFiles(ScriptWords words);
  void AddUsedFile(const std::string& name, const NamedPath& named);
  void TakeOutsideFiles();
  void AddFile(const std::string& path);

  pb::Spec& spec_;
  const NamedPaths paths_;
  // An earlier batch may still write each file, except for a script.
  const bool lists_only_scripts_;
  std::optional<pb::Directory> identity_;
  pb::Directory* directory_ = nullptr;   // null: the tasks do not run there
  std::optional<OutsideFiles> outside_;  // It has limits of its own.
  std::optional<NameLookup> lookup_;
  std::set<std::string> words_;
  std::set<std::string> outside_globs_;
  std::set<std::string> files_;
  int listed_ = 0;
  size_t tasks_ = 0;
  size_t globs_ = 0;
  size_t room_bytes_ = 0;  // in the spec
  uint64_t hashed_bytes_ = 0;
  bool is_cut_ = false;  // by a limit
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_DIRECTORY_WRITER_H_
