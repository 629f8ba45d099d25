// Record: the last success of each task, and the facts about the files that runs have read or
// written. Reuse checks the files themselves, so a lost or outdated row only repeats work.
#ifndef FANMILL_CLI_PIPELINE_GRAPH_RECORD_H_
#define FANMILL_CLI_PIPELINE_GRAPH_RECORD_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "absl/status/status.h"
#include "cli/pipeline/file/definition.h"
#include "cli/pipeline/graph/file_version.h"
#include "cli/pipeline/graph/row_log.h"
#include "proto/pipeline.pb.h"

namespace fanmill::pipeline {

namespace rows = ::fanmill::v1::pipeline;

class Record {
 public:
  static constexpr int16_t kSource = -1;
  static constexpr int16_t kOfRemovedStage = -2;  // Such a product may serve as a source.

  struct File {
    FileVersion version;
    int16_t stage = kSource;
    bool is_unsynced = false;
    bool was_intact = false;  // at Versions::LookAhead
    bool is_current = false;  // This process has checked the version.
  };

  struct StageCosts {
    uint64_t tasks = 0;
    Duration total{0};
  };

  // Its paths are relative to the folder.
  Record(std::string path, std::string folder);

  // Call these two first. Read needs no definition, so it can run while that is being read.
  absl::Status Read();
  void SetStages(const Definition& pipeline);
  // The changes reach the disk through it. Without Open, they stay in memory.
  RowLog& log() { return log_; }
  // Forgets deleted files and their tasks, and rewrites the file if half of it is dead. Call it
  // last.
  absl::Status Tidy();

  std::unordered_map<std::string, File>& files() { return files_; }
  int StageOfFile(const std::string& path) const;
  void SaveFile(const std::string& path);
  // Call it before the product appears, so that no later run takes it for a source.
  void MarkProduct(const std::string& path, uint32_t stage);

  bool FindById(const std::string& id, rows::Success& success) const;
  bool FindByKey(const std::string& key, rows::Success& success) const;
  void Add(const rows::Success& success);
  // Takes the keys from the stage's successes of other runs. Their run times stay.
  void Void(uint32_t stage, uint64_t run);
  // Returns the task's last run time. Tidy keeps the task.
  std::optional<Duration> NotePresent(const std::string& id);
  const StageCosts& CostsOf(uint32_t stage) const { return costs_[stage]; }

  rows::Listing FindListing(const std::string& digest) const;
  // REQUIRES: the files have their present versions.
  void AddListing(const Digest& digest, std::span<const std::string> paths);

 private:
  struct Entry {
    std::string success;  // serialised
    Duration run{0};
    int16_t stage = 0;
    bool is_present = false;
  };

  void FindReplacedWithoutStamp();
  void ListLiveRows(absl::FunctionRef<void(std::string_view)> take) const;
  void Take(const rows::File& row);
  Entry& Take(const rows::Success& success, std::string bytes);
  std::string RowOf(const std::string& path, const File& file) const;
  int16_t IndexOf(const std::string& stage);

  std::string folder_;
  const uint64_t boot_;
  RowLog log_;
  uint64_t read_bytes_ = 0;
  Words stages_;  // Until SetStages, these are the names in the rows.
  std::unordered_map<std::string, int16_t> indexes_;
  std::unordered_map<std::string, File> files_;
  std::unordered_map<std::string, Entry> by_id_;
  std::deque<Entry> replaced_;                             // Their tasks may have other ids now.
  std::unordered_map<size_t, const Entry*> by_key_;        // by a hash of the key
  std::unordered_map<std::string, std::string> listings_;  // their whole rows
  std::vector<StageCosts> costs_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_GRAPH_RECORD_H_
