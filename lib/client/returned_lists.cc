#include "lib/client/returned_lists.h"

#include <optional>
#include <utility>
#include <vector>

#include "lib/client/store.h"
#include "lib/core/status_macros.h"
#include "lib/transfer/prefetcher.h"

namespace fanmill::client {

absl::Status ReadReturnedLists(Cluster& cluster, uint32_t batch, ResultReader& reader,
                               TakeList take) {
  Store store(cluster, batch);
  RETURN_IF_ERROR(store.Connect());
  Prefetcher ahead(store.downloader(), Prefetcher::NoFiles);
  std::vector<ResultHead> waiting;
  while (true) {
    ASSIGN_OR_RETURN(const std::optional<Result> next, reader.Next(Duration{0}));
    if (!next.has_value()) return absl::OkStatus();
    pb::Attachment attachment = ParseAttachment(next->attachment).value_or(pb::Attachment());
    attachment.clear_value();
    ahead.Add(std::move(attachment));
    waiting.push_back(*next);
    if (reader.buffered() && waiting.size() < kResultsAheadMax) continue;
    for (const ResultHead& result : std::exchange(waiting, {})) {
      const absl::StatusOr<pb::FileList> list = ahead.List();
      if (!list.ok() && !absl::IsDataLoss(list.status())) return list.status();
      ahead.Pop();
      take(result, list);
    }
  }
}

}  // namespace fanmill::client
