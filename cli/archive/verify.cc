// fanmill verify: proves batches from the durable files, without the machines that wrote them.

#include <set>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "archive/verify/backup_index.h"
#include "archive/verify/prove.h"
#include "lib/client/batch_writer.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/journal/state_directory.h"
#include "lib/net/keys.h"
#include "lib/os/user.h"
#include "lib/terminal/command.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr char kAll[] = "all";
constexpr char kLast[] = "last";
constexpr size_t kWordShownBytesMax = 60;

struct VerifyOptions {
  std::vector<std::string> batches;
  std::string state = DefaultState();
  verify::States states;  // empty: `state`
  bool json = false;
};

std::string WhyNoBatch(const std::string& text) {
  uint32_t number = 0;
  if (text == kAll || text == kLast || (absl::SimpleAtoi(text, &number) && number > 0)) return "";
  return absl::StrCat("invalid batch '", Printable(text, kWordShownBytesMax),
                      "' (expected a number, last or all)");
}

absl::StatusOr<verify::Wanted> WantedOf(const std::vector<std::string>& batches,
                                        const verify::States& states) {
  verify::Wanted wanted;
  for (const std::string& text : batches) {
    if (text == kAll) return verify::Wanted();
    uint32_t number = 0;
    const absl::StatusOr<uint32_t> batch =
        absl::SimpleAtoi(text, &number) ? number : verify::NewestBatchOf(UserOf(nullptr), states);
    if (!batch.ok()) return batch.status();
    wanted.batches.insert(*batch);
  }
  return wanted;
}

int Verify(const VerifyOptions& options) {
  verify::States states = options.states;
  for (std::string* state : {&states.controller, &states.ventilator, &states.sink}) {
    if (state->empty()) *state = options.state;
    if (state->empty()) {
      return Complain(
          absl::InvalidArgumentError("the state directory is not set; pass it with --state DIR"));
    }
  }
  if (const absl::Status whole = verify::CheckIfBackup(states.controller); !whole.ok()) {
    const int code = Complain(whole);
    return absl::IsInvalidArgument(whole) ? kExitTaskFailed : code;
  }
  const absl::StatusOr<verify::Wanted> wanted = WantedOf(options.batches, states);
  if (!wanted.ok()) return Complain(wanted.status());
  const absl::StatusOr<verify::Proofs> proofs = verify::Prove(states, *wanted);
  if (!proofs.ok()) return Complain(proofs.status());
  if (proofs->batches.empty() && !options.json) Say("there are no batches in " + states.controller);
  const int printed = PrintOut(options.json ? verify::ToJson(*proofs) : verify::ToText(*proofs));
  if (printed != kExitOk) return printed;
  return proofs->findings.empty() ? kExitOk : kExitTaskFailed;
}

void AddState(CommandSpec& command, const char* name, std::string& state, const char* what) {
  command.AddOption(name, state, what)->Check(NotEmpty)->ValueName("DIR");
}

}  // namespace

void AddVerify(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<VerifyOptions>();
  CommandSpec* verify = app.AddSubcommand(
      "verify",
      "Check the files on disk for lost or damaged results.\n\n"
      "The command reads the files of the controller, the ventilator and the sink, while they run "
      "or after they were killed, and changes nothing. It checks that no row is missing or "
      "damaged, that every task has exactly one result, that every result belongs to a task, and "
      "that the three sets of files agree. It does not contact the cluster. In a backup, it first "
      "checks that each file is unchanged.");
  verify
      ->AddOption(
          "BATCH", options->batches,
          "numbers of the batches to check, last for your newest one, or all (default: all)")
      ->Check(WhyNoBatch)
      ->ValueName("");
  verify->option_group = kInputOptions;
  AddStateDirectory(*verify, options->state, "the --state directory of the cluster's processes");
  AddState(*verify, "--controller-state", options->states.controller,
           "the --state directory of the controller, if it differs");
  AddState(*verify, "--ventilator-state", options->states.ventilator,
           "the --state directory of the ventilator, if it differs");
  AddState(*verify, "--sink-state", options->states.sink,
           "the --state directory of the sink, if it differs");
  verify->option_group = kOutputOptions;
  verify->AddFlag("--json", options->json, "print the findings as JSON");
  verify->footer =
      "  fanmill verify 3\n"
      "  fanmill verify --state /var/lib/fanmill all --json | jq .sound\n\n"
      "Exit codes: 0 no problem found, 1 problems found: the output names the file, the row and "
      "the task of each, 2 no such batch or file, 5 a file cannot be read.";
  verify->run = [options] { return Verify(*options); };
}

}  // namespace fanmill::cli
