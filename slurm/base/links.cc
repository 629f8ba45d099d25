#include "slurm/base/links.h"

#include <filesystem>

#include "absl/strings/str_cat.h"
#include "fleet/jobs/search_path.h"
#include "lib/net/own_cluster.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"
#include "lib/os/variables_file.h"

namespace fanmill::slurm {
namespace {

namespace fs = std::filesystem;

std::string AbsoluteOrEmpty(const std::string& path) {
  std::error_code error;
  return fs::absolute(path, error);
}

}  // namespace

std::string LinksFolder() {
  return absl::StrCat(AbsoluteOrEmpty(OwnState()), "/bin", fleet::kAsSlurmSuffix);
}

absl::Status MakeLinks() {
  const std::string folder = LinksFolder();
  if (OwnState().empty() || folder.find(':') != std::string::npos) {
    return absl::InvalidArgumentError(
        "as-slurm needs a state directory without a ':' in its path; set FANMILL_STATE");
  }
  for (const std::string& each : {OwnState(), folder}) {
    absl::Status made = MakeOwnDirectory(each, MadeFor::kAnything, {.setting = "FANMILL_STATE"});
    if (!made.ok()) return made;
  }
  std::error_code error;
  const fs::path program = fs::read_symlink("/proc/self/exe", error);
  for (const CommandRow& command : AllCommands()) {
    const std::string link = absl::StrCat(folder, "/", command.name);
    if (fs::read_symlink(link, error) == program) continue;
    const std::string fresh = absl::StrCat(folder, "/.", RandomId());
    fs::create_symlink(program, fresh, error);
    if (!error) fs::rename(fresh, link, error);
    if (error) return UnusableState(folder, error.value(), {.setting = "FANMILL_STATE"});
  }
  return absl::OkStatus();
}

Variables VariablesOf(const cli::ClusterOptions& cluster) {
  return {{"FANMILL_STATE", AbsoluteOrEmpty(OwnState())},
          {"FANMILL_CONTROLLER", cluster.controller},
          {"FANMILL_KEY", AbsoluteOrEmpty(cluster.key)},
          {"FANMILL_SLURM_INSECURE", cluster.insecure_network ? "1" : ""}};
}

cli::ClusterOptions ClusterOfVariables() {
  return {.controller = OwnVariable("FANMILL_CONTROLLER"),
          .key = OwnVariable("FANMILL_KEY"),
          .insecure_network = OwnVariable("FANMILL_SLURM_INSECURE") == "1"};
}

}  // namespace fanmill::slurm
