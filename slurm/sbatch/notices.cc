#include "slurm/sbatch/notices.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "lib/core/gpu_names.h"
#include "lib/core/printable.h"
#include "lib/os/variables_file.h"
#include "slurm/base/host_names.h"

namespace fanmill::slurm {

absl::Status RefuseUnobeyed(const Request& job, bool has_foreign) {
  const Options& options = job.options;
  if (has_foreign && !options.Has("ignore-pbs")) {
    return Refusal(
        "Fanmill does not read #PBS and #BSUB lines; write them as #SBATCH lines, or add "
        "--ignore-pbs");
  }
  if (options.Has("get-user-env")) {
    return Refusal(
        "--get-user-env is not supported; to read your login files, start the script with "
        "#!/bin/bash -l");
  }
  for (const char* name : {"ntasks-per-core", "ntasks-per-socket"}) {
    if (options.Has(name) && !job.resources.variables.contains("SLURM_NTASKS"))
      return Refusal(absl::StrCat("--", name, " needs the number of tasks; add --ntasks"));
  }
  const absl::StatusOr<Words> hosts = HostNamesIn(options.Last("nodelist").value_or(""));
  if (hosts.ok() && hosts->size() > 1 && options.Last("nodes") != "1")
    return Refusal("a job runs on only one host of --nodelist; add -N 1 if you mean that");
  if (!OwnVariable("SBATCH_CONTAINER").empty())
    return Refusal(
        "SBATCH_CONTAINER is not supported; unset it, and start the container in the script");
  return absl::OkStatus();
}

Words NoticesFor(const Request& job) {
  const Options& options = job.options;
  Words notices;
  const auto add = [&notices](bool applies, const auto&... parts) {
    if (applies) notices.push_back(absl::StrCat(parts...));
  };
  add(!job.resources.gpu_type.empty(), "the GPU type ",
      Printable(job.resources.gpu_type, kTypedBytesShown),
      " is ignored; to choose hosts, tag their workers and use --constraint");
  add(options.Has("licenses"),
      "--licenses is ignored, so any number of such jobs may run at once; to limit them, use an "
      "array with %N");
  add(options.Has("dependency") &&
          absl::EqualsIgnoreCase(options.Last("kill-on-invalid-dep").value_or(""), "no"),
      "--kill-on-invalid-dep=no is ignored: the job is cancelled if its dependency fails, and jobs "
      "with afterany on it then start");
  const bool is_in_task = !OwnVariable("FANMILL_RESOURCE_GPU").empty();
  for (const char* name : kGpuVariables) {
    add(!OwnVariable(name).empty() && job.resources.gpus == 0 && !is_in_task, name,
        " is ignored, because the job holds no GPU; request one with --gpus");
  }
  for (const char* name : {"SBATCH_BATCH", "SBATCH_GPU_BIND"}) {
    add(!OwnVariable(name).empty(), name,
        " is ignored, because Fanmill lacks its option; unset it");
  }
  return notices;
}

}  // namespace fanmill::slurm
