// Sends the pieces that the store lacks, until it holds all of them durably. R178, R179, R188
#ifndef FANMILL_LIB_TRANSFER_UPLOAD_H_
#define FANMILL_LIB_TRANSFER_UPLOAD_H_

#include <cstdint>
#include <functional>
#include <span>

#include "absl/status/statusor.h"
#include "lib/transfer/parcel.h"
#include "lib/transfer/store_link.h"

namespace fanmill {

struct Shipment {
  pb::Hold::Kind kind;
  uint64_t task;
  const Parcel* parcel;
  bool is_held = false;                    // its batch has Spec.hold
  std::span<const uint32_t> unread = {};   // as in Unsent
  const pb::Snapshot* snapshot = nullptr;  // as in Hold. It then is the only shipment.
};

// Learns that the first `stored` shipments are durable. An error ends the upload.
using OnStored = std::function<absl::Status(size_t stored)>;

// Waits while the sink is silent or full. Returns the most bytes of inputs that the store takes.
// Errors: those of the watch and of ReadPiece; kFailedPrecondition, the batch has ended;
// kResourceExhausted, these files can never fit, or not beside `unread`; kOutOfRange, they cannot
// fit while the batch is held; kAlreadyExists, the store has a newer snapshot.
absl::StatusOr<uint64_t> Upload(StoreLink& link, uint32_t batch,
                                std::span<const Shipment> shipments, const TransferWatch& watch,
                                const OnStored& on_stored = {});

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_UPLOAD_H_
