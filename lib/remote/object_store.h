// ObjectStore: the requests for the objects of some remote folders, by their paths in the project.
// Each request waits through an outage. Thread-safe. R222
//
// Errors: those of the watch; kNotFound if the object is missing; otherwise a FileFault. With
// kTask, the object is archived or has a bad name. With kTarget, the local disk is full.
#ifndef FANMILL_LIB_REMOTE_OBJECT_STORE_H_
#define FANMILL_LIB_REMOTE_OBJECT_STORE_H_

#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "lib/remote/outage_watch.h"
#include "lib/remote/rclone.h"
#include "lib/remote/replies.h"

namespace fanmill {

inline constexpr size_t kRequestsAtOnceMax = 32;  // that move no bytes through this machine

class ObjectStore {
 public:
  using Patience = OutageWatch::Patience;

  // The rclone outlives it.
  ObjectStore(Rclone& rclone, pb::Remotes remotes, Patience patience = Patience::kUsual)
      : rclone_(rclone), remotes_(std::move(remotes)), patience_(patience) {}

  ObjectStore With(Patience patience) const { return {rclone_, remotes_, patience}; }
  const pb::Remotes& remotes() const { return remotes_; }

  // Only List distinguishes a missing bucket from a missing object.
  absl::StatusOr<ObjectFacts> Stat(const std::string& path, const TransferWatch& watch) const;
  // The paths are relative to the folder, and may have any parts. A missing folder is empty.
  absl::StatusOr<std::vector<ObjectFacts>> List(const std::string& folder, bool is_deep,
                                                const TransferWatch& watch) const;
  // `local` is an absolute path.
  absl::Status Download(const std::string& path, const std::string& local,
                        const TransferWatch& watch) const;
  // Without a media type, rclone takes that of the path.
  absl::Status Upload(const std::string& local, const std::string& path, const ObjectLabel& label,
                      const TransferWatch& watch, const std::string& media_type = "") const;
  // REQUIRES: both paths lie in one remote folder.
  absl::Status Move(const std::string& from, const std::string& to,
                    const TransferWatch& watch) const;
  absl::Status Delete(const std::string& path, const TransferWatch& watch) const;
  absl::Status DeleteFolder(const std::string& path, const TransferWatch& watch) const;

  // Waits until the second of this version has passed, so that no other bytes can get it.
  void AwaitSettled(const std::string& path, int64_t time_s) const;

  absl::Status CheckReadable(const RemoteFolder& folder, const TransferWatch& watch) const;
  // Writes and deletes a small object. With `moves`, it also tries the move that publishes one.
  absl::Status CheckWritable(const RemoteFolder& folder, bool moves,
                             const TransferWatch& watch) const;

 private:
  struct Request;
  struct Answer;

  absl::StatusOr<RcloneReply> Call(const Request& request, const TransferWatch& watch) const;
  // Sends a second request if the answer leaves a doubt.
  absl::StatusOr<Answer> CallAndCheck(const RemoteFolder& folder, const Request& request,
                                      const TransferWatch& watch) const;
  absl::StatusOr<Answer> CallOnce(const RemoteFolder& folder, const Request& request,
                                  const TransferWatch& watch) const;

  Rclone& rclone_;
  pb::Remotes remotes_;
  Patience patience_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_REMOTE_OBJECT_STORE_H_
