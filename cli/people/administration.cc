#include "cli/people/administration.h"

#include <filesystem>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "fleet/record/cluster_record.h"
#include "lib/net/own_cluster.h"
#include "lib/net/people.h"
#include "lib/net/restored.h"

namespace fanmill::cli {
namespace {

absl::Status OnlyForAdministrator() {
  return absl::FailedPreconditionError(
      "a ticket gives no access to the list of people; the cluster's administrator runs this "
      "command on the servers' machine");
}

}  // namespace

void AddPeopleState(CommandSpec& command, std::string& state) {
  AddStateDirectory(command, state, "state directory of the cluster")
      ->Default("that of your own cluster");
}

absl::StatusOr<std::string> FindPeople(const ClusterOptions& options, const std::string& state) {
  if (!options.key.empty()) {
    const absl::StatusOr<KeyPair> key = LoadKeyFile(options.key);
    if (!key.ok()) return key.status();
    if (key->ticket.has_value()) return OnlyForAdministrator();
    return PeopleFolderOf(options.key);
  }
  const std::string folder = state.empty() ? OwnState() : state;
  const auto has = [&folder](const char* name) {
    std::error_code error;
    return std::filesystem::exists(folder + "/" + name, error);
  };
  if (has(kTicketFile) && !has(kAddressFile) && !has(kPeopleFile)) return OnlyForAdministrator();
  return folder;
}

absl::StatusOr<ClusterOptions> ClusterIn(const std::string& folder, ClusterOptions options) {
  if (IsRestored(folder)) return RestoredError(folder);
  const client::Options recorded = fleet::RecordedClient(folder);
  if (options.controller.empty()) options.controller = recorded.controller;
  if (options.key.empty()) options.key = recorded.key_file;
  if (options.controller.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "no cluster runs from ", folder,
        "; start it with fanmill up, or pass --controller and the servers' own --key file"));
  }
  if (options.key.empty()) {
    return absl::InvalidArgumentError(
        "tickets need a cluster with a key; start it without --no-key, or pass the servers' own "
        "--key file");
  }
  return options;
}

void ListUnfinished(const ClusterOptions& options, const std::string& owner) {
  const auto cluster = Connect(options);
  const absl::StatusOr<pb::CommandReply> status =
      cluster.ok() ? (*cluster)->Status() : cluster.status();
  if (!status.ok()) {
    return Say(
        "the cluster does not answer; when it is back, fanmill list shows the unfinished batches");
  }
  std::vector<uint32_t> unfinished;
  for (const client::BatchStatus& batch : client::BatchesOf(*status)) {
    if (!batch.ended() && batch.progress.owner() == owner)
      unfinished.push_back(batch.progress.batch());
  }
  if (unfinished.empty()) return;
  Say(absl::StrCat("the unfinished batches of ", owner, " continue; to stop them: fanmill cancel ",
                   absl::StrJoin(unfinished, " ")));
}

}  // namespace fanmill::cli
