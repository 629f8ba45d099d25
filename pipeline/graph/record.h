// Record: the successes of the tasks, and the facts about the files that runs have read or
// written. Reuse checks the files themselves, so a lost or outdated row only repeats work.
#ifndef FANMILL_PIPELINE_GRAPH_RECORD_H_
#define FANMILL_PIPELINE_GRAPH_RECORD_H_

#include <cstdint>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "absl/status/status.h"
#include "pipeline/file/definition.h"
#include "pipeline/graph/claims.h"
#include "pipeline/graph/file_version.h"
#include "pipeline/graph/object_contents.h"
#include "pipeline/graph/parked_rows.h"
#include "pipeline/graph/project_folder.h"
#include "pipeline/graph/row_log.h"
#include "pipeline/graph/successes.h"
#include "proto/pipeline.pb.h"

namespace fanmill::pipeline {

namespace rows = ::fanmill::v1::pipeline;

class Record {
 public:
  static constexpr int16_t kSource = -1;
  static constexpr int16_t kOfRemovedStage = -2;  // Such a product may serve as a source.

  using Kind = rows::File::Kind;
  enum class Change : uint8_t { kNone, kSameBytes, kNewBytes };  // by a task of this process

  struct File {
    // Returns true if the path has what a task has written there. It may have to read the file.
    bool IsWrittenAt(const std::string& path) const;

    FileVersion version;
    uint64_t written = 0;  // the mark of what a task has written; 0: none is known
    Claims::Id claim = Claims::kNone;
    Kind kind = rows::File::PRODUCT;
    int16_t stage = kSource;
    bool was_intact = false;  // at Versions::LookAhead, whose thread needs a whole byte
    bool is_unsynced : 1 = false;
    bool is_current : 1 = false;  // This process has checked the version.
    bool is_claimed : 1 = false;  // A task of the present graph has returned it.
    bool is_deleted : 1 =
        false;  // It is a temporary product that is gone, and has only its digest.
    bool lacks_mark : 1 = false;  // Its row is older than `written`, so the successes supply that.
    // This object was published, and its label has not been seen since the second of its version.
    bool is_fresh : 1 = false;
    bool is_implied : 1 = false;  // No task declares it, so it may change during the run.
    Change change : 2 = Change::kNone;
  };

  // Its paths are relative to the folder.
  Record(std::string path, std::string folder);

  // Call these two first. Read needs only the remote folders, so it can run while the definition is
  // being read.
  absl::Status Read(const ParkedRows::Remotes& remotes = pb::Remotes::default_instance);
  void SetStages(const Definition& pipeline);
  // The changes reach the disk through it. Without Open, they stay in memory.
  RowLog& log() { return *log_; }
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
  const ObjectContents& objects() const { return objects_; }
  // Asks the stores for the recorded products, or for the sources.
  void ForeseeObjects(bool wants_products) const;
  // Call it before the product appears, so that no later run takes it for a source.
  void MarkProduct(const std::string& path, uint32_t stage, Kind kind);
  void MarkSource(const std::string& path);
  void MarkOfOtherCopy(const std::string& path, uint32_t stage);
  void DropMark(const std::string& path);
  // Records that the present setting does not return the product any more.
  void Disclaim(const std::string& path);
  // Returns true if only other settings are known to return one of its products.
  bool IsOfOtherSettings(const rows::Success& success) const;
  // Returns true if any other setting may return the product.
  bool MayBeOfOtherSettings(const std::string& path) const;
  Claims& claims() { return claims_; }
  const Claims& claims() const { return claims_; }
  // Returns true if a temporary product has been in this folder, which may thus be empty.
  bool HadTemporary(const std::string& folder) const { return temporary_folders_.contains(folder); }
  bool IsTemporary(const File& file) const {
    return file.stage >= 0 && temporary_stages_.contains(file.stage);
  }
  bool knows_temporary() const { return !temporary_folders_.empty(); }

  Successes& successes() { return successes_; }
  const Successes& successes() const { return successes_; }
  void Add(const rows::Success& success);
  // Ties the success to the present URL of the path, if that is remote.
  void AddUrl(const std::string& path, rows::Success& success) const;
  // Voids the stage's successes, except those that only other settings return.
  void Void(uint32_t stage, uint64_t run);
  uint64_t RecordedTasks(uint32_t stage) const { return recorded_tasks_[stage]; }
  // Returns the samples of each stage from before the run, and stores them. Call it before the run
  // replaces any success.
  rows::History SaveHistory(uint64_t run);

  // A hash of the successes that the remote folders have got.
  uint64_t shared_mark() const { return shared_mark_; }
  void SetSharedMark(uint64_t mark);

  rows::Listing FindListing(const std::string& digest) const;
  // REQUIRES: the files have their present versions.
  void AddListing(const Digest& digest, std::span<const std::string> paths);

 private:
  void FindReplacedWithoutStamp();
  rows::History HistoryBefore(uint64_t run) const;
  void ListLiveRows(absl::FunctionRef<void(std::string_view)> take) const;
  void Take(const rows::File& row);
  void TakeMarks(const rows::Success& success);
  rows::Success WithUrls(rows::Success success) const;
  bool MayBeIntact(const rows::Success& success) const;
  std::string RowOf(const std::string& path, const File& file) const;
  int16_t IndexOf(const std::string& stage);

  ProjectFolder folder_;
  const uint64_t boot_;
  std::unique_ptr<RowLog> log_;  // It stays in its place when the record moves.
  uint64_t read_bytes_ = 0;
  Words stages_;  // Until SetStages, these are the names in the rows.
  std::unordered_map<std::string, int16_t> indexes_;
  std::unordered_map<std::string, File> files_;
  ObjectContents objects_;
  Claims claims_;
  ParkedRows parked_;
  std::set<Claims::Id> parked_claims_;
  Successes successes_{*log_};
  std::unordered_map<std::string, std::string> listings_;  // their whole rows
  std::vector<uint64_t> recorded_tasks_;
  std::string history_;  // the last one, serialised
  uint64_t shared_mark_ = 0;
  std::set<int> temporary_stages_;
  std::unordered_set<std::string> temporary_folders_;
  bool lacks_marks_ = false;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_RECORD_H_
