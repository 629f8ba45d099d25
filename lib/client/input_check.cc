#include "lib/client/input_check.h"

#include <fnmatch.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <filesystem>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "lib/command/named_words.h"
#include "lib/command/shell_quote.h"
#include "lib/command/template.h"
#include "lib/core/handlers.h"
#include "lib/core/printable.h"
#include "lib/files/paths.h"

namespace fanmill::client {
namespace {

bool UsesSharedFolder(const pb::Spec& spec) {
  return HasCommand(spec.handler()) && !spec.files().scratch();
}

std::string BelowDirectory(const std::string& directory, const std::string& path) {
  const std::string folder = RealPath(directory, ".");
  return path == folder ? "." : std::string(absl::StripPrefix(path, folder + "/"));
}

bool ExistsHere(const std::string& path) { return access(path.c_str(), F_OK) == 0; }

bool IsLeftOut(const pb::Spec& spec, const std::string& path) {
  return std::ranges::any_of(spec.files().excluded(), [&](const std::string& glob) {
    return PathPattern::OfExclude(glob).Matches(BelowDirectory(spec.cwd(), path)) !=
           PathPattern::Match::kNo;
  });
}

// Returns `path` or a file in it, if the pattern matches it from the folder `above`, or else "".
std::string FirstMatch(const pb::Spec& spec, const std::string& above, const std::string& text,
                       const std::string& path) {
  const absl::StatusOr<PathPattern> pattern = PathPattern::Parse(text);
  const auto matches = [&](const std::string& whole) {
    return pattern->Matches(whole.substr(above.size() + 1)) != PathPattern::Match::kNo;
  };
  if (!pattern.ok() || matches(path)) return path;
  if (text.find('/') == std::string::npos) return "";
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator next(path, error), end; !error && next != end;
       next.increment(error)) {
    if (matches(next->path()) && !IsLeftOut(spec, next->path())) return next->path();
  }
  return "";
}

}  // namespace

absl::StatusOr<InputCheck> InputCheck::Load(Cluster& cluster, pb::Spec& spec, bool sends,
                                            OptionName name) {
  InputCheck check;
  spec.clear_follows_no_returns();
  if (!spec.has_order() || spec.allow_stale()) return check;
  auto outputs = ReadEarlierOutputs(cluster, spec.order(), sends);
  if (!outputs.ok()) return outputs.status();
  spec.set_follows_no_returns(!outputs->has_returns);
  check.outputs_ = *std::move(outputs);
  check.sends_ = sends;
  check.name_ = name;
  return check;
}

std::set<uint32_t> InputCheck::Unsure(const pb::Spec& spec) const {
  std::set<uint32_t> batches;
  if (sends_ || ChecksTasks(spec)) batches = outputs_.may_return;
  if (sends_) batches.insert(outputs_.may_write.begin(), outputs_.may_write.end());
  return batches;
}

std::string InputCheck::Notice(const pb::Spec& spec) const {
  if (const std::set<uint32_t> unsure = Unsure(spec); sends_ && !unsure.empty()) {
    return absl::StrCat("the inputs are read now, although batch ", *unsure.rbegin(),
                        " has not ended. If it changes them, wait for it before you submit; if ",
                        "not, ", name_("--allow-stale"), " hides this notice");
  }
  if (sends_ && outputs_.unchecked != 0) {
    return absl::StrCat("the inputs may lack files that batch ", outputs_.unchecked,
                        " has returned, because it is deleted or too far back for a check; ",
                        name_("--allow-stale"), " hides this notice");
  }
  if (outputs_.unfetched == 0 || outputs_.has_fetch || !UsesSharedFolder(spec)) return "";
  return absl::StrCat("the files that batch ", outputs_.unfetched,
                      " returns stay in the cluster. If this batch needs them, fetch them before ",
                      "you submit it: ", FetchCommand(outputs_.unfetched));
}

absl::Status InputCheck::CheckSent(const pb::Spec& spec, const std::string& folder,
                                   const std::string& path) const {
  if (outputs_.paths.empty() || path.empty()) return absl::OkStatus();
  return Check(spec, PlaceOf(spec, folder, path), Use::kSent);
}

absl::Status InputCheck::CheckSoftware(const pb::Spec& spec) const {
  const std::string& image = spec.software().image();
  pb::Spec unfiltered;  // The spec excludes its software from the sent folders.
  unfiltered.set_cwd(spec.cwd());
  return CheckSent(unfiltered, "/", image.starts_with('/') ? image : spec.software().folder());
}

absl::Status InputCheck::CheckValues(const pb::Spec& spec, const std::string& path) const {
  return path.empty() ? absl::OkStatus() : Check(spec, RealPath(".", path), Use::kValues);
}

absl::Status InputCheck::CheckGlob(const pb::Spec& spec, const std::string& glob) const {
  const std::string start = glob.substr(
      0, HasWildcard(glob) ? glob.rfind('/', glob.find_first_of("*?[")) + 1 : glob.size());
  return Check(spec, PlaceOf(spec, spec.cwd(), WithoutEscapes(start)), Use::kValues);
}

bool InputCheck::ChecksTasks(const pb::Spec& spec) const {
  if (spec.files().scratch()) return !outputs_.paths.empty() && !spec.files().sent().empty();
  // The user may fetch the files before the start of a held batch.
  return outputs_.unfetched != 0 && !outputs_.has_fetch && UsesSharedFolder(spec) && !spec.hold();
}

absl::Status InputCheck::CheckTask(const pb::Spec& spec, std::string_view payload,
                                   uint64_t number) {
  absl::Status fresh;
  if (!ChecksTasks(spec)) return fresh;
  const Recipe recipe = RecipeOf(spec);
  for (const std::string& path :
       ExpandPaths(spec.files().sent(), recipe, payload, number, ValuesAre::kPaths)) {
    if (path.empty()) continue;
    fresh.Update(Check(spec, PlaceOf(spec, spec.cwd(), path), Use::kOwn));
  }
  if (spec.files().scratch()) return fresh;
  std::vector<std::string> argv(spec.argv().begin(), spec.argv().end());
  argv.emplace_back(payload.substr(0, PATH_MAX));
  if (!recipe.is_tool) argv = Template(recipe).Expand(payload, number, 1).argv;
  std::set<std::string> words;
  for (const NamedWord& word : NamedWords(argv)) {
    if (word.text.starts_with("--return-to")) return absl::OkStatus();  // The task fetches them.
    const bool is_new = words.insert(word.text).second && !last_words_.contains(word.text);
    if (is_new && !word.is_written) fresh.Update(CheckNamed(spec, word.text));
  }
  if (fresh.ok()) last_words_ = std::move(words);
  return fresh;
}

// A word that names no file here is either no path, or makes its task fail.
absl::Status InputCheck::CheckNamed(const pb::Spec& spec, const std::string& word) const {
  const std::string path = RealPath(spec.cwd(), word);
  if (ExistsHere(path)) {
    const bool is_directory = (RealPath(spec.cwd(), ".") + "/").starts_with(path + "/");
    return is_directory ? absl::OkStatus() : Check(spec, path, Use::kNamed);
  }
  if (word.find_first_of("*?[") == std::string::npos) return absl::OkStatus();
  const std::string start = path.substr(0, path.find_first_of("*?["));
  for (auto at = outputs_.paths.lower_bound(start);
       at != outputs_.paths.end() && at->first.starts_with(start); ++at) {
    if (fnmatch(path.c_str(), at->first.c_str(), FNM_PATHNAME) != 0) continue;
    if (absl::Status fresh = Check(spec, at->first, Use::kNamed); !fresh.ok()) return fresh;
  }
  return Check(spec, path, Use::kNamed);
}

absl::Status InputCheck::Check(const pb::Spec& spec, const std::string& path, Use use) const {
  const auto& paths = outputs_.paths;
  for (auto at = paths.lower_bound(path); at != paths.end() && at->first.starts_with(path); ++at) {
    if (at->first != path && at->first[path.size()] != '/') continue;
    for (const auto& [rest, output] : at->second) {
      const std::string inside = JoinPath(at->first, rest);
      if (!Concerns(output, use)) continue;
      if (inside == path) return Refusal(spec, path, output);
      // Stages often share a folder for their outputs, and write logs beside their sources.
      if (use == Use::kNamed && rest.empty() && !ExistsHere(inside)) continue;
      if (output.kind == Output::Kind::kWritten && path == outputs_.folders.at(output.batch))
        continue;
      if (!IsLeftOut(spec, inside)) return Refusal(spec, inside, output);
    }
  }
  for (std::string_view above = FolderOf(path); !above.empty(); above = FolderOf(above)) {
    const auto at = paths.find(std::string(above));
    if (at == paths.end()) continue;
    for (const auto& [rest, output] : at->second) {
      if (!Concerns(output, use) || !IsStaleInside(output, path, use)) continue;
      const std::string match = rest.empty() ? path : FirstMatch(spec, at->first, rest, path);
      if (!match.empty()) return Refusal(spec, match, output);
    }
  }
  return absl::OkStatus();
}

bool InputCheck::Concerns(const Output& output, Use use) {
  if (output.kind == Output::Kind::kReturned) return true;
  if (output.kind == Output::Kind::kWritten) return use != Use::kNamed;
  return use == Use::kSent || use == Use::kOwn;
}

// A batch with `--return .` leaves most files of its directory alone, so these get only the notice.
bool InputCheck::IsStaleInside(const Output& output, const std::string& path, Use use) const {
  if (output.kind != Output::Kind::kAnyBelow || !ExistsHere(path)) return true;
  return use == Use::kOwn && !outputs_.inputs.contains(path);
}

std::string InputCheck::FetchCommand(uint32_t batch) const {
  const std::string folder = BelowDirectory(".", outputs_.folders.at(batch));
  return absl::StrCat("fanmill results --return-to ", Printable(ShellQuote(folder), PATH_MAX), " ",
                      batch);
}

absl::Status InputCheck::Refusal(const pb::Spec& spec, const std::string& path,
                                 const Output& output) const {
  const uint32_t batch = output.batch;
  const std::string why =
      output.kind == Output::Kind::kWritten
          ? absl::StrCat("has yet to write it. Wait for it first: fanmill wait ", batch)
          : absl::StrCat(output.kind == Output::Kind::kReturned ? "returns" : "may return",
                         " it, and returned files stay in the cluster. Fetch them first: ",
                         FetchCommand(batch));
  return absl::InvalidArgumentError(
      absl::StrCat(PathText(BelowDirectory(spec.cwd(), path)), " would be out of date: batch ",
                   batch, " ", why, " (", name_("--allow-stale"),
                   " uses the file as it is). To pass files between stages, use fanmill pipeline"));
}

}  // namespace fanmill::client
