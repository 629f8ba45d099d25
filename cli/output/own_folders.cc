#include "cli/output/own_folders.h"

#include "cli/base/command.h"

namespace fanmill::cli {

void PrintOwnFolders(client::Cluster& cluster, uint32_t batch) {
  if (const std::string text = client::OwnFoldersText(cluster, batch); !text.empty())
    SayAbout(batch, text);
}

}  // namespace fanmill::cli
