// Versions: the version of each file in this run. It reads a file only if the record's stamp does
// not prove its digest, and then keeps that version until a task replaces the file.
#ifndef FANMILL_PIPELINE_GRAPH_VERSIONS_H_
#define FANMILL_PIPELINE_GRAPH_VERSIONS_H_

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pipeline/graph/object_labels.h"
#include "pipeline/graph/record.h"

namespace fanmill::pipeline {

class Versions {
 public:
  Versions(const std::string& folder, Record& record)
      : opened_(open(folder.c_str(), O_PATH | O_CLOEXEC)), record_(record) {}

  // From now on, Of does not read a large file itself. It passes the path to `request` once, and
  // returns kUnavailable until OnRead.
  void ReadLargeFilesWith(std::function<void(const std::string&)> request) {
    request_ = std::move(request);
  }
  void OnRead(const std::string& path, const absl::StatusOr<FileVersion>& version);
  bool IsBeingRead(const std::string& path) const;

  // Checks all recorded stamps, so that Of need not. It may run beside Graph::Begin.
  void LookAhead();
  // A task may have changed files that it does not return, so Of has to look again.
  void OnTaskEnd() { has_task_ended_ = true; }

  absl::StatusOr<FileVersion> Of(const std::string& path);
  // These serve the files that a task does not declare. FindChanged leaves them out, because the
  // task may write them itself. Each keeps its version until ForgetIfChanged gets another stamp.
  absl::StatusOr<FileVersion> OfImplied(const std::string& path);
  void ForgetIfChanged(const std::string& path, const Stamp& now);
  // Returns one digest for files of the folder. It calls `read` only if their stamps are new.
  Digest OfFolder(const std::string& path, const StampSum& stamps,
                  absl::FunctionRef<Digest()> read);
  void Set(const std::string& path, const FileVersion& version, bool is_unsynced);
  // Gives a missing temporary product the digest that it had.
  void SetDeleted(const std::string& path, Digest digest);
  // Forgets all that the last graph has checked and claimed.
  void Reset();

  // Returns the sources and the remote products that no longer have their versions. It also reads
  // the young files again, which spares the next run that work.
  Words FindChanged();
  ObjectLabels& labels() { return labels_; }

 private:
  absl::StatusOr<FileVersion> Find(const std::string& path, Record::File& file);
  absl::StatusOr<FileVersion> Read(const std::string& path, Record::File& file);
  bool NeedsLabel(const std::string& path, const Record::File& file) const;
  bool MayHaveChanged(const std::string& path, const Record::File& file) const;
  void ForgetLabels();
  Stamp StampOf(const std::string& path) const;

  const FileDescriptor opened_;
  Record& record_;
  ObjectLabels labels_{record_.folder()};
  bool has_foreseen_labels_ = false;
  bool has_task_ended_ = false;
  std::function<void(const std::string&)> request_;
  std::map<std::string, absl::Status> requested_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_VERSIONS_H_
