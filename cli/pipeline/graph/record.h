// Record: the last success of each task, and the facts about the files that runs have read or
// written. Reuse checks the files themselves, so a lost or outdated row only repeats work.
#ifndef FANMILL_CLI_PIPELINE_GRAPH_RECORD_H_
#define FANMILL_CLI_PIPELINE_GRAPH_RECORD_H_

#include <cstdint>
#include <deque>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "cli/pipeline/file/definition.h"
#include "cli/pipeline/graph/file_version.h"
#include "cli/pipeline/graph/object_contents.h"
#include "cli/pipeline/graph/project_folder.h"
#include "cli/pipeline/graph/row_log.h"
#include "proto/pipeline.pb.h"

namespace fanmill::pipeline {

namespace rows = ::fanmill::v1::pipeline;

class Record {
 public:
  static constexpr int16_t kSource = -1;
  static constexpr int16_t kOfRemovedStage = -2;  // Such a product may serve as a source.

  using Kind = rows::File::Kind;

  struct File {
    // Returns true if the path has what a task has written there. It may have to read the file.
    bool IsWrittenAt(const std::string& path) const;

    FileVersion version;
    uint64_t written = 0;  // the mark of what a task has written; 0: none is known
    Kind kind = rows::File::PRODUCT;
    int16_t stage = kSource;
    bool was_intact = false;  // at Versions::LookAhead, whose thread needs a whole byte
    bool is_unsynced : 1 = false;
    bool is_current : 1 = false;  // This process has checked the version.
    bool is_claimed : 1 = false;  // A task of the present graph has returned it.
    bool is_deleted : 1 =
        false;  // It is a temporary product that is gone, and has only its digest.
    bool lacks_mark : 1 = false;  // Its row is older than `written`, so the successes supply that.
  };

  // Its paths are relative to the folder.
  Record(std::string path, std::string folder);

  // Call these two first. Read needs no definition, so it can run while that is being read.
  absl::Status Read();
  void SetStages(const Definition& pipeline);
  // The changes reach the disk through it. Without Open, they stay in memory.
  RowLog& log() { return log_; }
  const ProjectFolder& folder() const { return folder_; }
  // Forgets deleted files and their tasks, unless they are temporary. Rewrites the file if half of
  // it is dead. Call it last.
  absl::Status Tidy();

  std::unordered_map<std::string, File>& files() { return files_; }
  const File* FindFile(const std::string& path) const;  // null: it is unknown
  int StageOfFile(const std::string& path) const;
  // Works as File::IsWrittenAt does, also for an object.
  bool IsWritten(const std::string& path) const;
  void SaveFile(const std::string& path);
  ObjectContents& objects() { return objects_; }  // SaveFile writes its changes.
  // Asks the stores for the recorded products, or for the sources.
  void ForeseeObjects(bool wants_products) const;
  // Call it before the product appears, so that no later run takes it for a source.
  void MarkProduct(const std::string& path, uint32_t stage, Kind kind);
  void MarkSource(const std::string& path);
  void DropMark(const std::string& path);
  // Returns true if a temporary product has been in this folder, which may thus be empty.
  bool HadTemporary(const std::string& folder) const { return temporary_folders_.contains(folder); }
  bool knows_temporary() const { return !temporary_folders_.empty(); }

  bool FindById(const std::string& id, rows::Success& success) const;
  bool FindByKey(const std::string& key, rows::Success& success) const;
  // Returns true if no success from before the first call has the id or the command.
  bool IsNew(const Task& task);
  void Add(const rows::Success& success);
  // Takes the keys from the stage's successes of other runs. Their run times stay.
  void Void(uint32_t stage, uint64_t run);
  void Void(const std::string& id, uint64_t run);
  // Lets Tidy keep the task's success.
  void NotePresent(const std::string& id);
  uint64_t RecordedTasks(uint32_t stage) const { return recorded_tasks_[stage]; }
  // Returns the samples of each stage from before the run, and stores them. Call it before the run
  // replaces any success.
  rows::History SaveHistory(uint64_t run);

  rows::Listing FindListing(const std::string& digest) const;
  // REQUIRES: the files have their present versions.
  void AddListing(const Digest& digest, std::span<const std::string> paths);

 private:
  // A serialised success, or the place of its row. A run rarely reads its own successes, so they
  // stay out of the memory.
  using Stored = std::variant<std::string, RowLog::Place>;

  struct Entry {
    Stored success;
    uint32_t histories = 0;  // So many rows of history came before it.
    int16_t stage = 0;
    bool is_present = false;
    bool has_run = true;  // An accepted task may have no run time.
  };

  void FindReplacedWithoutStamp();
  rows::History HistoryBefore(uint64_t run) const;
  void ListLiveRows(absl::FunctionRef<void(std::string_view)> take) const;
  void Take(const rows::File& row);
  void TakeMarks(const rows::Success& success);
  bool IsTemporary(const File& file) const {
    return file.stage >= 0 && temporary_stages_.contains(file.stage);
  }
  Entry& Take(const rows::Success& success, Stored stored);
  Stored Store(const rows::Success& success);
  bool Load(const Entry& entry, rows::Success& success) const;
  std::string RowOf(const std::string& path, const File& file) const;
  int16_t IndexOf(const std::string& stage);

  ProjectFolder folder_;
  const uint64_t boot_;
  RowLog log_;
  uint64_t read_bytes_ = 0;
  Words stages_;  // Until SetStages, these are the names in the rows.
  std::unordered_map<std::string, int16_t> indexes_;
  std::unordered_map<std::string, File> files_;
  ObjectContents objects_;
  std::unordered_map<std::string, Entry> by_id_;
  std::deque<Entry> replaced_;                             // Their tasks may have other ids now.
  std::unordered_map<size_t, const Entry*> by_key_;        // by a hash of the key
  std::unordered_map<std::string, std::string> listings_;  // their whole rows
  std::vector<uint64_t> recorded_tasks_;
  std::string history_;  // the last one, serialised
  uint32_t histories_ = 0;
  std::set<int> temporary_stages_;
  std::unordered_set<std::string> temporary_folders_;
  std::unordered_set<size_t> commands_;  // their hashes
  bool lacks_marks_ = false;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_GRAPH_RECORD_H_
