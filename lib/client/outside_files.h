// OutsideFiles: finds the user's own files that a command reaches by an absolute path or through
// PATH and PYTHONPATH. It leaves out the files that each host has for itself. R289
#ifndef FANMILL_LIB_CLIENT_OUTSIDE_FILES_H_
#define FANMILL_LIB_CLIENT_OUTSIDE_FILES_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "lib/transfer/directory.h"

namespace fanmill::client {

class OutsideFiles {
 public:
  // The spec outlives it.
  explicit OutsideFiles(const pb::Spec& spec);

  // Adds the file or the program that the word names, and the code that a named script uses.
  void AddWord(const std::string& word);
  // Adds only this file. The path is absolute, or a result of ProgramPath.
  void AddFile(const std::string& path);
  // Returns the files that were added since the last call.
  std::vector<pb::NamedFile> Take();

 private:
  struct Usage {
    int files = 0;
    uint64_t hashed_bytes = 0;
  };

  void AddProgram(const std::string& name);
  void AddPath(const std::string& path);
  void AddCodeOf(const std::string& script, bool is_outside);
  bool IsUsers(const std::string& path) const;
  bool IsOfEachHost(const std::string& path) const;
  std::string Expanded(const std::string& word) const;
  std::vector<std::string> FoldersOf(const char* variable) const;

  const pb::Spec& spec_;
  const std::string home_;                    // without links; empty: there is none
  const std::string directory_;               // likewise
  const std::vector<std::string> variables_;  // of the tasks
  const std::vector<std::string> program_folders_ = FoldersOf("PATH");
  std::vector<std::string> users_program_folders_;
  std::set<std::string> words_;
  std::set<std::string> paths_;
  std::set<std::string> scripts_;
  std::vector<pb::NamedFile> found_;
  Usage code_;  // Each kind has its own limits, so data cannot displace a program.
  Usage data_;
  size_t globs_ = 0;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_OUTSIDE_FILES_H_
