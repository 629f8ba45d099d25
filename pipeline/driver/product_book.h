// ProductBook: the graph and the record, for the threads that write files into the pipeline's
// folder. Thread-safe. kInvalidArgument is a failure of the task.
#ifndef FANMILL_PIPELINE_DRIVER_PRODUCT_BOOK_H_
#define FANMILL_PIPELINE_DRIVER_PRODUCT_BOOK_H_

#include <mutex>
#include <string>
#include <unordered_map>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pipeline/graph/project.h"

namespace fanmill::pipeline {

class ProductBook {
 public:
  // The arguments outlive it. The mutex guards the project.
  ProductBook(Project& project, std::recursive_mutex& mutex) : project_(project), mutex_(mutex) {}

  const std::string& folder() const { return files().path(); }
  const ProjectFolder& files() const { return project_.record.folder(); }
  std::unique_lock<std::recursive_mutex> Lock() { return std::unique_lock(mutex_); }

  // These three name the files in the record before they appear.
  absl::Status Admit(NodeId task, const FileSet& products);
  absl::Status Announce(NodeId task, const std::string& path, Record::Kind kind);
  // Returns the path for a file of `return-failed`. It has a suffix if its own path is taken.
  absl::StatusOr<std::string> AdmitFailed(NodeId task, const std::string& path);

  // Records that the task has written these files. `kind` applies unless a file is a log.
  void NoteWritten(NodeId task, const FileSet& files, Record::Kind kind, bool are_synced);

  // Likewise for a published object. Returns it with its version.
  FileAt NotePublished(NodeId task, const std::string& path, const pb::FileEntry& product,
                       const ObjectFacts& facts, Record::Kind kind);
  // An edit in the second of a publication keeps the version, and only a host notices it. This
  // finds such an object in the cause of a failure.
  void NoteFailure(NodeId task, const std::string& cause);
  // Forgets the bytes of those objects, waits until a further edit would change a version, and asks
  // the stores again.
  void FinishObjects();
  // Returns the objects in the task's literal folders that no task of this copy has written.
  Words FindUnknownObjects(NodeId task, const FileSet& products);
  // Returns the entry with which a task gets the object, when no other bytes can get its version.
  pb::FileEntry EntryOf(const FileAt& object);
  Record::File Look(const std::string& path);
  // Fails if the task must not remove the file, because it is an input or belongs to another task.
  absl::Status CheckRemoval(NodeId task, const std::string& path, const std::string& product);

  void NoteSetAside(const std::string& new_path, bool has_label = false);
  // Adds the files that were set aside or have got a suffix.
  void Describe(rows::Summary& summary);

 private:
  Project& project_;
  std::recursive_mutex& mutex_;
  std::unordered_map<std::string, std::string> failed_;  // the id of the task, by the path
  std::string suffixed_;                                 // the first such path
  Words set_aside_;
  uint64_t labelled_aside_ = 0;
  Words edited_objects_;
  std::optional<FileAt> last_published_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_PRODUCT_BOOK_H_
