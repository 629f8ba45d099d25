#include "cli/batch/overview.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/batch/tables.h"
#include "lib/core/count_text.h"
#include "lib/core/names.h"
#include "lib/core/printable.h"
#include "monitor/dashboard/queues.h"

namespace fanmill::cli {
namespace {

constexpr char kOverviewIndent[] = "        ";
constexpr size_t kOwnerBytesShown = 40;
constexpr size_t kResourcesBytesShown = 400;
constexpr size_t kWorkersNamedMax = 4;

// Returns the numbers of the unfinished batches that get a row.
std::set<uint32_t> ChooseUnfinished(const std::vector<client::BatchStatus>& batches) {
  std::vector<uint32_t> firsts;
  std::vector<uint32_t> busy;
  std::vector<uint32_t> others;
  std::set<std::pair<std::string, pb::WaitKind>> groups;
  for (const client::BatchStatus& status : batches) {
    if (status.ended()) continue;
    const pb::BatchProgress& batch = status.progress;
    const bool is_first = groups.emplace(batch.owner(), client::WaitKindOf(batch)).second;
    (is_first ? firsts : batch.outstanding() > 0 ? busy : others).push_back(batch.batch());
  }
  std::vector<uint32_t> chosen = std::move(firsts);
  chosen.insert(chosen.end(), busy.begin(), busy.end());
  if (chosen.size() + others.size() <= kUnfinishedRowsMax) {
    chosen.insert(chosen.end(), others.begin(), others.end());
  }
  chosen.resize(std::min(chosen.size(), kUnfinishedRowsMax));
  return {chosen.begin(), chosen.end()};
}

size_t CountEnded(const pb::CommandReply& status) {
  return static_cast<size_t>(std::ranges::count_if(status.states(), IsEnd, &pb::BatchState::phase));
}

// Returns a line for each of the first entries.
template <class Entries, class OwnerOf, class TextOf>
std::string OwnerLines(const Entries& entries, OwnerOf owner_of, TextOf text_of) {
  std::string lines;
  size_t count = 0;
  for (const auto& entry : entries) {
    if (++count > kOwnerLinesMax) continue;
    const std::string& owner = std::invoke(owner_of, entry);
    absl::StrAppend(&lines, kOverviewIndent,
                    owner.empty() ? "(no owner)" : Printable(owner, kOwnerBytesShown), ": ",
                    Printable(text_of(entry), kResourcesBytesShown), "\n");
  }
  if (count <= kOwnerLinesMax) return lines;
  return absl::StrCat(lines, kOverviewIndent, "and ",
                      CountText(count - kOwnerLinesMax, "more owner"), "\n");
}

}  // namespace

std::vector<client::BatchStatus> BatchesInOverview(const pb::CommandReply& status, bool is_brief) {
  std::vector<client::BatchStatus> batches = client::BatchesOf(status);
  const std::set<uint32_t> unfinished = ChooseUnfinished(batches);
  size_t ended = CountEnded(status);
  std::erase_if(batches, [&](const client::BatchStatus& batch) {
    return batch.ended() ? ended-- > kEndedRowsMax
                         : is_brief && !unfinished.contains(batch.progress.batch());
  });
  return batches;
}

std::string OtherBatchLines(const pb::CommandReply& status,
                            const std::vector<client::BatchStatus>& shown) {
  std::set<uint32_t> numbers;
  for (const client::BatchStatus& batch : shown) numbers.insert(batch.progress.batch());
  const std::vector<dashboard::Queue> queues = dashboard::QueuesOf(status, numbers);
  uint64_t unfinished = 0;
  for (const dashboard::Queue& queue : queues) unfinished += queue.batches;
  std::string lines;
  if (unfinished > 0) {
    lines = absl::StrCat("to see all unfinished batches (", unfinished,
                         " more): fanmill list --running\n",
                         OwnerLines(queues, &dashboard::Queue::owner, dashboard::QueueText));
  }
  if (const size_t ended = CountEnded(status) + status.ended_omitted(); ended > kEndedRowsMax) {
    absl::StrAppend(&lines, "to see all ended batches (", ended - kEndedRowsMax,
                    " more): fanmill list\n");
  }
  return lines;
}

std::string OfferLines(const pb::CommandReply& status) {
  std::vector<std::string> offers;  // in the order of the workers
  std::map<std::string, std::vector<std::string>> workers;
  for (const pb::Member& member : status.members()) {
    const std::string offer = dashboard::OfferText(member.offer());
    if (member.gone() || offer.empty()) continue;
    if (workers[offer].empty()) offers.push_back(offer);
    workers[offer].push_back(ShownNameOf(member));
  }
  std::string lines;
  for (const std::string& offer : offers) {
    std::vector<std::string>& names = workers[offer];
    const size_t count = names.size();
    names.resize(std::min(count, kWorkersNamedMax));
    absl::StrAppend(
        &lines, lines.empty() ? "Offers: " : kOverviewIndent, absl::StrJoin(names, ", "),
        count > names.size() ? absl::StrCat(" and ", count - names.size(), " more") : "",
        count > 1 ? ", each: " : ": ", Printable(offer, kResourcesBytesShown), "\n");
  }
  return lines;
}

std::string ShareLines(const pb::CommandReply& status, const dashboard::Owners& owners) {
  if (owners.empty()) return "";
  std::vector<std::string> parts;
  for (const dashboard::ResourceUse& resource : dashboard::ResourcesOf(status, owners)) {
    parts.push_back(dashboard::UseText(resource));
  }
  return absl::StrCat("In use: ", Printable(absl::StrJoin(parts, ", "), kResourcesBytesShown), "\n",
                      OwnerLines(owners, &pb::OwnerActivity::owner, dashboard::HeldText));
}

}  // namespace fanmill::cli
