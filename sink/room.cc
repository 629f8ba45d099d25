#include "sink/room.h"

#include <ranges>

#include "absl/strings/str_cat.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"

namespace fanmill {
namespace {

constexpr size_t kFolderShownMax = 80;  // leaves space for the rest where `status` shows it
constexpr size_t kBatchesNamedMax = 3;
// Results below this size are not worth a mention: without them, the disk is as full as before.
constexpr uint64_t kMentionedBytesMin = 1 << 20;
// A sink has less space than this only while other files fill its disk.
constexpr uint64_t kUsualSpaceBytesMin = 8 << 20;
// A worker starts no task while its uploads wait, so the inputs of their batch may never go.
constexpr uint64_t kInputsStayAfterUs = 30'000'000;
// Another process has so long to start reading the results for which an upload waits.
constexpr uint64_t kUnreadStayAfterUs = 10'000'000;
constexpr uint64_t kInputMarginParts = 64;
constexpr Duration kCountInputsPause = Millis(500);
constexpr uint64_t kIndexBytesPerPauseUs = 4;

// Returns the largest batches that have results, the largest first.
std::vector<const Batch*> Largest(const Batches& batches) {
  std::vector<const Batch*> largest;
  for (const auto& [number, batch] : batches.all()) {
    if (!batch.forgotten() && batch.AllBytes() >= kMentionedBytesMin) largest.push_back(&batch);
  }
  std::ranges::stable_sort(largest, std::ranges::greater(), &Batch::AllBytes);
  largest.resize(std::min(largest.size(), kBatchesNamedMax));
  return largest;
}

uint64_t EndedBytes(const Batches& batches) {
  uint64_t bytes = 0;
  for (const auto& [number, batch] : batches.all()) {
    if (!batch.forgotten() && batch.fold.closed()) bytes += batch.AllBytes();
  }
  return bytes;
}

// Returns "Batch 2 uses 228 MiB, batch 1 30 MiB. To free space: fanmill results 2, or fanmill prune
// 1". `has_limit`: of --disk, with which deleting other files does not help.
std::string SpaceText(const Batches& batches, bool has_limit) {
  const std::vector<const Batch*> largest = Largest(batches);
  std::string uses;
  std::string ended;
  for (const Batch* batch : largest) {
    const uint32_t number = batch->fold.batch();
    absl::StrAppend(&uses, uses.empty() ? "Batch " : ", batch ", number,
                    uses.empty() ? " uses " : " ", SizeText(batch->AllBytes()));
    if (batch->fold.closed() && batch->HasWantedSnapshots()) {
      uses += " (with the work of unfinished tasks, which fanmill fetch writes)";
    } else if (batch->fold.closed()) {
      absl::StrAppend(&ended, " ", number);
    }
  }
  if (!uses.empty()) uses += ". ";
  uses += has_limit ? "To free space: " : "To free space: delete other files, or ";
  const auto unread = std::ranges::find_if(
      largest, [](const Batch* batch) { return !batch->IsRead() && !batch->HasWantedSnapshots(); });
  if (unread != largest.end()) {
    const bool has_files = (*unread)->has_files && !(*unread)->are_files_delivered;
    absl::StrAppend(&uses, "fanmill results ", has_files ? "--return-to DIR " : "",
                    (*unread)->fold.batch(), ", or ");
  }
  if (!ended.empty()) return uses + "fanmill prune" + ended;
  if (EndedBytes(batches) >= kMentionedBytesMin) return uses + "fanmill prune --keep N";
  if (largest.empty()) return "Other files use the space: delete some of them";
  return absl::StrCat(uses, "fanmill cancel ", largest.front()->fold.batch(), " and prune it");
}

}  // namespace

// A report contains neither the pieces that wait for the disk, nor perhaps the last deletions.
// Without the correction, each such report would delete another batch.
void SinkRoom::OnReport(const JournalRoom& room) {
  if (commit_.durable() >= dropped_row_) dropped_bytes_ = 0;
  if (commit_.durable() > dropped_row_) space_min_ = 0;
  const auto less_pieces = [this](uint64_t bytes) {
    return bytes - std::min(bytes, commit_.store_bytes());
  };
  const uint64_t reported = std::min(room.bytes, UINT64_MAX / 4);
  journal_room_ =
      std::clamp(journal_room_, less_pieces(reported), less_pieces(reported + dropped_bytes_));
  journal_beyond_ = room.beyond;
  has_report_ = true;
  uint64_t used = 0;
  result_bytes_ = read_bytes_ = 0;
  for (const auto& [number, batch] : batches_.all()) {
    if (batch.forgotten()) continue;
    used += batch.AllBytes();
    result_bytes_ += batch.RowBytes();
    if (batch.IsRead()) read_bytes_ += batch.AllBytes();
  }
  // The results of `fanmill run` may exceed its space, and so may those from before a lower limit.
  const uint64_t stored = held_.bytes() + (options_.full_text.empty() ? result_bytes_ : 0);
  // Rows that were written together may overdraw a full disk. They do not show more space.
  if (reported > 0 || space_max_ == 0)
    space_max_ = std::max(space_max_, less_pieces(reported + stored));
  if (HasLimit()) space_max_ = std::min(space_max_, options_.disk_bytes);
  CountShare();
  WarnIfNearlyFull(used);
}

void SinkRoom::OnRowsDeleted(uint64_t bytes) {
  space_min_ = std::min(SpaceBytes(), space_max_);  // A restart deletes before the first report.
  result_bytes_ -= std::min(result_bytes_, bytes);
  OnFreed(bytes);
}

void SinkRoom::OnPiecesChanged(uint64_t bytes_before) {
  if (held_.bytes() < bytes_before) return OnFreed(bytes_before - held_.bytes());
  journal_room_ -= std::min(journal_room_, held_.bytes() - bytes_before);
}

// The last count may be too high now, and would refuse an upload for good. Without it, the upload
// waits for the next count. A count after each drop would take quadratic time.
void SinkRoom::OnInputsDropped(uint32_t batch) { inputs_.erase(batch); }

// The journal deletes the rows before it commits the next one.
void SinkRoom::OnFreed(uint64_t bytes) {
  journal_room_ += bytes;
  dropped_bytes_ += bytes;
  dropped_row_ = commit_.written() + 1;
}

uint64_t SinkRoom::FreeBytes() const {
  const uint64_t held = std::min(commit_.held_bytes(), options_.memory_bytes);
  return std::min(options_.memory_bytes - held, journal_room_ + journal_beyond_);
}

// Results that are already on their way still find this space when nothing more is handed out: many
// tasks may wait for one of them.
uint64_t SinkRoom::ReserveBytes() const {
  return std::min(space_max_ / kReserveRoomPart, kReserveRoomBytesMax);
}

uint64_t SinkRoom::FloorBytes(bool leaves_share) const {  // R231
  if (share_.bytes() == 0) return ReserveBytes();
  return std::min(ReserveBytes(), share_.SmallBytes()) + (leaves_share ? share_.bytes() : 0);
}

bool SinkRoom::Yields(const Batch& batch) const {
  return share_.Excludes(batch) && !batch.fold.closed() && Lack(WantedForTasks(batch)) > 0;
}

uint64_t SinkRoom::WantedForTasks(const Batch& batch) const {
  if (!share_.Excludes(batch)) return WantedForTasks();
  return std::max({lacked_, FloorBytes(true), share_.bytes() + batch.refused_bytes});
}

// Space that is too small for a row that came counts as none: more such rows would only be dropped.
uint64_t SinkRoom::ReportedBytes() const {
  const uint64_t free = FreeBytes();
  return free < lacked_ || journal_room_ < FloorBytes(false) ? 0 : std::min(free, journal_room_);
}

std::optional<uint64_t> SinkRoom::UsableBytes() const {
  if (!has_report_) return std::nullopt;
  return journal_room_ - std::min(journal_room_, FloorBytes(false));
}

uint64_t SinkRoom::SpaceBytes() const {
  return std::max(space_min_, journal_room_ + result_bytes_ + held_.bytes());
}

// If a smaller row found no space, the ventilator's requests try again, and not each row.
uint64_t SinkRoom::WantedForRow(uint64_t bytes) const {
  const bool is_new_lack = journal_room_ < bytes && (lacked_ == 0 || bytes < lacked_);
  return is_new_lack ? std::max(bytes, FloorBytes(false)) : 0;
}

// Files leave more than the reserve, so that batches with few or none keep running.
uint64_t SinkRoom::WantedForUpload(uint32_t batch, const pb::Unsent& unsent) const {
  const Batch* const owner = batches_.Find(batch);
  const uint64_t files = unsent.bytes() + (owner == nullptr ? 0 : owner->file_bytes);
  const bool leaves_share =
      (owner != nullptr && share_.Excludes(*owner, unsent.bytes())) ||
      (unsent.kind() != pb::Hold::RETURNED && share_.ExcludesInputs(batch, unsent.bytes()));
  return unsent.bytes() + FloorBytes(leaves_share) + std::min(files, ReserveBytes() / 2);
}

uint64_t SinkRoom::WantedForPart(uint64_t bytes) const {
  const uint64_t waiting = commit_.held_bytes() - commit_.store_bytes();
  return waiting < kOutputPartBytesMax || journal_beyond_ > 0 ? 0 : waiting + bytes;
}

bool SinkRoom::TakesRow(uint64_t bytes) {  // R65
  const uint64_t room = FreeBytes();
  if (room > options_.memory_bytes / 2) told_of_full_ = false;  // told once each time it fills
  if (room >= bytes) {
    if (room >= lacked_) lacked_ = 0;
    return true;
  }
  lacked_ = bytes;
  if (!std::exchange(told_of_full_, true)) {
    notices_.push_back((LacksMemoryAlone() ? kSinkWritesText : WhyFull()) +
                       ". Until then, workers keep their new results");
  }
  return false;
}

// Files that have just fitted would otherwise leave no room for their list. R188
uint64_t SinkRoom::InputBytesMax(const pb::Unsent& unsent) const {
  const uint64_t margin = InputBytesMax() / kInputMarginParts;
  const bool is_small = unsent.kind() == pb::Hold::OF_TASK && unsent.bytes() <= margin;
  return InputBytesMax() + (is_small ? margin : 0);
}

// Finished work waits for the space that other files have taken from the sink.
uint64_t SinkRoom::ReturnedBytesMax() const {
  const uint64_t now = journal_room_ == 0 ? std::min(SpaceBytes(), space_max_) : SpaceBytes();
  const uint64_t space = now < space_max_ - space_max_ / 8 ? space_max_ : now;
  const uint64_t kept = FloorBytes(true) + ReserveBytes();
  return space < kUsualSpaceBytesMin ? UINT64_MAX : space - std::min(space, kept);
}

bool SinkRoom::RefusesForGood(Instant now, uint32_t batch, const pb::Unsent& unsent,
                              pb::StoreReply& reply) {  // R188
  const bool is_input = unsent.kind() != pb::Hold::RETURNED;
  const uint64_t most = is_input ? InputBytesMax(unsent) : ReturnedBytesMax();
  if (!unsent.is_exact() || unsent.bytes() + held_.input_bytes() <= most) return false;
  CountInputs(now);
  const HeldPieces::Inputs& inputs = inputs_[batch];
  uint64_t beside = inputs.common;
  uint64_t needed = unsent.bytes();
  if (unsent.kind() != pb::Hold::COMMON) {
    (is_input ? needed : beside) += held_.InputBytesOf(batch, unsent.task());
  }
  if (!is_input && unsent.waited_us() >= kInputsStayAfterUs) beside = std::max(beside, inputs.all);
  const Batch* const owner = batches_.Find(batch);
  const bool is_held = unsent.is_held() && (owner == nullptr || !owner->begun);
  const std::string limit = absl::StrCat(
      ", but the sink has only ", SizeText(most),
      is_input ? " for inputs (half of its space)" : " for files", " in ", FolderText(), ". ");
  const char* const cure = HasLimit() ? "raise fanmill-sink --disk" : "use a larger disk";
  if (needed + beside > most) {
    reply.set_shortage(pb::StoreReply::TOO_LARGE);
    reply.set_no_room(absl::StrCat(
        "the files need ", SizeText(needed),
        beside == 0 ? "" : " beside " + SizeText(beside) + " of the batch's other inputs", limit,
        is_input ? "Send" : "Return", " less, or ", cure));
  } else if (is_held && unsent.bytes() + inputs.all > most) {
    reply.set_shortage(pb::StoreReply::HELD);
    reply.set_no_room(absl::StrCat("the files of this held batch need at least ",
                                   SizeText(unsent.bytes() + inputs.all), limit,
                                   "Drop --hold, so that ended tasks free their space, or ", cure));
  }
  return reply.shortage() != pb::StoreReply::FOR_NOW;
}

void SinkRoom::RefuseBehindUnread(Instant now, uint32_t batch, const pb::Unsent& unsent,
                                  pb::StoreReply& reply) {  // R188
  if (!unsent.is_exact() || unsent.waited_us() < kUnreadStayAfterUs || unsent.unread().empty())
    return;
  CountInputs(now);
  // Running tasks free their inputs, unless their own results find no room.
  uint64_t wanted = WantedForUpload(batch, unsent) + inputs_[batch].common;
  if (unsent.kind() == pb::Hold::OF_TASK) wanted += held_.InputBytesOf(batch, unsent.task());
  uint64_t lack =
      std::max(Lack(wanted - std::min(wanted, held_.input_bytes())), Lack(WantedForTasks()));
  if (const Batch* known = batches_.Find(batch))
    lack = std::max(lack, Lack(WantedForTasks(*known)));
  const absl::btree_set<uint32_t> own(unsent.unread().begin(), unsent.unread().end());
  uint64_t being_read = 0;
  uint64_t unread = 0;
  std::pair<uint64_t, uint32_t> largest;
  for (const auto& [number, each] : batches_.all()) {
    if (each.forgotten() || each.IsRead()) continue;
    if (each.HasReader(now)) {
      being_read += each.IsBeingUsed(now) || each.fold.closed() ? each.AllBytes() : 0;
    } else if (own.contains(number)) {
      if (now < each.upload_waits_until) lack = std::max(lack, Lack(each.upload_wants));
      unread += each.AllBytes();
      largest = std::max(largest, {each.AllBytes(), number});
    }
  }
  if (lack <= being_read || unread < lack) return;
  reply.set_shortage(pb::StoreReply::UNREAD);
  reply.set_no_room(absl::StrCat(
      "cannot send more inputs: the unread results of batch ", largest.second,
      unread > largest.first ? " and of others" : "", " use ", SizeText(unread), " of the sink's ",
      SizeText(SpaceBytes()), ". Read results before you send more, or give the sink more space"));
}

bool SinkRoom::HasMuchUnused(const Batch& batch) const {
  const uint64_t unused = batch.bytes - batch.end_rows.BytesBefore(batch.used_below);
  const uint64_t space = journal_room_ + read_bytes_ + batch.AllBytes();
  return std::min(unused, batch.RowBytes()) > space / 2;
}

void SinkRoom::CountInputs(Instant now) {
  if (now < count_inputs_at_) return;
  inputs_ = held_.NeededInputs();
  count_inputs_at_ = now + kCountInputsPause +
                     Micros(static_cast<int64_t>(held_.index_bytes() / kIndexBytesPerPauseUs));
}

std::vector<uint32_t> SinkRoom::ToDelete(uint64_t wanted,
                                         std::vector<const Batch*> order) const {  // R68
  std::ranges::stable_sort(order, std::ranges::greater(), &Batch::AllBytes);
  uint64_t room = journal_room_;
  size_t count = 0;
  for (; count < order.size() && room < wanted; ++count) room += order[count]->AllBytes();
  order.resize(room < wanted ? 0 : count);
  std::vector<uint32_t> chosen;
  for (const Batch* batch : order | std::views::reverse) {
    if (room - batch->AllBytes() < wanted) {
      chosen.push_back(batch->fold.batch());
    } else {
      room -= batch->AllBytes();  // A small batch stays if a large one has to go anyway.
    }
  }
  return chosen;
}

// `fanmill run`, which has its own text, stops at a full disk and can be resumed.
std::string SinkRoom::WhyNoOutputOf(uint64_t bytes) const {
  if (bytes <= ReturnedBytesMax() || !options_.full_text.empty()) return "";
  return absl::StrCat("the output needs ", SizeText(bytes), ", but the sink has only ",
                      SizeText(ReturnedBytesMax()), " in ", FolderText(),
                      ". Write it to a file, or give the sink more space");
}

std::string SinkRoom::WhyNoInputs(Instant now, uint32_t batch) {
  CountInputs(now);
  std::pair<uint64_t, uint32_t> largest;
  for (const auto& [number, inputs] : inputs_) {
    if (number != batch) largest = std::max(largest, {inputs.all, number});
  }
  const auto [bytes, other] = largest;
  return absl::StrCat("the files of unfinished tasks may use half of the sink's space in ",
                      FolderText(), ", which is ", SizeText(InputBytesMax()),
                      ". More are sent when tasks have ended",
                      bytes == 0 ? ""
                                 : absl::StrCat(". Batch ", other, " uses ", SizeText(bytes),
                                                "; if it cannot end: fanmill cancel ", other));
}

// `fanmill status` shows it.
std::string SinkRoom::WhyFull() const {
  if (!options_.full_text.empty()) return options_.full_text;
  return "no space left for results in " + FolderText() + " (available: " + AvailableText() +
         (share_.bytes() > 0 && ReportedBytes() > 0 ? ", kept for other owners" : "") + "). " +
         SpaceText(batches_, HasLimit()) + ". Nothing is lost: tasks continue when there is space";
}

std::string SinkRoom::WhyNoBatch() const {
  return absl::StrCat("the sink already has ", batches_.all().size(),
                      " batches, the maximum, and keeps those that are unread. Further batches "
                      "wait until you delete old results: fanmill prune --keep N");
}

std::string SinkRoom::FolderText() const { return Printable(options_.folder, kFolderShownMax); }

std::string SinkRoom::AvailableText() const {
  return SizeText(journal_room_) +
         (HasLimit() ? " of --disk " + SizeText(options_.disk_bytes) : std::string());
}

// At 80 %, once each time that results come to use so much of the space that they can have.
void SinkRoom::WarnIfNearlyFull(uint64_t used) {
  if (!options_.full_text.empty()) return;
  if (used < journal_room_) warned_of_nearly_full_ = false;
  if (used < kMentionedBytesMin || used / 4 < journal_room_) return;
  if (std::exchange(warned_of_nearly_full_, true)) return;
  notices_.push_back(
      "results use " + SizeText(used) + " in " + FolderText() +
      " (still available: " + AvailableText() +
      "). When the space is used up, the sink deletes the results that their owners have read, and "
      "then tasks wait. To free space: fanmill prune --keep N, or start fanmill-sink with --keep "
      "N");
}

}  // namespace fanmill
