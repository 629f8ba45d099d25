// The launcher takes the place of ssh. It carries no streams, because MPI carries the ranks'
// output.
#include <cstdio>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "lib/command/shell_quote.h"
#include "lib/core/printable.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/os/subprocess.h"
#include "lib/os/variables_file.h"
#include "worker/gang/mpi.h"
#include "worker/gang/scratch_link.h"

namespace fanmill {
namespace {

constexpr Duration kRepeatLaunchEvery = Seconds(1);

// Open MPI ignores $PWD, and starts the ranks in its daemon's home if a host lacks the folder. Both
// versions put the words of these variables before each rank, which thus gets the real home again.
constexpr char kHomeForOpenMpi[] =
    R"(export OMPI_MCA_orte_fork_agent="env HOME=$HOME" )"
    R"(PRTE_MCA_odls_base_exec_agent="env HOME=$HOME" HOME="$PWD"; )";

// The software and the scratch folder have other paths on the agent's host.
std::string ForOtherHost(std::string line) {
  if (const std::string tree = OwnVariable("FANMILL_SOFTWARE"); !tree.empty())
    line = absl::StrReplaceAll(line, {{tree, "${FANMILL_SOFTWARE}"}});
  const std::optional<std::string> below = DirectoryInScratch();
  if (!below.has_value()) return line;
  const std::string folder = "\"$FANMILL_FILES\"/" + ShellQuote(*below);
  const bool is_open_mpi = absl::StrContains(line, "orted") || absl::StrContains(line, "prted");
  return absl::StrCat("mkdir -p ", folder, " && cd ", folder, " || exit; ",
                      is_open_mpi ? kHomeForOpenMpi : "", line);
}

// It repeats the request, because the connection may break at any time during a long run.
absl::StatusOr<int> LaunchOn(const v1::GangPlace& place, uint32_t part, const std::string& line) {
  if (line.size() > kLaunchLineBytesMax)
    return absl::InvalidArgumentError("the command for another host exceeds 128 KiB; shorten it");
  absl::StatusOr<Meeting> meeting = Meeting::Open(place, 0);
  if (!meeting.ok()) return meeting.status();
  if (absl::Status reached = meeting->Reach(part); !reached.ok()) return reached;
  for (const PartMessage launch{PartMessage::Kind::kLaunch, RandomId(), line};;) {
    meeting->Send(part, launch);
    const auto reply = meeting->Receive(Now() + kRepeatLaunchEvery);
    if (reply.has_value() && reply->message.kind == PartMessage::Kind::kExit)
      return static_cast<int>(reply->message.number);
  }
}

}  // namespace

absl::StatusOr<int> RunLauncher(const std::vector<std::string>& words) {
  const std::optional<v1::GangPlace> place = PlaceIn(ProcessVariables());
  if (!place.has_value() || words.size() < 2)
    return absl::InvalidArgumentError("the launcher of --mpi needs a host and a command");
  const std::string line = absl::StrJoin(words.begin() + 1, words.end(), " ");
  // Open MPI asks for the syntax of its lines. After the reply "sh", it would also read .profile.
  if (line == "echo $SHELL") return std::puts("/bin/bash") < 0 ? 1 : 0;
  for (int part = 1; part < place->addresses_size(); ++part) {
    if (words[0] == place->addresses(part) || words[0] == place->hosts(part))
      return LaunchOn(*place, part, ForOtherHost(line));
  }
  return absl::InvalidArgumentError(
      absl::StrCat("cannot launch on ", Printable(words[0], kTypedBytesShown),
                   ": this command has only the hosts ", absl::StrJoin(place->addresses(), ", "),
                   "; remove the options and files that name hosts for mpirun"));
}

}  // namespace fanmill
