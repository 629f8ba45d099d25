#include "batch/output/hints.h"

#include <algorithm>
#include <filesystem>
#include <initializer_list>
#include <set>
#include <string_view>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/options/option_advice.h"
#include "batch/options/own_command.h"
#include "lib/client/name_lookup.h"
#include "lib/command/confined_hint.h"
#include "lib/command/shell_quote.h"
#include "lib/command/template.h"
#include "lib/core/handlers.h"
#include "lib/core/printable.h"
#include "lib/details/line_pattern.h"
#include "lib/files/paths.h"
#include "lib/software/members.h"
#include "lib/transfer/directory.h"

namespace fanmill::cli {
namespace {

constexpr size_t kSampleBytesMax = 32 << 10;
constexpr size_t kHintBytesMax = 1000;

std::string ErrorOf(const client::Result& result) {
  return LinePattern(result.error_line).Text() + "\n" + result.err;
}

// The phrases are in lower case.
bool Mentions(const std::string& text, std::initializer_list<std::string_view> phrases) {
  const std::string lower = absl::AsciiStrToLower(text);
  return std::ranges::any_of(
      phrases, [&lower](std::string_view each) { return lower.find(each) != std::string::npos; });
}

bool PodLacksDirectory(const client::Result& result) {
  return Mentions(ErrorOf(result), {"a pod lacks the directory"});
}

// Returns " --send WORD" for each word.
std::string SendOptions(const std::vector<std::string>& words, const pb::Spec& spec) {
  std::string options;
  for (const std::string& word : words) {
    const bool is_plain = HasPlaceholder(word, RecipeOf(spec)) &&
                          word.find_first_of(" \t\n\"$&'()*,;<>?[\\`|") == std::string::npos;
    options += " --send " + (is_plain ? word : ShellQuote(word));
  }
  return options;
}

// Returns the words of the command that name files, and the further files that its scripts use.
std::vector<std::string> WordsToSend(const TaskToExplain& task) {
  constexpr size_t kUsedFilesMax = 6;
  const pb::Spec& spec = task.spec;
  std::vector<std::string> words =
      WordsForFiles(spec, task.payload, [](const std::string&) { return true; });
  const NamedPaths paths(spec);
  const std::vector<std::string> command = paths.WordsOfCommand();
  std::vector<std::string> named = paths.WordsOfTask(task.payload, 1);
  named.insert(named.end(), command.begin(), command.end());
  const std::string folder = RealPath(JoinPath(spec.cwd(), "."));
  client::NameLookup lookup(spec, {folder});
  const auto used_files = [&](const std::vector<std::string>& arguments) {
    std::set<std::string> files;
    for (const auto& [name, file] : lookup.OfCommand(client::WordsOfArguments(arguments)).paths) {
      const auto covers = [&path = file.path](const std::string& word) {
        return PatternCovers(word, path) || word == path;
      };
      const std::string whole = JoinPath(WithEscapes(folder), file.path);
      if (file.is_relative && IsCleanPath(file.path) && std::ranges::none_of(named, covers) &&
          !MatchesOfGlob(whole).empty() && client::EnvironmentOf(whole).empty())
        files.insert(file.path);
    }
    return files;
  };
  const std::set<std::string> used = used_files(named);
  const size_t words_max = words.size() + kUsedFilesMax;
  for (const std::string& path : used) {
    if (words.empty() || !IsWithin(path, words.back())) words.push_back(path);
  }
  // The other tasks may use other files.
  return words.size() > words_max || used.size() > used_files(command).size()
             ? std::vector<std::string>{"."}
             : words;
}

// Each of the following functions returns its hint, or "".

std::string EmptySearch(const TaskToExplain& task) {
  const client::Result& result = task.result;
  if (result.status != pb::FAILED || result.code != 1 || !result.err.empty()) return "";
  const auto is_search = [](const std::string& word) {
    return word.ends_with("grep") || ("/" + word).ends_with("/rg");
  };
  const std::vector<std::string> words = WordsOfLastCommand(task.spec);
  const std::string cure =
      "; to count that as a success, add " + OptionToAdd(task.name_of, "--ok-exit", "1");
  if (std::ranges::any_of(words, is_search)) return "grep exits with 1 if it finds nothing" + cure;
  return std::ranges::count(words, "diff") > 0 ? "diff exits with 1 if the files differ" + cure
                                               : "";
}

std::string UnreadStdin(const TaskToExplain& task) {  // R290
  // The last phrase is that of xargs.
  if (!task.spec.has_unread_stdin() ||
      !Mentions(ErrorOf(task.result),
                {"bad file descriptor", "ebadf", "stdin", "standard input", "error closing file"}))
    return "";
  return "the command did not get your stdin; add --stdin, or </dev/null for an empty input";
}

std::string OtherUser(const TaskToExplain& task) {
  const client::Result& result = task.result;
  // These are the words of the C library and of Java.
  const bool was_denied =
      result.status == pb::NOT_STARTED
          ? result.note == pb::LACKS_FILES && !PodLacksDirectory(result)
          : Mentions(ErrorOf(result), {"permission denied", "not permitted", "accessdenied"});
  if (!was_denied || task.workers == nullptr) return "";
  const std::string owner =
      task.spec.owner().empty() ? task.workers->Submitter() : task.spec.owner();
  const bool is_confined = task.spec.is_confined() || task.workers->HasConfinedTicket();
  if (is_confined && ShowsRefusedPath(ErrorOf(result))) return ConfinedHint(owner);
  const pb::CommandReply& status = task.workers->Members();
  const auto worker = std::ranges::find(status.members(), result.worker, &pb::Member::number);
  if (worker == status.members().end() || worker->user().empty() || worker->user() == owner)
    return "";
  std::string text = absl::StrCat("tasks run as the worker's user ", worker->user(), ", not as ",
                                  owner, ". Give that user access to the files");
  if (task.name_of("--send").empty()) return text;
  return absl::StrCat(text, ", or copy them with ", TextToAdd(task.name_of, "--send", "FILE"),
                      " and ", TextToAdd(task.name_of, "--return", "PATTERN"));
}

std::string MissingModule(const TaskToExplain& task) {
  if (task.workers == nullptr || task.spec.has_software()) return "";
  // pytest prints its errors to stdout.
  const std::string text = ErrorOf(task.result) + task.result.out;
  if (!Mentions(text, {"modulenotfounderror", ": no module named "})) return "";
  return "a host lacks a Python module; to send your conda environment or venv with the tasks, "
         "add " +
         TextToAdd(task.name_of, "--software", "DIR");
}

std::string LimitOfContainer(const TaskToExplain& task) {
  if (task.spec.software().image().empty() || task.result.status != pb::FAILED) return "";
  const std::string error = ErrorOf(task.result);
  if (Mentions(error, {"no such file", "read-only file system", "nonexistent"})) {
    return "a container sees only the task's directory and the temporary folders of its host, also "
           "through a link; name further folders with " +
           task.name_of("--mount") + ", or copy files with " + task.name_of("--send");
  }
  if (Mentions(error, {": not found", "command not found"})) {
    return "the entry point of an image does not run; if it extends PATH, make it the command's "
           "first word";
  }
  if (!Mentions(error, {"permission denied"})) return "";
  return "a task in a container runs as the worker's user, not as root or as the image's user; let "
         "all users read the image's files";
}

std::string MissingFolder(const TaskToExplain& task) {
  const pb::Spec& spec = task.spec;
  if (task.result.note != pb::LACKS_FILES || spec.files().scratch() || task.workers == nullptr)
    return "";
  const std::string aim = "to run the tasks in a private folder, and copy their files, ";
  if (NamesKeys(task.name_of)) return aim + "remove scratch = false";
  const std::vector<std::string> words = WordsOfCommand(spec);
  const bool has_program =
      !words.empty() && words[0].starts_with("./") && !HasPlaceholder(words[0], RecipeOf(spec));
  std::error_code error;
  if (!std::filesystem::exists(JoinPath(spec.cwd(), has_program ? words[0] : "."), error))
    return "";
  const std::string sends = SendOptions(WordsToSend(task), spec);
  if (!sends.empty()) return aim + "add:" + sends;
  if (IsTool(spec.handler()) || spec.files().has_blocks() ||
      (spec.has_software() && !has_program) || PodLacksDirectory(task.result))
    return "to run the tasks in a folder that is deleted afterwards, add: --scratch";
  return aim + "add: --return .";
}

// Both the command and the error name the file, but the batch neither sends nor returns it.
std::string UnsentFile(const TaskToExplain& task) {
  const pb::Files& files = task.spec.files();
  if (!files.scratch()) return "";
  google::protobuf::RepeatedPtrField<std::string> patterns = files.sent();
  patterns.MergeFrom(files.common_paths());
  patterns.MergeFrom(files.checkpoints().paths());
  for (const std::string& pattern : files.returned()) {
    if (!CleanPath(pattern).value_or("").empty()) *patterns.Add() = pattern;
  }
  const auto named = ExpandPaths(patterns, RecipeOf(task.spec), task.payload, 1, ValuesAre::kPaths);
  const std::string error = ErrorOf(task.result);
  const auto is_missed = [&](const std::string& path) {
    const std::string clean = CleanPath(path).value_or("");
    const auto covers = [&clean](const std::string& other) {
      const std::string folder = CleanPath(other).value_or("");
      return folder.empty() || (clean + "/").starts_with(folder + "/");
    };
    return error.find(path) != std::string::npos && std::ranges::none_of(named, covers) &&
           !(task.was_sent && task.was_sent(clean));
  };
  std::vector<std::string> words = WordsForFiles(task.spec, task.payload, is_missed);
  if (words.empty()) return "";
  if (!NamesKeys(task.name_of)) {
    return "the error names a file that was not sent, and a retry cannot add it. If the tasks read "
           "it, repeat your command and add:" +
           SendOptions(words, task.spec);
  }
  for (std::string& word : words)
    word = PathText(HasPlaceholder(word, RecipeOf(task.spec)) ? word : WithEscapes(word));
  return "the error names a file that was not sent. If the tasks read it, add " +
         absl::StrJoin(words, ", ") + " to the key 'send'";
}

std::string ProgramWithoutPath(const TaskToExplain& task) {
  const std::vector<std::string> words = WordsOfCommand(task.spec);
  if (words.empty() || words[0].find('/') != std::string::npos) return "";
  const std::string error = ErrorOf(task.result);
  if (error.find(words[0]) == std::string::npos || !Mentions(error, {"not found"})) return "";
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(JoinPath(task.spec.cwd(), words[0]), ignored)) return "";
  return "PATH does not include the current directory; to run your file, write " +
         ShellQuote("./" + words[0]);
}

struct HintRule {
  const char* cause;
  std::string (*text_for)(const TaskToExplain&);
  const char* option = nullptr;  // A way that lacks this option does not get the hint.
  bool needs_new_batch = false;
};

constexpr HintRule kHintRules[] = {
    {.cause = "empty_search", .text_for = EmptySearch, .option = "--ok-exit"},
    {.cause = "unread_stdin", .text_for = UnreadStdin, .needs_new_batch = true},
    {.cause = "other_user", .text_for = OtherUser, .needs_new_batch = true},
    {.cause = "missing_module", .text_for = MissingModule, .option = "--software"},
    {.cause = "container", .text_for = LimitOfContainer, .option = "--mount"},
    {.cause = "no_path", .text_for = ProgramWithoutPath, .needs_new_batch = true},
    {.cause = "no_folder", .text_for = MissingFolder, .option = "--send", .needs_new_batch = true},
    {.cause = "unsent_file", .text_for = UnsentFile, .option = "--send", .needs_new_batch = true},
};

}  // namespace

std::vector<Problem> HintsFor(const TaskToExplain& task) {
  std::vector<Problem> hints;
  for (const HintRule& rule : kHintRules) {
    if (rule.option != nullptr && task.name_of(rule.option).empty()) continue;
    const std::string text = rule.text_for(task);
    if (!text.empty()) hints.push_back({rule.cause, Printable(text, kHintBytesMax)});
  }
  return hints;
}

bool NeedsNewBatch(const Problem& hint) {
  return std::ranges::any_of(kHintRules, [&hint](const HintRule& rule) {
    return rule.needs_new_batch && hint.cause == rule.cause;
  });
}

client::Result SampleOf(const client::Result& result) {
  const auto end_of = [](const std::string& text) {
    return text.substr(text.size() - std::min(text.size(), kSampleBytesMax));
  };
  client::Result sample;
  static_cast<client::ResultHead&>(sample) = result;
  sample.out = end_of(result.out);
  sample.err = end_of(result.err);
  sample.error_line = result.error_line;
  return sample;
}

}  // namespace fanmill::cli
