#include "sink/batches.h"

#include "lib/core/printable.h"

namespace fanmill {

pb::FoldHead Batch::Head(Instant now) const {
  pb::FoldHead head = fold.Head(now);
  head.set_begun(begun);
  head.set_bytes(bytes);
  head.set_forgotten_row(forgotten_row);
  head.set_read(read);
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

bool Batch::HasReader(Instant now) const {
  return std::max(used_at, files_read_at) > now - kReaderAsksWithin;
}

bool Batch::IsBeingUsed(Instant now) const {
  const uint64_t done_below = awaits_below != 0 ? received_below : used_below;
  return used_at.has_value() && done_below <= fold.last_terminal_row() && !fold.closed() &&
         HasReader(now);
}

}  // namespace fanmill
