#include "sink/batches.h"

#include "lib/core/printable.h"

namespace fanmill {

pb::FoldHead Batch::Head(Instant now) const {
  pb::FoldHead head = fold.Head(now);
  head.set_begun(begun);
  head.set_bytes(bytes);
  head.set_forgotten_row(forgotten_row);
  head.set_read(read);
  head.set_delivered(are_files_delivered);
  head.set_released_bytes(released_bytes);
  head.set_released_row(released_row);
  head.set_owner(owner);
  head.set_pruned_by(pruned_by);
  end_rows.Save(head);
  return head;
}

void Batch::TakeOwner(const std::string& name) {
  if (owner.empty()) owner = Printable(name, kOwnerBytesMax);
}

void Batch::OnClosed(bool is_abandoned) {
  read = read || !may_have_output || is_abandoned;
  are_files_delivered = are_files_delivered || is_abandoned;
}

bool Batch::HasReader(Instant now) const {
  return std::max(used_at, files_read_at) > now - kReaderAsksWithin;
}

bool Batch::IsBeingUsed(Instant now) const {
  const uint64_t done_below = awaits_below != 0 ? received_below : used_below;
  return used_at.has_value() && done_below <= fold.last_terminal_row() && !fold.closed() &&
         HasReader(now);
}

void Batches::TakeShared(uint64_t ventilator_epoch, const pb::FactsRequest& request) {
  const std::pair as_of(ventilator_epoch, request.sequence());
  if (!request.has_shared() || as_of < shared_as_of_) return;
  shared_as_of_ = as_of;
  shared_.Clear();
  if (!RangeSet::Unpack(request.shared(), UINT64_MAX, &shared_)) shared_.Clear();
}

std::string ReadErrorText(pb::ReadError kind, uint32_t batch, const std::string& pruned_by) {
  const std::string number = std::to_string(batch);
  switch (kind) {
    case pb::DELETED:
      return "the results of batch " + number + " were deleted " +
             (pruned_by.empty() ? "(disk space, --keep, or fanmill prune)"
                                : "by " + pruned_by + " (fanmill prune)") +
             "; for its report: fanmill report " + number;
    case pb::RELEASED:
      return "the results of batch " + number +
             " were deleted after their first reader had received them";
    case pb::CURSOR_LOST:
      return "the sink has lost results of batch " + number +
             " that were already read, and their tasks ran again; read the results from the start";
    default:
      return NoSuchBatch(batch);
  }
}

}  // namespace fanmill
