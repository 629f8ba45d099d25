#include "worker/software/container.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/command/template.h"
#include "lib/core/handlers.h"
#include "lib/core/printable.h"
#include "lib/os/variables_file.h"
#include "worker/software/embedded.h"
#include "worker/software/step.h"

namespace fanmill {
namespace {

constexpr Duration kImageStepTimeMax = Seconds(int64_t{4} * 3600);
constexpr int kNeedsUnpackingCode = 3;
constexpr size_t kRuntimeLinesShown = 3;
constexpr size_t kRuntimeBytesShown = 400;  // of each line

std::string OwnRuntime() { return OwnVariable("FANMILL_CONTAINER_COMMAND"); }

std::vector<std::string> RuntimeWords(std::vector<std::string> words) {
  const std::string own = OwnRuntime();
  own.empty() ? words.insert(words.begin(), {"/bin/sh", "-c", kContainerScript, "fanmill"})
              : words.insert(words.begin(), own);
  return words;
}

absl::StatusOr<ProgramResult> CallRuntime(const std::vector<std::string>& words,
                                          const TransferWatch& watch) {
  return RunStep({.argv = RuntimeWords(words), .directory = "/"}, kImageStepTimeMax, watch);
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

// Returns the paths to mount, one on each line, and each before those below it. A link also needs
// its targets.
absl::StatusOr<std::string> MountsOnHost(const pb::Spec& spec) {
  namespace fs = std::filesystem;
  std::set<std::string> paths;
  for (const std::string& mount : spec.software().mounts()) {
    std::error_code error;
    paths.insert(fs::canonical(mount, error));
    if (error) {
      return ImageError(
          spec, absl::StrCat("cannot mount ", Printable(mount, kRuntimeBytesShown), ": ",
                             error.message(), "; correct the path, or create it on this host"));
    }
    for (fs::path path = mount; !error && paths.insert(path).second;)
      path = (path.parent_path() / fs::read_symlink(path, error) / "")
                 .lexically_normal()
                 .parent_path();
  }
  return absl::StrJoin(paths, "\n");
}

// Runs trial.sh in a container, so that a fault of the host does not count as a failure of
// each task. Returns its findings.
absl::StatusOr<Variables> TryImage(const pb::Spec& spec, const Activation& activation,
                                   std::vector<std::string> words, const TransferWatch& watch) {
  words.insert(words.begin(), {"/bin/sh", "-c", kTrialScript, "sh"});
  const Command trial =
      InContainer({"", words, activation.env, "/"}, activation, ProcessVariables());
  const auto ran = RunStep({.argv = trial.argv, .directory = trial.cwd, .variables = trial.env},
                           kImageStepTimeMax, watch);
  const absl::Status status =
      RuntimeStatus(spec, ran, "; check that this host can run /bin/sh in the image");
  if (!status.ok()) return status;
  const Variables findings = absl::StrSplit(ran->output, '\n');
  return findings;
}

// Returns the cure for a program that the trial has not found.
std::string HowToReach(const std::string& image, const Variables& findings,
                       const TransferWatch& watch) {
  if (const auto closed = FindVariable(findings, "closed")) {
    return "a task does not run as root, and has no access to " +
           Printable(*closed, kRuntimeBytesShown) +
           "; open that to all users in the image, or install the program elsewhere";
  }
  std::string entry = FindVariable(findings, "entry").value_or("");
  if (OwnRuntime().empty() && !image.starts_with('/')) {
    const auto asked = CallRuntime({"entrypoint", image}, watch);
    if (asked.ok()) entry = asked->output;
  }
  absl::StripAsciiWhitespace(&entry);
  std::string cure = "install it in the image, or give its path";
  if (entry.empty()) return cure;
  return cure + ". If the image's entry point extends PATH, put it before the command: " +
         Printable(entry, kRuntimeBytesShown);
}

// Checks the program and the mounts, and adds the mounts and the homes to the activation.
absl::Status FitToImage(const pb::Spec& spec, const std::string& image, const std::string& mounts,
                        const std::string& homes, const TransferWatch& watch,
                        Activation& activation) {
  const std::string program = ProgramOfImage(spec);
  const std::string home = OwnVariable("HOME");
  std::vector<std::string> words = {program, home};
  absl::StatusOr<Variables> findings = TryImage(spec, activation, words, watch);
  const bool lacks_home = findings.ok() && !FindVariable(*findings, "home").has_value();
  if (findings.ok() && !mounts.empty()) {
    SetVariable(activation.env, "FANMILL_CONTAINER_MOUNTS", mounts);
    words.insert(words.end(), spec.software().mounts().begin(), spec.software().mounts().end());
    findings = TryImage(spec, activation, words, watch);
  }
  if (!findings.ok()) return findings.status();
  if (const auto path = FindVariable(*findings, "unmounted")) {
    return ImageError(spec, "the container lacks " + Printable(*path, kRuntimeBytesShown) +
                                "; the runtime must mount each line of FANMILL_CONTAINER_MOUNTS");
  }
  if (FindVariable(*findings, "missing").has_value()) {
    return ImageError(spec, Printable(program, kRuntimeBytesShown) + ": command not found; " +
                                HowToReach(image, *findings, watch));
  }
  if (lacks_home && FindVariable(spec.env(), "HOME").value_or(home) == home)
    SetVariable(activation.env, "FANMILL_CONTAINER_HOMES", homes);
  return absl::OkStatus();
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
                                            const std::string& homes, UseImageTree use_tree,
                                            const TransferWatch& watch) {
  const absl::StatusOr<std::string> mounts = MountsOnHost(spec);
  if (!mounts.ok()) return mounts.status();
  if (FindVariable(ProcessVariables(), "FANMILL_WORKER_IMAGE") == image) return InOwnImage(spec);
  const absl::StatusOr<ProgramResult> prepared = CallRuntime({"prepare", image}, watch);
  absl::StatusOr<std::string> ready = image;
  if (prepared.ok() && prepared->code == kNeedsUnpackingCode) {
    // Apptainer works beside its target, where the cache would delete unknown folders.
    ready = use_tree([&](const std::string& folder) {
      if (mkdir(folder.c_str(), S_IRWXU) != 0)
        return absl::ErrnoToStatus(errno, "cannot create a folder in the cache");
      return RuntimeStatus(spec, CallRuntime({"unpack", image, folder + "/root"}, watch));
    });
    if (ready.ok()) *ready += "/root";
  } else if (absl::Status status = RuntimeStatus(spec, prepared); !status.ok()) {
    return status;
  } else if (!prepared->output.empty()) {
    ready = prepared->output.substr(0, prepared->output.find('\n'));
  }
  if (!ready.ok()) return ready.status();
  const uint64_t grace = IsTool(spec.handler()) ? 0 : spec.grace_us() / 10'000;
  Activation activation{.env = {absl::StrCat("FANMILL_CONTAINER_GRACE=", grace),
                                "FANMILL_CONTAINER_MOUNTS=", "FANMILL_CONTAINER_HOMES="},
                        .words = RuntimeWords({"run", *ready}),
                        .batch_env = {spec.env().begin(), spec.env().end()},
                        .weak_names = {spec.weak_env().begin(), spec.weak_env().end()}};
  const absl::Status fits = FitToImage(spec, *ready, *mounts, homes, watch, activation);
  if (!fits.ok()) return fits;
  return activation;
}

std::string ContainerHome(const Activation& software, uint32_t slot) {
  const std::string homes(FindVariable(software.env, "FANMILL_CONTAINER_HOMES").value_or(""));
  return homes.empty() ? "" : absl::StrCat(homes, "/", slot);
}

std::vector<std::string> FilesInContainerHome(const std::string& home) {
  std::vector<std::string> files;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator next(home, error), end; !error && next != end;
       next.increment(error)) {
    if (next->path().filename().native().starts_with('.')) {
      next.disable_recursion_pending();
    } else if (!next->is_symlink(error) && next->is_regular_file(error) &&
               next->file_size(error) > 0) {
      files.push_back(next->path().native().substr(home.size() + 1));
    }
  }
  return files;
}

}  // namespace fanmill
