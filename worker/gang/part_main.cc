#include "worker/gang/part_main.h"

#include <spdlog/spdlog.h>
#include <sys/prctl.h>

#include <cstdio>
#include <string>
#include <vector>

#include "lib/os/process.h"
#include "lib/os/subprocess.h"
#include "worker/gang/meeting.h"
#include "worker/gang/mpi.h"
#include "worker/gang/part_command.h"

namespace fanmill {
namespace {

constexpr int kPartFailedCode = 125;

// Its sockets are closed when it returns.
absl::Status MeetOthers(const GangPart& part) {
  absl::StatusOr<Meeting> meeting = Meeting::Open(part.place, part.number);
  return meeting.ok() ? meeting->Attend() : meeting.status();
}

absl::StatusOr<int> RunPart(const std::vector<std::string>& words) {
  std::optional<GangPart> part = UnwrapPart(words, ProcessVariables());
  if (!part.has_value()) return absl::InvalidArgumentError("only a worker can start a part");
  part->command.file_limit = OriginalFileLimit();
  RaiseFileLimit();  // Each other part costs three descriptors.
  if (part->mpi_slots != 0) return RunMpiPart(*part);
  if (absl::Status met = MeetOthers(*part); !met.ok()) return met;
  BecomeCommand(part->command);
}

}  // namespace

std::optional<int> RunPartMode(int argc, char** argv) {
  const std::string mode = argc > 1 ? argv[1] : "";
  if (mode != kPartMode && mode != kLauncherMode) return std::nullopt;
  prctl(PR_SET_NAME, "fanmill-part");
  spdlog::set_level(spdlog::level::off);  // The streams belong to the task.
  const std::vector<std::string> words(argv + 2, argv + argc);
  const absl::StatusOr<int> code = mode == kPartMode ? RunPart(words) : RunLauncher(words);
  if (code.ok()) return *code;
  std::fprintf(stderr, "fanmill: %s\n", std::string(code.status().message()).c_str());
  return kPartFailedCode;
}

}  // namespace fanmill
