#include "lib/client/store.h"

#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/client/connection.h"
#include "lib/core/duration_text.h"
#include "lib/core/status_macros.h"
#include "lib/os/clock.h"

namespace fanmill::client {
namespace {

constexpr Duration kFindSinkAfter = Seconds(1);
constexpr size_t kOpenReportsMax = 32;

std::shared_ptr<StoreLink> StoreLinkOf(Connection& connection) {
  std::shared_ptr<StoreLink>& link = connection.store_link();
  if (link != nullptr) return link;
  auto key = connection.key() == nullptr ? std::nullopt : std::optional(*connection.key());
  return link = std::make_shared<StoreLink>(std::move(key), connection.options().insecure_network);
}

absl::Status LeadToSink(Connection& connection, bool again) {
  ASSIGN_OR_RETURN(const std::string endpoint, connection.FindSink(again));
  StoreLinkOf(connection)->LeadTo(connection.self(), endpoint, 0);
  return absl::OkStatus();
}

}  // namespace

absl::Status OpenStore(Cluster& cluster) {
  RETURN_IF_ERROR(LeadToSink(cluster.connection(), false));
  cluster.connection().store_link()->Open();
  return absl::OkStatus();
}

void PrepareStore(Cluster& cluster) {
  Connection& connection = cluster.connection();
  const std::string sink =
      connection.known().PortOf(connection.options().controller, Channel::kFacts);
  if (sink.empty() || connection.options().inside != nullptr) return;
  StoreLinkOf(connection)->LeadTo(connection.self(), sink, 0);
  connection.store_link()->Open();
}

Store::Store(Cluster& cluster, uint32_t batch, TransferWatch on_news,
             std::function<void(bool)> on_outage)
    : cluster_(cluster),
      batch_(batch),
      on_news_(std::move(on_news)),
      on_outage_(std::move(on_outage)),
      link_(StoreLinkOf(cluster.connection())) {}

absl::Status Store::Connect(bool again) {
  link_->LearnStamp(batch_, cluster_.connection().known().StampOf(batch_));
  return LeadToSink(cluster_.connection(), again);
}

absl::Status Store::NoteDelivered(uint64_t task, uint64_t bytes, const pb::Content& list) {
  if (bytes <= kInlineContentBytesMax) return absl::OkStatus();  // The store has no piece of them.
  noted_bytes_ += bytes;
  return AddDelivered(task, list, noted_);
}

absl::Status Store::ReportNoted() {
  noted_bytes_ = 0;
  absl::Status reported = Report(batch_, noted_, cluster_.connection().options().is_temporary);
  if (reported.ok()) noted_.clear();
  return reported;
}

absl::Status Store::ReportDelivered() {
  pb::StoreRequest request;
  request.set_is_delivered(true);
  RETURN_IF_ERROR(SendReport(batch_, std::move(request)));
  return AwaitReports();
}

Store::Returned Store::ReturnedBy(uint64_t task, const pb::Content& list) const {
  return {batch_, cluster_.connection().known().StampOf(batch_), task, list};
}

absl::Status Store::DropReturned(std::span<const Returned> tasks) {
  absl::Status status;
  std::map<uint32_t, std::vector<pb::Hold>> batches;
  for (const Returned& each : tasks) {
    if (each.batch != batch_) link_->LearnStamp(each.batch, each.stamp);
    status.Update(AddDelivered(each.task, each.list, batches[each.batch]));
  }
  for (const auto& [batch, holds] : batches) status.Update(Report(batch, holds, true));
  return status;
}

absl::Status Store::DropInputs(pb::Hold::Kind kind, std::span<const uint64_t> tasks) {
  for (size_t next = 0; next < tasks.size();) {
    pb::StoreRequest request;
    for (size_t count = 0; next < tasks.size() && count < kPiecesPerRequestMax; ++count) {
      pb::Hold& hold = *request.add_dropped();
      hold.set_kind(kind);
      hold.set_task(tasks[next++]);
    }
    RETURN_IF_ERROR(SendReport(batch_, std::move(request)));
  }
  return absl::OkStatus();
}

absl::Status Store::AddDelivered(uint64_t task, const pb::Content& list,
                                 std::vector<pb::Hold>& holds) {
  absl::StatusOr<std::string> names = downloader().Names(list, "the list of files");
  if (!names.ok()) return names.status();
  pb::Hold& hold = holds.emplace_back();
  hold.set_kind(pb::Hold::RETURNED);
  hold.set_task(task);
  hold.set_names(*std::move(names));
  hold.set_is_delivered(true);
  return absl::OkStatus();
}

absl::Status Store::Report(uint32_t batch, std::span<const pb::Hold> holds, bool releases) {
  for (size_t next = 0; next < holds.size();) {
    pb::StoreRequest request;
    request.set_release(releases);
    for (size_t names = 0; next < holds.size() && names < kPiecesPerRequestMax / 2; ++next) {
      names += 1 + holds[next].names().size() / kPieceNameBytes;
      *request.add_holds() = holds[next];
    }
    RETURN_IF_ERROR(SendReport(batch, std::move(request)));
  }
  return absl::OkStatus();
}

absl::Status Store::SendReport(uint32_t batch, pb::StoreRequest request) {
  RETURN_IF_ERROR(AwaitReportsBut(kOpenReportsMax - 1));
  reports_.emplace_back(*link_, batch, watch_).Send(std::move(request));
  return absl::OkStatus();
}

absl::Status Store::AwaitReportsBut(size_t open) {
  for (; reports_.size() > open; reports_.pop_front())
    RETURN_IF_ERROR(reports_.front().Receive().status());
  return absl::OkStatus();
}

absl::Status Store::OnNews(const TransferNews& news) {
  Connection& connection = cluster_.connection();
  absl::Status goes_on = connection.Interrupted();
  if (goes_on.ok() && on_news_) goes_on = on_news_(news);
  if (!goes_on.ok()) return goes_on;
  if (news.silence < connection.Stretch(kFindSinkAfter)) {
    if (news.moved + news.skipped > 0 && std::exchange(is_silent_, false)) on_outage_(false);
    return absl::OkStatus();
  }
  if (connection.ShutdownHeard()) {
    return absl::UnavailableError(
        absl::StrCat("the cluster was shut down during a transfer of the files of batch ", batch_));
  }
  if (link_->IsUnderWay()) return absl::OkStatus();
  const Duration patience = connection.Stretch(connection.options().patience);
  if (news.silence > patience && !on_outage_) {
    return absl::UnavailableError(absl::StrCat(
        "the sink did not answer a transfer of files within ", FormatDuration(patience),
        connection.options().is_temporary ? "" : ". To find the cause: fanmill doctor"));
  }
  if (news.silence > patience && !std::exchange(is_silent_, true)) on_outage_(true);
  if (Now() < next_look_up_) return absl::OkStatus();
  next_look_up_ = Now() + 2 * kFindSinkAfter;
  return Connect(true);
}

}  // namespace fanmill::client
