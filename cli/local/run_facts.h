// RunFacts: what has to be known to take a run up again: what was typed, where, and of what state
// the input was. A file of JSON, for people too, written before the first task.
#ifndef FANMILL_CLI_LOCAL_RUN_FACTS_H_
#define FANMILL_CLI_LOCAL_RUN_FACTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "batch/input/input_rules.h"
#include "cli/local/stdout_target.h"
#include "lib/client/batch_terms.h"
#include "lib/client/batch_writer.h"
#include "lib/journal/row_store.h"

namespace fanmill::cli {

inline constexpr char kRunFactsFile[] = "run.json";

// A file as it was.
struct FileFacts {
  uint64_t size = 0;
  int64_t mtime_ns = 0;  // since 1970
  int64_t ctime_ns = 0;  // likewise; 0: unknown, as is the inode then
  uint64_t inode = 0;

  // Nothing: it is no regular file, which nobody can read again.
  static std::optional<FileFacts> Of(const std::string& path);
  bool operator==(const FileFacts& other) const;
};

struct RunFacts {
  std::vector<std::string> words;  // of the command line, without "fanmill"
  std::string directory;           // it was typed in
  int64_t began_s = 0;             // since 1970
  Durability durability = Durability::kOs;
  client::BatchToken token;  // of its batch
  uint64_t lineage = 0;      // of its checkpoints, in all rounds. R294
  uint32_t round = 1;        // above 1: the tasks that failed in the round before, again
  bool packed = false;       // of its batch's spec, as the input made it
  std::vector<std::string> names;
  std::vector<std::string> env;                     // NAME=VALUE, as they were
  std::string search_path;                          // PATH at its start
  std::optional<std::vector<std::string>> digests;  // NAME=DIGEST then, in order
  std::optional<uint32_t> umask;
  std::string list;                 // -a of continue; empty: as in `words`
  client::BatchTerms terms;         // of continue; they replace those in `words`
  std::optional<FileFacts> file;    // -a
  std::vector<uint32_t> part_sums;  // of that file, with --pipe-part
  bool implies_csv = false;         // by its name, which a pipe to `continue` lacks
  InputRules rules = kNewestRules;  // by which its input is read
  // Where its parts printed to, the last one last. None: not known, as of older versions.
  std::vector<StdoutTarget> printed_to;

  // In one step, in the directory.
  absl::Status Write(const std::string& directory) const;
  static absl::StatusOr<RunFacts> Read(const std::string& directory);
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_LOCAL_RUN_FACTS_H_
