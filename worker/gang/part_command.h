// Decides the variables of a part, and how its worker passes it to a mode of fanmill-worker. That
// mode meets the other parts before it runs the command. R284
#ifndef FANMILL_WORKER_GANG_PART_COMMAND_H_
#define FANMILL_WORKER_GANG_PART_COMMAND_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proto/fanmill.pb.h"
#include "worker/process/spawn.h"
#include "worker/process/variables.h"

namespace fanmill {

// The first arguments that select these modes.
inline constexpr char kPartMode[] = "--as-part";
inline constexpr char kLauncherMode[] = "--as-launcher";
// It has the GangPlace, and thus the key. Only these modes get it, and no command of a user.
inline constexpr char kPlaceVariable[] = "FANMILL_GANG_PLACE";

struct GangPart {
  v1::GangPlace place;
  uint32_t number = 0;
  uint32_t mpi_slots = 0;  // the ranks on each host; 0: the gang has no --mpi
  Command command = {};

  uint32_t count() const { return static_cast<uint32_t>(place.addresses_size()); }
};

// Returns the variables that describe the part. The interfaces that `task` has chosen stay.
Variables VariablesOfPart(const v1::GangPlace& place, uint32_t number, const Variables& task);

// Returns the command that starts the part. The dynamic loader gets the variables of `worker`,
// because the task's libraries may not suit fanmill-worker.
Command WrapPart(GangPart part, const Variables& worker);
// Reverses that. `words` follow kPartMode. Returns nullopt if they do not come from WrapPart.
std::optional<GangPart> UnwrapPart(const std::vector<std::string>& words, const Variables& env);
std::optional<v1::GangPlace> PlaceIn(const Variables& env);

// Returns the arguments with which /proc/self/exe starts this program again. There are some only if
// that file is the dynamic loader.
std::vector<std::string> LoaderArguments();

}  // namespace fanmill

#endif  // FANMILL_WORKER_GANG_PART_COMMAND_H_
