#include "ventilator/batch/copies.h"

namespace fanmill::ventilator {

void Copies::Suspect(uint64_t begin, uint64_t end) {
  suspects_.Add(begin, end);
  stage_ = Stage::kPossible;
}

void Copies::Note(uint64_t task, uint64_t chunk, Instant at) {
  if (!suspects_.Contains(task)) return;
  if (stage_ == Stage::kNone) stage_ = Stage::kPossible;  // its worker has returned after the check
  Copy& latest = latest_[task].noted;
  if (chunk > latest.chunk) latest = {chunk, at};
  if (latest_.size() > kLatestMax) latest_.erase(latest_.begin());
}

void Copies::OnSent(uint64_t task, uint64_t chunk, Instant at) {
  Note(task, chunk, at);
  if (const auto latest = latest_.find(task); latest != latest_.end())
    latest->second.unanswered = chunk;
}

void Copies::OnResult(uint64_t task, uint64_t chunk) {
  OnBegun(task, chunk);
  TakeUnanswered(task, chunk);
}

bool Copies::TakeUnanswered(uint64_t task, uint64_t chunk) {
  const auto latest = latest_.find(task);
  if (latest == latest_.end() || latest->second.unanswered != chunk) return false;
  latest->second.unanswered = 0;
  return true;
}

void Copies::OnBegun(uint64_t task, uint64_t chunk) {
  const auto latest = latest_.find(task);
  if (latest == latest_.end() || latest->second.noted.chunk != chunk) return;
  latest->second.begun = latest->second.noted;
}

// A worker that was cut off may start its copy after the later one was handed out. Stopping that
// copy could leave its files half written, so both run to their ends.
uint64_t Copies::ReplacedBy(uint64_t task, uint64_t chunk, Instant started) const {
  const auto latest = latest_.find(task);
  if (latest == latest_.end() || started > latest->second.begun.at) return 0;
  return chunk < latest->second.begun.chunk ? latest->second.begun.chunk : 0;
}

bool Copies::OnRequest(uint64_t sequence) {
  if (stage_ == Stage::kNone) {
    first_request_ = 0;
    is_kept_open_ = false;
  } else if (first_request_ == 0) {
    first_request_ = sequence;
  }
  return stage_ != Stage::kNone;
}

void Copies::OnReply(uint64_t sequence) {
  if (first_request_ != 0 && sequence >= first_request_) is_kept_open_ = true;
}

std::string LateCopiesText(const RangeSet& numbers) {
  if (numbers.empty()) return "";
  const std::string more =
      " and " + std::to_string(numbers.size() - 1) + " more (see fanmill logs ventilator)";
  return "task " + std::to_string(numbers.ranges().begin()->first) +
         (numbers.size() > 1 ? more : "") +
         " ran twice after a lost contact. The first result counts even if the second run fails, "
         "so check its files in shared folders";
}

}  // namespace fanmill::ventilator
