// The remote folders of this command. It has one rclone, and one index for each set of folders.
// R222
#ifndef FANMILL_BATCH_OPTIONS_REMOTE_H_
#define FANMILL_BATCH_OPTIONS_REMOTE_H_

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/flags/command_spec.h"
#include "lib/remote/object_index.h"
#include "lib/transfer/parcel.h"

namespace fanmill::cli {

// Change them before the first use of a remote folder.
struct RemoteSettings {
  std::string state;          // of the cluster whose --remote-env serves a user without keys
  bool is_patient = false;    // It waits through an outage at its start too.
  bool reads_stream = false;  // A value may name an object that is younger than any listing.
  std::function<bool()> gives_up = [] { return false; };  // during an outage
};
RemoteSettings& OwnRemoteSettings();

Rclone& OwnRclone();
ObjectIndex& IndexOfObjects(const pb::Remotes& remotes);
// Ends the work after a signal, or when the command gives up.
absl::Status WatchRemoteWork(const TransferNews& news);

Option* AddRemoteOption(CommandSpec& app, std::vector<std::string>& entries);
// Takes the values of --remote.
absl::Status AddRemoteOptions(const std::vector<std::string>& entries, pb::Remotes& remotes);
// Starts rclone, and adds the defaults for the hosts. `directory` has the local folders.
absl::Status OpenRemotes(const std::string& directory, pb::Remotes& remotes);
// Tries a write, once, in each remote folder that one of the patterns names.
absl::Status CheckRemoteTargets(const pb::Remotes& remotes,
                                const std::vector<std::string>& patterns,
                                const TransferWatch& watch = WatchRemoteWork);
// Tries the folders of a new batch. `each` is its glob, or "".
absl::Status CheckRemotesOf(const pb::Spec& spec, const std::string& each = "");

// Names this machine's rclone in a spec with remote folders. The parcel has its files afterwards.
absl::Status AddRemoteTools(pb::Spec& spec);
const Parcel& RemoteTools();

// Returns whether the file of the cluster's --remote-env has this NAME=VALUE.
bool IsInRemoteEnv(std::string_view entry);
// Returns NAME=VALUE for the variables that lead to the stores and are no secrets.
std::vector<std::string> RemoteVariables();

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OPTIONS_REMOTE_H_
