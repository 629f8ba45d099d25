#include "lib/transfer/prefetcher.h"

#include <vector>

#include "lib/core/status_macros.h"

namespace fanmill {
namespace {

constexpr uint64_t kListBytesAhead = 1 << 20;
constexpr uint64_t kPlannedBytesMax = uint64_t{8} << 30;  // Their pieces have 1 MiB of names.

}  // namespace

absl::StatusOr<pb::FileList> Prefetcher::List() {
  RETURN_IF_ERROR(MakePlan());
  return *tasks_.front().list;
}

absl::StatusOr<std::string> Prefetcher::Value(std::string_view label) {
  pb::FileEntry value;
  *value.mutable_content() = tasks_.front().attachment.value();
  std::string all;
  all.reserve(value.content().size());
  const absl::Status read = Read(value, [&all](size_t, std::string_view bytes) {
    all += bytes;
    return absl::OkStatus();
  });
  if (!read.ok()) return absl::IsDataLoss(read) ? PieceIsLost(label) : read;
  return all;
}

absl::Status Prefetcher::Read(const pb::FileEntry& file, WriteBytes write) {
  if (IsInline(file.content())) return write(0, file.content().name());
  RETURN_IF_ERROR(MakePlan());
  for (size_t i = plan_->next; i < *tasks_.front().files_end; ++i) {
    if (plan_->files[i].path() != file.path()) continue;
    plan_->next = i + 1;
    const uint64_t first = plan_->pieces.FirstOf(i);
    const uint64_t end = plan_->pieces.FirstOf(i + 1);
    return first == end ? PieceIsLost(file.path()) : plan_->stream.Read(first, end, write);
  }
  const pb::FileEntry* const only = &file;
  return store_.Files({&only, 1}, write);
}

bool Prefetcher::HasArrived() {
  const std::optional<size_t> end = tasks_.front().files_end;
  if (!end.has_value()) return false;
  return *end == plan_->next || plan_->stream.HasArrived(plan_->pieces.FirstOf(*end));
}

void Prefetcher::Pop() {
  if (const std::optional<size_t> end = tasks_.front().files_end) plan_->next = *end;
  tasks_.pop_front();
  if (tasks_.empty() || !tasks_.front().files_end.has_value()) plan_.reset();
}

// Gets the lists of the oldest tasks, unless the first one has its list.
absl::Status Prefetcher::FetchLists() {
  if (tasks_.front().list.has_value()) return absl::OkStatus();
  std::vector<pb::Content> lists;
  for (uint64_t bytes = 0; lists.size() < tasks_.size() && bytes < kListBytesAhead;)
    bytes += lists.emplace_back(tasks_[lists.size()].attachment.files()).size();
  ASSIGN_OR_RETURN(const Downloader::Texts texts, store_.AllBytes(lists));
  for (size_t i = 0; i < texts.size(); ++i) tasks_[i].list = ListOfBytes(texts[i]);
  return absl::OkStatus();
}

// A file whose index is lost has no pieces in the plan. A file beyond the limit is not in it.
absl::Status Prefetcher::MakePlan() {
  if (plan_ != nullptr) return absl::OkStatus();
  RETURN_IF_ERROR(FetchLists());
  auto plan = std::make_unique<Plan>(store_);
  std::vector<pb::Content> contents;
  uint64_t bytes = 0;
  const auto add = [&](const std::string& path, const pb::Content& content) {
    if (IsInline(content) || content.size() > kPlannedBytesMax) return;
    plan->files.emplace_back().set_path(path);
    *plan->files.back().mutable_content() = contents.emplace_back(content);
    bytes += content.size();
  };
  std::vector<size_t> ends;
  const pb::FileList none;
  for (const Task& task : tasks_) {
    if (!task.list.has_value() || bytes >= kPlannedBytesMax) break;
    add("", task.attachment.value());
    for (const pb::FileEntry& file : (task.list->ok() ? **task.list : none).files()) {
      if (!IsInline(file.content()) && wants_(file)) add(file.path(), file.content());
    }
    ends.push_back(contents.size());
  }
  ASSIGN_OR_RETURN(const Downloader::Texts indexes, store_.Indexes(contents));
  for (size_t i = 0; i < indexes.size(); ++i)
    plan->pieces.Add(plan->files[i], indexes[i].value_or(""));
  for (size_t i = 0; i < ends.size(); ++i) tasks_[i].files_end = ends[i];
  plan_ = std::move(plan);
  return absl::OkStatus();
}

}  // namespace fanmill
