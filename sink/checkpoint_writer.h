// CheckpointWriter: gathers what the sink knows of its batches into pieces of limited size. A batch
// with much to say goes on in the next piece.
#ifndef FANMILL_SINK_CHECKPOINT_WRITER_H_
#define FANMILL_SINK_CHECKPOINT_WRITER_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/records.pb.h"

namespace fanmill {

namespace pb = ::fanmill::v1;

class CheckpointWriter {
 public:
  // `first`: what the first piece says beside the batches.
  CheckpointWriter(pb::LedgerCheckpoint first, uint64_t piece_bytes)
      : piece_bytes_(piece_bytes), piece_(std::move(first)), bytes_(piece_.ByteSizeLong()) {}

  // Where to add an entry about the batch, of `bytes` or so.
  pb::FoldCheckpoint& Fold(uint32_t batch, uint64_t bytes);
  // Adds the serialised details of the batch, in as many parts as they need.
  void AddDetails(uint32_t batch, std::string_view details);
  std::vector<std::string> Take();

 private:
  void Cut();

  const uint64_t piece_bytes_;
  pb::LedgerCheckpoint piece_;
  uint64_t bytes_;
  std::vector<std::string> full_;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_CHECKPOINT_WRITER_H_
