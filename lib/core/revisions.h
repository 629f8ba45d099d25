// Names the parts of a cluster that are too old, for people. Suits, the client's connection and the
// controller's admission make the decisions. R153
#ifndef FANMILL_LIB_CORE_REVISIONS_H_
#define FANMILL_LIB_CORE_REVISIONS_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "proto/fanmill.pb.h"

namespace fanmill {

inline constexpr char kUpgradeWorkersAdvice[] =
    "run fanmill restart, and upgrade the workers that fanmill up has not started";

// Returns "version 0.3.0 (revision 13)". Two builds may have the same version text.
std::string VersionText(std::string_view version, uint32_t revision);

// Returns "the sink has version ..." for the server that gives the status its revision.
std::string OldestServerText(const v1::CommandReply& status);

// Returns "worker 2 (h1) has version ...".
std::string WorkerVersionText(const v1::Member& worker);

// Names the versions of the ventilator and of a worker below it, and the cure. The text is empty
// if each such worker drains or is gone.
std::string OldWorkersText(const google::protobuf::RepeatedPtrField<v1::Member>& members);

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_REVISIONS_H_
