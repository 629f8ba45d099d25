#include "cli/batch/fresh_inputs.h"

#include <sys/stat.h>
#include <unistd.h>

#include <functional>
#include <set>

#include "absl/strings/str_cat.h"
#include "batch/options/software.h"
#include "batch/output/family_words.h"
#include "batch/output/follow.h"
#include "batch/submit/array_pairs.h"
#include "cli/batch/retry_order.h"
#include "lib/client/await.h"
#include "lib/files/paths.h"
#include "lib/transfer/part_file.h"

namespace fanmill::cli {
namespace {

absl::Status AwaitWriters(client::Cluster& cluster, const std::set<uint32_t>& batches) {
  Say(absl::StrCat("waiting for batch ", *batches.rbegin(),
                   " to end before submitting, because it may change the inputs; --allow-stale "
                   "submits at once"));
  client::WaitingReasons reasons;
  const auto print_reason = [&reasons](const pb::BatchProgress& now) {
    if (!now.passing() && reasons.IsNew(now)) SayWaiting(now.batch(), now.waiting());
  };
  for (const uint32_t batch : batches) {
    const client::WaitObserver observer{print_reason, std::bind_front(SayOutage, batch)};
    const auto ended = client::AwaitEnd(cluster, batch, observer, [] { return false; });
    if (!ended.ok()) return ended.status();
  }
  cluster.SetPatience(client::Options().patience);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<client::InputCheck> PrepareOrder(client::Cluster& cluster,
                                                const SharingOptions& sharing, InputUse use,
                                                pb::Spec& spec) {
  absl::Status ready = sharing.Resolve(cluster, spec);
  if (ready.ok()) ready = PairArrays(cluster, spec);
  if (ready.ok()) ready = FollowRetries(cluster, spec);
  if (!ready.ok()) return ready;
  NoteIfPartial(cluster, spec.order());
  const std::string input = use.sends_stdin ? PathOfStdin() : "";
  const bool packs = SoftwareOf(spec).starts_with('/') && !spec.software().has_files();
  const bool sends = use.sends || use.sends_stdin || packs;
  absl::StatusOr<client::InputCheck> check = client::InputCheck::Load(cluster, spec, sends);
  // The writer of a pipe reads its files now, so a wait would only hide the risk.
  const bool may_wait = use.waits && !spec.hold() && !(use.sends_stdin && input.empty());
  if (check.ok() && may_wait && !check->Unsure(spec).empty()) {
    ready = AwaitWriters(cluster, check->Unsure(spec));
    check = ready.ok() ? client::InputCheck::Load(cluster, spec, sends) : ready;
  }
  if (!check.ok() || input.empty()) return check;
  if (PathOfStdin() != input) {
    return absl::InvalidArgumentError(absl::StrCat(
        PathText(input), " was replaced after it was opened as stdin; run the command again"));
  }
  ready = check->CheckSent(spec, ".", input);
  return ready.ok() ? check : ready;
}

std::string PathOfStdin() {
  struct stat status = {};
  const bool is_file = fstat(STDIN_FILENO, &status) == 0 && S_ISREG(status.st_mode);
  return is_file && status.st_nlink > 0 ? client::RealPath("/proc/self/fd", "0") : "";
}

void RecordPipedFile(const std::string& path, pb::Spec& spec) {
  struct stat status = {};
  if (stat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) return;
  pb::Files& files = *spec.mutable_files();
  files.set_piped_file(client::RealPath(".", path));
  SetPartStamp(status, files);
}

}  // namespace fanmill::cli
