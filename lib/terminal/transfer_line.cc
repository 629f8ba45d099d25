#include "lib/terminal/transfer_line.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "lib/core/duration_text.h"
#include "lib/core/size_text.h"
#include "lib/os/clock.h"
#include "lib/terminal/progress.h"

namespace fanmill::cli {
namespace {

constexpr Duration kShowTransferEvery = Millis(250);

int PlaceOf(TransferLine::Work work) { return work == TransferLine::Work::kReceiving ? 1 : 0; }

}  // namespace

TransferLine::TransferLine(Work work, uint64_t total)
    : work_(work), total_(total), began_(Now()), next_(began_ + kShowTransferEvery) {}

TransferLine::~TransferLine() { ShowTransfer(PlaceOf(work_), ""); }

void TransferLine::Add(const TransferNews& news) {
  done_ += news.moved + news.skipped + news.hashed;
  moved_ += news.moved + news.hashed;
  const Instant now = Now();
  if (now < next_) return;
  next_ = now + kShowTransferEvery;
  const char* const verbs[] = {"reading files", "sending files", "receiving files",
                               "packing the software", "sending the software"};
  const auto rate = static_cast<uint64_t>(static_cast<double>(moved_) / InSeconds(now - began_));
  ShowTransfer(PlaceOf(work_),
               absl::StrCat(verbs[static_cast<int>(work_)], ": ", SizeText(std::min(done_, total_)),
                            " of ", SizeText(total_), ", ", SizeText(rate), "/s"));
}

}  // namespace fanmill::cli
