#include "batch/output/own_folders.h"

#include "absl/strings/str_cat.h"
#include "lib/client/await.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

void PrintOwnFolders(client::Cluster& cluster, uint32_t batch) {
  if (const std::string text = client::OwnFoldersText(cluster, batch); !text.empty())
    SayAbout(batch, text);
}

void PrintKeptFiles(client::Cluster& cluster, uint32_t batch, const pb::Spec& spec) {
  if (spec.files().returned().empty() || spec.files().discards() || !HasLastingCluster()) return;
  const client::BriefPatience patience(cluster);
  if (cluster.ReportOf(batch).value_or(pb::BatchReport()).summary().keeping_hosts().empty()) return;
  SayAbout(batch, absl::StrCat("a failed task returns only the files of --return-failed; to get "
                               "the others: fanmill fetch --kept ",
                               batch));
}

}  // namespace fanmill::cli
