// FileSender: lists and hashes the files of a batch and of its tasks, and shows their upload. A
// task whose files cannot be sent carries the reason instead. R177
#ifndef FANMILL_BATCH_SUBMIT_FILE_SENDER_H_
#define FANMILL_BATCH_SUBMIT_FILE_SENDER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "batch/input/task_source.h"
#include "batch/options/input_files.h"
#include "lib/client/batch_writer.h"
#include "lib/client/status.h"
#include "lib/client/store.h"
#include "lib/client/task_uploads.h"
#include "lib/terminal/transfer_line.h"
#include "lib/transfer/upload_turns.h"

namespace fanmill::cli {

// Lists the paths and the `extra` entry, whose content is in `parcel` already. Hashes the files
// into `parcel`, and writes the list's name to the spec.
absl::Status HashCommonFiles(const std::vector<std::string>& paths, pb::Spec& spec, Parcel& parcel,
                             const pb::FileEntry* extra = nullptr);

class FileSender {
 public:
  struct Task {
    std::string payload;
    std::optional<Duration> cost = {};
    uint64_t number = 0;  // as users see it
    std::optional<std::string> block = {};
    std::string lineage = {};  // for AddHashed. R294
  };

  // The arguments outlive it. Senders that work at the same time share their `turns`.
  FileSender(client::BatchWriter& writer, const pb::Spec& spec, UploadTurns* turns = nullptr);

  // Sends the spec's software and its rclone, if it has any. The parcel is empty for that of an
  // earlier batch.
  absl::Status SendSoftware(Parcel software);
  // Call one of these two before the first task. The second one is for the spec of an earlier
  // batch.
  absl::Status SendCommon(const Parcel& common);
  absl::Status HoldCommonAgain();

  // Adds all tasks of the source, as TaskSource::AddTo does, and flushes.
  absl::Status AddAll(TaskSource& source, const std::function<bool()>& interrupted,
                      TaskValues* values);
  // The task may wait for others until Flush.
  absl::Status Add(Task task);
  // Likewise for a task of an earlier batch. Its files are read again with `resends`, or if they
  // were unreadable.
  absl::Status AddAgain(Task task, const std::string& attachment, bool resends);
  // Likewise for a task whose files are hashed into `files`. An error of the list fails the task.
  absl::Status AddHashed(Task task, const absl::StatusOr<pb::Content>& list, Parcel files);
  absl::Status Flush();
  uint64_t added() const {
    return writer_.added() + uploads_.size() + unlisted_.size() + unnamed_.size();
  }

 private:
  using Waiting = client::TaskUploads::Task;
  // Content of an earlier batch, and the parcel for the names of its pieces.
  using Stored = std::pair<pb::Content, Parcel*>;

  absl::Status EnqueueUnlisted();
  absl::Status EnqueueUnnamed();
  absl::Status HashOwnFiles(Waiting& waiting);
  absl::Status SendAlone(Waiting& waiting, const absl::Status& why, client::TaskUploads::Send send);
  absl::StatusOr<uint64_t> UploadTasks(std::span<Shipment> shipments, const OnStored& on_stored);
  absl::StatusOr<uint64_t> Upload(std::span<const Shipment> shipments,
                                  TransferLine::Work work = TransferLine::Work::kSending,
                                  const OnStored& on_stored = {});
  absl::Status NameList(const pb::Content& list, Parcel& parcel);
  absl::Status Name(std::vector<Stored> contents, std::span<const Stored> lists);
  absl::Status FilesAreGone() const;
  absl::Status OnNews(const TransferNews& news);

  client::BatchWriter& writer_;
  const pb::Spec& spec_;
  UploadTurns* const turns_;
  std::shared_ptr<UploadTurns::Turn> turn_;
  const Recipe recipe_ = RecipeOf(spec_);
  client::Store store_;
  std::vector<Waiting> unlisted_;  // Their objects are requested together.
  Instant list_at_{};
  std::optional<InputLister> lister_{spec_};
  // Their stored lists are requested together, unless the flag asks to read the files again.
  std::vector<std::pair<Waiting, bool>> unnamed_;
  uint64_t unnamed_bytes_ = 0;
  client::TaskUploads uploads_{std::bind_front(&FileSender::UploadTasks, this),
                               std::bind_front(&FileSender::SendAlone, this)};
  Instant poll_at_{};
  std::optional<TransferLine> line_;
  std::optional<Instant> full_since_;
  bool has_lacked_room_ = false;  // during this upload
  client::WaitingReasons printed_full_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_SUBMIT_FILE_SENDER_H_
