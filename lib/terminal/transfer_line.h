// TransferLine: shows the progress of a transfer on a terminal, unless the transfer ends soon.
#ifndef FANMILL_LIB_TERMINAL_TRANSFER_LINE_H_
#define FANMILL_LIB_TERMINAL_TRANSFER_LINE_H_

#include <cstdint>

#include "lib/core/instant.h"
#include "lib/transfer/watch.h"

namespace fanmill::cli {

class TransferLine {
 public:
  enum class Work { kReading, kSending, kReceiving, kPacking, kSendingSoftware };

  // `total` counts plain bytes.
  TransferLine(Work work, uint64_t total);
  TransferLine(const TransferLine&) = delete;
  ~TransferLine();

  void Add(const TransferNews& news);

 private:
  const Work work_;
  const uint64_t total_;
  const Instant began_;
  Instant next_;
  uint64_t done_ = 0;
  uint64_t moved_ = 0;
};

}  // namespace fanmill::cli

#endif  // FANMILL_LIB_TERMINAL_TRANSFER_LINE_H_
