#include "cli/batch/fetch_kept.h"

#include <unistd.h>

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/output/follow.h"
#include "batch/output/returned_files.h"
#include "lib/client/await.h"
#include "lib/client/batch_writer.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

// The worker links the kept files into the task's folder, so the command has nothing to do.
pb::Spec SpecOfKeptFetch(const pb::BatchProgress& batch, const NamedBatch& named) {
  pb::Spec spec = client::NewSpec("exec");
  spec.set_name(absl::StrCat("fetch --kept ", named.batch));
  for (const char* word : {"/bin/sh", "-c", ":"}) spec.add_argv(word);
  pb::Files& files = *spec.mutable_files();
  files.set_scratch(true);
  files.set_discards(true);
  files.set_returns_all(true);
  files.add_returned(".");
  files.mutable_kept()->set_batch(named.batch);
  files.mutable_kept()->set_stamp(batch.stamp());
  if (named.numbers.has_value()) *files.mutable_kept()->mutable_numbers() = named.numbers->Pack();
  return spec;
}

// Each host gets a batch of its own, because a task cannot name its host.
class KeptFetch {
 public:
  KeptFetch(client::Cluster& cluster, std::string folder)
      : cluster_(cluster), folder_(std::move(folder)) {}
  ~KeptFetch() {
    for (const auto& [host, batch] : open_) client::CancelNew(cluster_, batch).IgnoreError();
  }

  absl::Status Ask(const std::string& host, pb::Spec spec) {
    spec.mutable_needs()->add_on()->add_any(host);
    ASSIGN_OR_RETURN(const auto writer, client::BatchWriter::Open(cluster_, spec));
    open_[host] = writer->batch();
    RETURN_IF_ERROR(writer->Add(""));
    return writer->Seal();
  }

  // Returns false if the host has lost its workers meanwhile.
  absl::StatusOr<bool> Read(const std::string& host, const pb::Spec& spec) {
    ReturnedFiles files;
    RETURN_IF_ERROR(files.OpenTarget(folder_, spec));
    bool is_gone = false;
    const auto on_result = [&](const client::Result& result) {
      if (!result.attachment.empty()) senders_.insert(host);
      if (result.part || result.ok()) return;
      code_ = kExitUnable;
      Say(absl::StrCat(Printable(host, kNameBytesMax), " could not send its kept files: ",
                       Printable(result.err.substr(0, result.err.find('\n')), kErrorLineBytesMax)));
    };
    Output output;
    ASSIGN_OR_RETURN(
        const Followed followed,
        FollowResults(cluster_, open_.at(host), output,
                      {.stop = [&] { return is_gone || SignalSeen() != 0; },
                       .on_result = on_result,
                       .on_wait = [&](pb::WaitKind kind) { is_gone = client::LacksWorkers(kind); },
                       .is_new = true,
                       .files = &files}));
    code_ = std::max(code_, files.ExitCode(kExitOk));
    if (!followed.ended) return false;
    cluster_.Prune(open_.extract(host).mapped()).IgnoreError();  // The host still has the files.
    return followed.end.cancelled_tasks == 0;
  }

  int code() const { return code_; }
  const std::set<std::string>& senders() const { return senders_; }

 private:
  client::Cluster& cluster_;
  const std::string folder_;
  std::map<std::string, uint32_t> open_;  // the unfinished batches, by host
  std::set<std::string> senders_;
  int code_ = kExitOk;
};

std::string KeepersText(const std::set<std::string>& hosts) {
  return Printable(absl::StrJoin(hosts, ", "), kErrorLineBytesMax);
}

absl::StatusOr<int> FetchKeptTo(client::Cluster& cluster, const NamedBatch& named,
                                const std::string& folder) {
  ASSIGN_OR_RETURN(const client::BatchStatus status, client::StatusOfNew(cluster, named.batch));
  if (!IsOwnBatch(cluster, status.progress)) {
    return absl::FailedPreconditionError(
        absl::StrCat("batch ", named.batch, " belongs to ", OwnerText(status.progress),
                     ", and only its owner can fetch its kept files"));
  }
  // An attempt without a result has reported no files, so any host may have some.
  ASSIGN_OR_RETURN(const pb::CommandReply all, cluster.BriefStatus());
  std::set<std::string> hosts;
  for (const pb::Member& member : all.members()) {
    if (client::IsReadyWorker(member)) hosts.insert(member.host());
  }
  const pb::BatchReport report = cluster.ReportOf(named.batch).value_or(pb::BatchReport());
  std::set<std::string> unasked(report.summary().keeping_hosts().begin(),
                                report.summary().keeping_hosts().end());
  for (const pb::WorkerReport& worker : report.workers()) unasked.insert(worker.host());
  unasked.erase("");

  const bool is_new_folder = access(folder.c_str(), F_OK) != 0;
  const pb::Spec spec = SpecOfKeptFetch(status.progress, named);
  KeptFetch fetch(cluster, folder);
  for (const std::string& host : hosts) RETURN_IF_ERROR(fetch.Ask(host, spec));
  for (const std::string& host : hosts) {
    ASSIGN_OR_RETURN(const bool has_answered, fetch.Read(host, spec));
    if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();
    has_answered ? void(unasked.erase(host)) : void(unasked.insert(host));
  }
  if (!fetch.senders().empty()) {
    Say(absl::StrCat("fetched the kept files of ", KeepersText(fetch.senders()), " to ",
                     PathText(folder)));
  } else if (is_new_folder) {
    rmdir(folder.c_str());
  }
  if (!unasked.empty() || hosts.empty()) {
    return absl::UnavailableError(absl::StrCat(
        "could not ask ", unasked.empty() ? "any host" : KeepersText(unasked),
        " for kept files, because no worker is ready there; start one, and repeat the command"));
  }
  if (fetch.senders().empty() && fetch.code() == kExitOk) {
    Say(absl::StrCat("the hosts have no kept files of ",
                     named.numbers.has_value() ? "these tasks of " : "", "batch ", named.batch));
  }
  return fetch.code();
}

}  // namespace

int FetchKept(client::Cluster& cluster, const NamedBatch& named, const std::string& folder) {
  const absl::StatusOr<int> code =
      FetchKeptTo(cluster, named, folder.empty() ? absl::StrCat("kept-", named.batch) : folder);
  return code.ok() ? *code : Complain(code.status());
}

}  // namespace fanmill::cli
