// The software of a batch, as the commands see it. R209
#ifndef FANMILL_BATCH_OPTIONS_SOFTWARE_H_
#define FANMILL_BATCH_OPTIONS_SOFTWARE_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "lib/software/pack.h"

namespace fanmill::cli {

// Returns the folder or the image, or "" if the batch has no software.
const std::string& SoftwareOf(const pb::Spec& spec);

// Returns true if the path, from `cwd`, lies in the environment `folder`, which may be "". It
// follows no links.
bool IsInSoftware(const std::string& folder, const std::string& cwd, const std::string& path);

// If the first word of the script is such a path, it becomes that of the host's copy.
void PointProgramAtSoftware(const std::string& folder, const std::string& cwd, std::string& script);

// Returns the paths of the software relative to the spec's directory, if it lies below that.
// Links may give it several.
std::vector<std::string> SoftwareBelowDirectory(const pb::Spec& spec);
// Leaves those paths out of the folders of --send.
void ExcludeSoftware(pb::Spec& spec);

// Returns a watch that also shows the progress and the notices, until it is destroyed.
PackWatch WithProgress(PackWatch watch = {});
// Calls PackForBatch with the spec's common files, if the batch has software.
absl::Status PackWithProgress(pb::Spec& spec, Parcel& parcel);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OPTIONS_SOFTWARE_H_
