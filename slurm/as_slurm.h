// fanmill as-slurm: runs a command for which sbatch, squeue and their siblings serve a Fanmill
// cluster.
#ifndef FANMILL_SLURM_AS_SLURM_H_
#define FANMILL_SLURM_AS_SLURM_H_

#include <optional>
#include <span>

#include "lib/terminal/command.h"

namespace fanmill::slurm {

inline constexpr char kAsSlurmName[] = "as-slurm";

void AddAsSlurm(CommandSpec& app, cli::CommandLine& line);

// Returns the exit code if the program was called by the name of a Slurm command.
std::optional<int> RunIfLink(std::span<char*> argv);

// Removes the links from PATH if the subcommand starts parts of a fleet, which need the real Slurm.
void HideLinksFrom(const std::string& subcommand);

}  // namespace fanmill::slurm

#endif  // FANMILL_SLURM_AS_SLURM_H_
