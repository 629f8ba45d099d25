#include "batch/submit/submission.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/options/own_command.h"
#include "batch/options/remote.h"
#include "batch/submit/notices.h"
#include "batch/submit/ready_offers.h"
#include "lib/client/await.h"
#include "lib/client/batch_end.h"
#include "lib/client/connection.h"
#include "lib/client/own_variables.h"
#include "lib/client/store.h"
#include "lib/core/handlers.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/os/clock.h"
#include "lib/os/variables_file.h"

namespace fanmill::cli {

absl::Status Submission::Connect(const ClusterOptions& options,
                                 void (&outlast_outages)(client::Cluster&),
                                 const std::function<bool()>& is_over) {
  const auto stops = [this, is_over] {
    return (SignalSeen() != 0 || (is_over && is_over())) && Now() >= stops_from_;
  };
  ASSIGN_OR_RETURN(cluster_, cli::Connect(options, OnSignal::kGoOn, stops));
  outlast_outages(*cluster_);
  return absl::OkStatus();
}

absl::Status Submission::Send(NewBatch batch, AddTasks add) {
  RETURN_IF_ERROR(Open(std::move(batch)));
  absl::Status filled = Fill(add);
  if (filled.ok() || absl::IsFailedPrecondition(filled)) return absl::OkStatus();
  Cancel().IgnoreError();
  return filled;
}

absl::Status Submission::Open(NewBatch batch) {
  batch_ = std::move(batch);
  client::Connection& connection = cluster_->connection();
  if (spec().has_files() || spec().software().has_files())
    RETURN_IF_ERROR(client::OpenStore(*cluster_));
  // Without the reply to this request, the batch would stay open and could not be cancelled.
  stops_from_ = Now() + connection.Stretch(client::Options().patience);
  if (!batch_.variables.has_value())
    batch_.variables = client::VariablesToSend(*cluster_, spec(), batch_.payload);
  std::erase_if(*batch_.variables, [](const std::string& entry) {
    return IsRemoteSecret(entry) && IsInRemoteEnv(entry);
  });
  auto opened =
      client::BatchWriter::Open(*cluster_, spec(), AsTyped, batch_.relatives, batch_.variables);
  stops_from_ = {};
  if (!opened.ok() && SignalSeen() != 0) return absl::CancelledError("interrupted");
  ASSIGN_OR_RETURN(writer_, std::move(opened));
  writer_->OnFull(std::bind_front(&Submission::PrintWhyFull, this));
  client::WorkerFacts workers(*cluster_);
  for (const Problem& notice :
       NoticesFor(WithOwnCommand(spec(), batch_.payload), workers, batch_.name_of))
    Say(notice.text);
  return absl::OkStatus();
}

absl::Status Submission::Fill(AddTasks add) {
  const ThreadWaits before = ThreadWaits::Own();
  FileSender sender(*writer_, spec());
  RETURN_IF_ERROR(sender.SendSoftware(std::exchange(batch_.software, {})));
  if (spec().has_files())
    RETURN_IF_ERROR(batch_.common ? sender.SendCommon(*batch_.common) : sender.HoldCommonAgain());
  RETURN_IF_ERROR(add(*writer_, sender));
  RETURN_IF_ERROR(sender.Flush());
  RETURN_IF_ERROR(writer_->Seal());
  waits_.OnSealed(*cluster_, batch(), ThreadWaits::Own().Since(before));
  return absl::OkStatus();
}

absl::Status Submission::Cancel() {
  BeginCleanUp();
  if (!cancelled_.has_value()) cancelled_ = client::CancelNew(*cluster_, batch());
  return *cancelled_;
}

void Submission::BeginCleanUp() {
  stops_from_ = kNever;
  cluster_->connection().OnSilence(nullptr);
  cluster_->SetPatience(client::Options().patience);
}

// A tag, a resource or the name of a worker's tool may be misspelt. It is no error, because a
// suitable worker may still join.
void Submission::PrintObstacle() {
  if (spec().files().has_remote() && ReturnsFiles(spec())) {
    Say(absl::StrCat("returned files get their names, also in a remote folder, only with: ",
                     "fanmill results --return-to . ", batch()));
  }
  const bool is_selective =
      spec().has_needs() || spec().has_gang() || IsWorkersTool(spec().handler());
  if (!is_selective && !spec().has_order()) return;
  const absl::StatusOr<pb::CommandReply> reply = cluster_->Status(batch());
  if (!reply.ok() || reply->batches().empty()) return;
  const pb::BatchProgress& progress = reply->batches(0);
  if (!progress.cancel_reason().empty()) {
    Say(absl::StrCat("batch ", batch(), " ", client::CancelText(progress)));
  } else if (is_selective && client::LacksWorkers(client::WaitKindOf(progress))) {
    SayWaiting(batch(), progress.waiting());
  } else if (spec().has_needs()) {
    // The controller's text does not cover a batch that first waits for something else.
    SayWaiting(batch(), ReadyOffers(*reply).WhyNoneSuits(progress));
  }
}

// If the batch has not started, the user needs its number now to start it.
void Submission::PrintWhyFull(const std::string& why) {
  if (!why.empty()) return SayAbout(batch(), "cannot send more tasks yet: " + why);
  const absl::StatusOr<client::BatchStatus> status = cluster_->StatusOf(batch());
  if (!status.ok() || status->phase != pb::FORMING) return;
  Say(absl::StrCat("batch ", batch(),
                   " has not started yet, and the cluster has no space for more of ",
                   "its tasks until then: ", status->progress.waiting()));
}

}  // namespace fanmill::cli
