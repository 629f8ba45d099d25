// Chooses the variables of this process that travel with a batch. The worker decides which of them
// its tasks get. R200
#ifndef FANMILL_LIB_CLIENT_OWN_VARIABLES_H_
#define FANMILL_LIB_CLIENT_OWN_VARIABLES_H_

#include <set>
#include <string>
#include <vector>

#include "lib/client/cluster.h"
#include "lib/os/subprocess.h"

namespace fanmill::client {

// Returns the names in the spec's command and in `more`, and in the scripts that these texts use
// or that the spec sends. `more` is a text, or the payload of a task that carries its command.
std::set<std::string> NamesInCommand(const pb::Spec& spec, const std::string& more = "");

// Returns all of the variables. The cluster of a ticket belongs to other
// people, so it gets only those of NamesInCommand, and no PATH.
std::vector<std::string> VariablesToSend(Cluster& cluster, const pb::Spec& spec,
                                         const std::string& more = "",
                                         std::vector<std::string> variables = ProcessVariables());

// Puts the variables into a request that has its spec, except for those that it must not carry.
void AddVariables(const std::vector<std::string>& variables, pb::OpenBatch& open);

// Does not change the umask for a moment, as umask(2) would.
uint32_t OwnUmask();

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_OWN_VARIABLES_H_
