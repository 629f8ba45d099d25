#include "worker/software/container.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/command/template.h"
#include "lib/core/handlers.h"
#include "lib/core/printable.h"
#include "worker/software/embedded.h"
#include "worker/software/step.h"

namespace fanmill {
namespace {

constexpr Duration kImageStepTimeMax = Seconds(int64_t{4} * 3600);
constexpr int kNeedsUnpackingCode = 3;
constexpr size_t kRuntimeLinesShown = 3;
constexpr size_t kRuntimeBytesShown = 400;  // of each line

std::vector<std::string> RuntimeWords(std::vector<std::string> words) {
  const std::string own =
      FindVariable(ProcessVariables(), "FANMILL_CONTAINER_COMMAND").value_or("");
  own.empty() ? words.insert(words.begin(), {"/bin/sh", "-c", kContainerScript, "fanmill"})
              : words.insert(words.begin(), own);
  return words;
}

absl::Status ImageError(const pb::Spec& spec, const std::string& why) {
  return absl::UnavailableError(absl::StrCat(
      "--container ", Printable(spec.software().image(), kRuntimeBytesShown), ": ", why));
}

// Returns an error with the last lines of the runtime if it has failed.
absl::Status RuntimeStatus(const pb::Spec& spec, const absl::StatusOr<ProgramResult>& ran,
                           const std::string& advice = "") {
  if (!ran.ok() || ran->code == 0) return ran.status();
  std::vector<std::string> lines = absl::StrSplit(ran->errors, '\n', absl::SkipWhitespace());
  if (lines.size() > kRuntimeLinesShown)
    lines.erase(lines.begin(), lines.end() - kRuntimeLinesShown);
  for (std::string& line : lines) line = Printable(line, kRuntimeBytesShown);
  if (lines.empty()) lines.push_back(absl::StrCat("the runtime exited with code ", ran->code));
  return ImageError(spec, absl::StrJoin(lines, "; ") + advice);
}

// Returns the program that all tasks search in the image's PATH, or else the shell.
std::string ProgramOfImage(const pb::Spec& spec) {
  const Expanded sample = Template(RecipeOf(spec)).Expand("/", 1, 1);
  const bool is_searched = !spec.shell() && !spec.argv().empty() && sample.error.empty() &&
                           sample.argv[0] == spec.argv(0) &&
                           spec.argv(0).find('/') == std::string::npos &&
                           !FindVariable(spec.env(), "PATH").has_value();
  return is_searched ? spec.argv(0) : "/bin/sh";
}

// Starts one container, so that a fault of the host does not count as a failure of each task.
absl::Status TryImage(const pb::Spec& spec, const Activation& activation,
                      const TransferWatch& watch) {
  const std::string program = ProgramOfImage(spec);
  const Command trial = InContainer(
      {"",
       {"/bin/sh", "-c", R"(command -v -- "$1" >/dev/null || echo missing)", "sh", program},
       {},
       "/"},
      activation, ProcessVariables());
  const auto ran = RunStep({.argv = trial.argv, .directory = trial.cwd, .variables = trial.env},
                           kImageStepTimeMax, watch);
  if (ran.ok() && ran->output.ends_with("missing\n")) {
    return ImageError(spec, Printable(program, kRuntimeBytesShown) +
                                ": command not found; install it in the image, or give its path");
  }
  return RuntimeStatus(spec, ran, "; check that this host can run /bin/sh in the image");
}

// The worker runs in the image, so its variables are those of the image.
Activation InOwnImage(const pb::Spec& spec) {
  Variables own = ProcessVariables();
  std::erase_if(own, [&spec](const std::string& entry) {
    return std::ranges::count(spec.weak_env(), entry.substr(0, entry.find('='))) == 0;
  });
  return {.env = own};
}

}  // namespace

absl::StatusOr<Activation> PrepareContainer(const pb::Spec& spec, const std::string& image,
                                            UseImageTree use_tree, const TransferWatch& watch) {
  if (FindVariable(ProcessVariables(), "FANMILL_WORKER_IMAGE") == image) return InOwnImage(spec);
  const auto call = [&watch](const std::vector<std::string>& words) {
    return RunStep({.argv = RuntimeWords(words), .directory = "/"}, kImageStepTimeMax, watch);
  };
  const absl::StatusOr<ProgramResult> prepared = call({"prepare", image});
  absl::StatusOr<std::string> ready = image;
  if (prepared.ok() && prepared->code == kNeedsUnpackingCode) {
    // Apptainer works beside its target, where the cache would delete unknown folders.
    ready = use_tree([&](const std::string& folder) {
      if (mkdir(folder.c_str(), S_IRWXU) != 0)
        return absl::ErrnoToStatus(errno, "cannot create a folder in the cache");
      return RuntimeStatus(spec, call({"unpack", image, folder + "/root"}));
    });
    if (ready.ok()) *ready += "/root";
  } else if (absl::Status status = RuntimeStatus(spec, prepared); !status.ok()) {
    return status;
  } else if (!prepared->output.empty()) {
    ready = prepared->output.substr(0, prepared->output.find('\n'));
  }
  if (!ready.ok()) return ready.status();
  const uint64_t grace = IsTool(spec.handler()) ? 0 : spec.grace_us() / 10'000;
  Activation activation{.env = {absl::StrCat("FANMILL_CONTAINER_GRACE=", grace)},
                        .words = RuntimeWords({"run", *ready}),
                        .batch_env = {spec.env().begin(), spec.env().end()},
                        .weak_names = {spec.weak_env().begin(), spec.weak_env().end()}};
  if (absl::Status tried = TryImage(spec, activation, watch); !tried.ok()) return tried;
  return activation;
}

}  // namespace fanmill
