// Finds the editable packages of an environment, which lie outside its folder. Each one travels
// apart, and the environment finds it through a variable. An edit thus leaves the environment's
// tree as it is. A second variable selects a copy among the sent files (sent_editables.h).
#ifndef FANMILL_LIB_SOFTWARE_EDITABLES_H_
#define FANMILL_LIB_SOFTWARE_EDITABLES_H_

#include <string>
#include <vector>

#include "lib/software/members.h"
#include "lib/software/pack.h"

namespace fanmill {

// Returns the members of each package, and rewrites the .pth files and finders that name them.
// `folder` is the environment's real path.
absl::StatusOr<std::vector<TarMembers>> TakeEditables(const std::string& folder,
                                                      TarMembers& environment,
                                                      const PackWatch& watch, PackFormat format);

}  // namespace fanmill

#endif  // FANMILL_LIB_SOFTWARE_EDITABLES_H_
