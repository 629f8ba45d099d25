#include "lib/transfer/snapshots.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/status_macros.h"
#include "lib/transfer/upload.h"

namespace fanmill {
namespace {

absl::StatusOr<pb::StoreReply> AskStoreOnce(StoreLink& link, uint32_t batch,
                                            pb::StoreRequest request, const TransferWatch& watch) {
  StoreLink::Exchange exchange(link, batch, watch);
  exchange.Send(std::move(request));
  return exchange.Receive();
}

}  // namespace

absl::Status SaveSnapshot(StoreLink& link, uint32_t batch, pb::Snapshot snapshot,
                          const Parcel& parcel, const TransferWatch& watch) {
  pb::Snapshot name;
  name.set_kind(snapshot.kind());
  name.set_chunk(snapshot.chunk());
  name.set_sequence(snapshot.sequence());
  name.set_lineage(snapshot.lineage());
  name.set_is_stopped(snapshot.is_stopped());
  name.set_attempt(snapshot.attempt());
  const Shipment shipment{
      .kind = pb::Hold::RETURNED, .task = snapshot.task(), .parcel = &parcel, .snapshot = &name};
  uint64_t pieces = 0;
  for (const Parcel::Item& item : parcel.items()) pieces += item.names.size() / kPieceNameBytes;
  snapshot.set_pieces(pieces);
  pb::StoreRequest request;
  pb::Hold& last = *request.add_holds();
  last.set_kind(pb::Hold::RETURNED);
  last.set_task(snapshot.task());
  last.set_completes(true);
  *last.mutable_snapshot() = std::move(snapshot);
  while (true) {
    if (pieces > 0) RETURN_IF_ERROR(Upload(link, batch, {&shipment, 1}, watch).status());
    ASSIGN_OR_RETURN(const pb::StoreReply reply, AskStoreOnce(link, batch, request, watch));
    if (reply.has_ended())
      return absl::FailedPreconditionError(absl::StrCat("batch ", batch, " was deleted"));
    if (reply.is_outdated()) return absl::AlreadyExistsError("the sink has a newer snapshot");
    if (!reply.is_incomplete()) return absl::OkStatus();
  }
}

absl::StatusOr<std::vector<pb::Snapshot>> ListSnapshots(StoreLink& link, uint32_t batch,
                                                        const RangeSet* tasks, bool fetches,
                                                        const TransferWatch& watch) {
  RangeSet left = tasks != nullptr ? *tasks : RangeSet();
  if (tasks == nullptr) left.Add(0, kTasksPerBatchMax);
  std::vector<pb::Snapshot> all;
  while (!left.empty()) {
    pb::StoreRequest request;
    *request.mutable_snapshots()->mutable_tasks() = left.Pack();
    request.mutable_snapshots()->set_fetches(fetches);
    ASSIGN_OR_RETURN(const pb::StoreReply reply,
                     AskStoreOnce(link, batch, std::move(request), watch));
    if (!reply.error().empty()) return absl::PermissionDeniedError(reply.error());  // R296
    all.insert(all.end(), reply.snapshots().begin(), reply.snapshots().end());
    if (reply.next_task() == 0) break;
    left.Remove(0, reply.next_task());
  }
  return all;
}

absl::StatusOr<std::optional<pb::Snapshot>> FindCheckpoint(StoreLink& link, uint32_t batch,
                                                           const std::string& lineage,
                                                           const TransferWatch& watch) {
  pb::StoreRequest request;
  request.mutable_snapshots()->set_lineage(lineage);
  request.mutable_snapshots()->set_fetches(true);
  ASSIGN_OR_RETURN(const pb::StoreReply reply,
                   AskStoreOnce(link, batch, std::move(request), watch));
  if (reply.snapshots().empty()) return std::nullopt;
  return reply.snapshots(0);
}

}  // namespace fanmill
