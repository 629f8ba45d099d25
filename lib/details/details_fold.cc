#include "lib/details/details_fold.h"

#include <utility>

namespace fanmill {

std::unique_ptr<DetailsFold::Folds> DetailsFold::Unpack(const std::string& packed) {
  auto folds = std::make_unique<Folds>();
  if (pb::BatchDetails details; !packed.empty() && details.ParseFromString(packed)) {
    folds->attempts.Load(details);
    folds->failures.Load(details);
  }
  return folds;
}

DetailsFold::Folds& DetailsFold::Open() {
  if (open_ == nullptr) open_ = Unpack(std::exchange(packed_, {}));
  return *open_;
}

void DetailsFold::Close() {
  if (open_ == nullptr) return;
  packed_ = Save();
  open_.reset();
}

void DetailsFold::KeepOnlyFailures() {
  std::string failures = Read(pb::DetailsRequest::FAILURES, 0).SerializeAsString();
  packed_.swap(failures);  // an assignment may keep the larger buffer
  open_.reset();
}

bool DetailsFold::DropErrorLines() {
  pb::BatchDetails details = Read(pb::DetailsRequest::FAILURES, 0);
  bool had_lines = false;
  for (pb::FailureGroup& group : *details.mutable_failures()) {
    // The ventilator has written the reasons of these ends.
    if (group.status() == pb::CANCELLED || group.status() == pb::LOST) continue;
    had_lines |= !group.line().empty();
    group.clear_line();
  }
  details.SerializeAsString().swap(packed_);
  open_.reset();
  return had_lines;
}

pb::BatchDetails DetailsFold::Read(pb::DetailsRequest::Extent extent, uint64_t ok_tasks) const {
  const std::unique_ptr<Folds> unpacked = open_ == nullptr ? Unpack(packed_) : nullptr;
  const Folds& folds = open_ == nullptr ? *unpacked : *open_;
  pb::BatchDetails details;
  folds.failures.Pack(details);
  if (extent == pb::DetailsRequest::FAILURES) return details;
  folds.attempts.Pack(extent, details);
  uint64_t ok = 0;
  for (const pb::WorkerDetails& worker : details.workers()) ok += worker.ok();
  const bool only_failures = details.workers().empty() && !details.failures().empty();
  if (ok != ok_tasks || only_failures) details.set_every_attempt(false);
  SplitSpans(details);
  return details;
}

std::string DetailsFold::Save() const {
  if (open_ == nullptr) return packed_;
  pb::BatchDetails details;
  open_->failures.Pack(details);
  open_->attempts.Pack(pb::DetailsRequest::ALL, details);
  return details.SerializeAsString();
}

void DetailsFold::Load(std::string_view part) {
  if (part.empty()) return;
  Close();
  packed_.append(part);
}

}  // namespace fanmill
