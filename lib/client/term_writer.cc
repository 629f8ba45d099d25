#include "lib/client/term_writer.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cmath>
#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <set>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "lib/client/own_secrets.h"
#include "lib/core/duration_text.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"
#include "lib/core/retry_on.h"
#include "lib/core/size_text.h"
#include "lib/files/paths.h"
#include "lib/files/remote.h"
#include "lib/os/process.h"
#include "lib/software/environment.h"
#include "lib/software/members.h"

namespace fanmill::client {
namespace {

std::vector<std::string> AtCommas(const std::string& text) { return absl::StrSplit(text, ','); }

// The kernel resolves "..", because a link may precede it.
std::string AbsolutePathOf(const std::string& typed) {
  std::error_code error;
  std::filesystem::path path = std::filesystem::absolute(typed, error);
  if (std::count(path.begin(), path.end(), "..") > 0)
    path = std::filesystem::weakly_canonical(path, error);
  return (path / "").lexically_normal().parent_path();
}

bool IsSifFile(const std::string& path) {
  constexpr size_t kMagicOffset = 32;
  constexpr std::string_view kMagic = "SIF_MAGIC";
  return ReadStart(path, kMagicOffset + kMagic.size()).find(kMagic) == kMagicOffset;
}

// Returns N for "1/N", and the largest N with N * x <= 1 for a decimal x. Returns 0 for any other
// text, and if N is out of range. R240
uint32_t ParseShares(absl::string_view text) {
  constexpr double kRoundingError = 1e-9;  // A program may print 1/11 as 0.09090909090909091.
  const bool is_ratio = absl::ConsumePrefix(&text, "1/");
  double number = 0;
  if (text.find_first_not_of(is_ratio ? "0123456789" : "0123456789.") != absl::string_view::npos ||
      !absl::SimpleAtod(text, &number) || number == 0) {
    return 0;
  }
  const double shares = is_ratio ? number : std::floor(1 / number + kRoundingError);
  return shares >= 2 && shares <= kSharesMax ? static_cast<uint32_t>(shares) : 0;
}

}  // namespace

bool IsImagePath(const std::string& word, const std::string& folder) {
  const std::string path = absl::StrCat(folder, "/", word);
  // A file without an extension may be a program that has the name of its image.
  if (IsSifFile(path) || (word.find('.') != word.npos && !ReadStart(path, 1).empty())) return true;
  return (word.ends_with(".sif") && word.find("://") == word.npos) || word.starts_with('/') ||
         word.starts_with('.') || word.ends_with('/') ||
         access((path + "/.singularity.d").c_str(), F_OK) == 0;
}

template <typename... Parts>
void TermWriter::Fail(const Parts&... parts) {
  if (error_.empty()) error_ = absl::StrCat(parts...);
}

int64_t TermWriter::Number() {
  std::string digits = value();
  const std::string why = term_.CheckRange(digits);
  if (why.empty()) return std::stoll(digits);
  Fail(name_(term_.name), ": ", why);
  return 0;
}

uint64_t TermWriter::DurationUs() {
  if (const std::optional<Duration> duration = ParseDuration(value())) return duration->count();
  Fail(Shown(value()),
       " is not a duration (expected a value such as 50ms, 1.5s, 1h30m, 2d or 01:30:00, up to 10 "
       "years)");
  return 0;
}

uint64_t TermWriter::LimitUs() {
  const uint64_t limit = DurationUs();
  if (limit == 0) Fail(Shown(value()), " is not possible; omit the option for no limit");
  return limit;
}

void TermWriter::WriteTimeout(pb::Spec& spec) {
  absl::string_view digits = value();
  const bool is_percent = absl::ConsumeSuffix(&digits, "%");
  spec.set_timeout_us(is_percent ? 0 : LimitUs());
  spec.clear_timeout_percent();
  if (!is_percent) return;
  uint32_t percent = 0;
  if (!absl::SimpleAtoi(digits, &percent) || percent <= 100 || percent > kTimeoutPercentMax) {
    Fail(Shown(value()), ": a percentage of the median run time must be above 100% and at most ",
         kTimeoutPercentMax, "%, such as 200%");
  } else if (IsTool(spec.handler())) {
    Fail(Shown(value()), ": a tool needs a duration, such as 30s");
  } else if (spec.handler() != "exec") {
    Fail(Shown(value()), " works only with COMMAND: ", name_("--handler"), " ", spec.handler(),
         " takes a duration");
  }
  spec.set_timeout_percent(percent);
}

void TermWriter::WriteOkExit(pb::Spec& spec) {
  if (spec.handler() != "exec") {
    return Fail(Shown(value()), " works only with a command that starts for each task; remove it");
  }
  RangeSet codes;
  for (const std::string& word : AtCommas(value())) {
    if (AddExitCodes(word, 0, codes)) continue;
    return Fail(Shown(value()), " is not a list of exit codes from 0 to ", kExitCodeMax,
                ", such as 1 or 1,3-5");
  }
  codes.Remove(0);
  spec.clear_ok_exit();
  if (!codes.empty()) *spec.mutable_ok_exit() = codes.Pack();
}

void TermWriter::WriteRetryOn(pb::Spec& spec) {
  std::string why;
  const auto on = RetryOn::Parse(value(), &why);
  if (!on) return Fail(Shown(value()), ": ", why);
  on->PackInto(spec);
}

void TermWriter::WriteRetryDelay(pb::Spec& spec) {
  const std::vector<std::string> parts = AtCommas(value());
  const std::optional<Duration> first = ParseDuration(parts.front());
  const std::optional<Duration> most = ParseDuration(parts.back());
  if (parts.size() > 2 || !first || !most) {
    return Fail(Shown(value()),
                " is not a duration: write 2s to wait 2 s each time, or 100ms,10s to double the "
                "wait each time, up to 10 s");
  }
  if (*most < *first) Fail(Shown(value()), ": the longest delay must come last, as in 100ms,10s");
  spec.set_retry_delay_us(first->count());
  spec.set_retry_delay_max_us(most->count());
}

// R294
void TermWriter::WriteCheckpoints(pb::Spec& spec) {
  RequireCommand(spec);
  if (spec.retry_of() != 0) {
    Fail(name_(term_.name), ": a retry has the checkpoints of the old batch; remove the option, ",
         "or submit the command again");
  }
  for (const std::string& pattern : values_) {
    const absl::Status clean = CleanPath(pattern).status();
    if (!clean.ok()) Fail(name_(term_.name), ": ", clean.message());
    if (LooksLikeUrl(pattern))
      Fail(Shown(pattern), " is a URL; name a path in the task's folder, such as out/ckpt");
  }
  spec.mutable_files()->set_scratch(true);
  pb::Checkpoints& checkpoints = *spec.mutable_files()->mutable_checkpoints();
  checkpoints.mutable_paths()->Assign(values_.begin(), values_.end());
  checkpoints.set_lineage(RandomId());
}

void TermWriter::WriteCheckpointInterval(pb::Spec& spec) {
  if (!spec.files().has_checkpoints())
    return Fail(name_(term_.name), " requires ", name_("--checkpoint"));
  const uint64_t every_us = DurationUs();
  if (every_us == 0) Fail(Shown(value()), " is not possible; give a duration such as 10s");
  spec.mutable_files()->mutable_checkpoints()->set_every_us(every_us);
}

void TermWriter::WriteHalt(pb::Spec& spec) {
  spec.clear_halt();
  if (value() == "never") return;
  pb::Halt& halt = *spec.mutable_halt();
  absl::string_view rest = value();
  halt.set_now(absl::ConsumePrefix(&rest, "now,"));
  const bool has_when = halt.now() || absl::ConsumePrefix(&rest, "soon,");
  halt.set_on_ok(absl::ConsumePrefix(&rest, "success="));
  const bool has_why = halt.on_ok() || absl::ConsumePrefix(&rest, "fail=");
  const bool is_percent = absl::ConsumeSuffix(&rest, "%");
  uint64_t number = 0;
  const bool has_number = rest.find_first_not_of("0123456789") == absl::string_view::npos &&
                          absl::SimpleAtoi(rest, &number) && number > 0 &&
                          !(is_percent && number > 100);
  if (!has_when || !has_why || !has_number) {
    return Fail(Shown(value()),
                " is not WHEN,WHY=N: write soon,fail=1 to start no more tasks after the first "
                "failure, now,fail=10% to kill the running tasks when 10% have failed, "
                "now,success=1 to stop at the first success, or never. N is at least 1, and at "
                "most 100 before a %");
  }
  is_percent ? halt.set_percent(static_cast<uint32_t>(number)) : halt.set_count(number);
}

// The spec has no directory if the current one is gone.
void TermWriter::WriteDirectory(pb::Spec& spec) {
  if (!HasCommand(spec.handler())) return;
  spec.clear_directory();
  std::error_code error;
  spec.set_cwd(std::filesystem::absolute(value(), error).lexically_normal().string());
  if (error) spec.clear_cwd();  // The current directory is gone, and the caller reports that.
}

void TermWriter::WriteEnvironment(pb::Spec& spec) {
  ReplaceSoftware(spec).set_folder(AbsolutePathOf(value()));
  const std::string why = WhyNoEnvironment(spec.software().folder());
  if (!why.empty()) Fail(Shown(value()), ": ", why);
}

// An absolute path that is missing here may be a folder of the hosts.
void TermWriter::WriteImage(pb::Spec& spec) {
  const std::string& word = value();
  const bool is_file = word.ends_with(".sif");
  const bool is_path = IsImagePath(word, ".");
  const auto mounts = spec.software().mounts();
  ReplaceSoftware(spec).set_image(is_path ? AbsolutePathOf(word) : word);
  *spec.mutable_software()->mutable_mounts() = mounts;
  if (word.empty() || word.starts_with('-') || word.size() >= PATH_MAX ||
      std::ranges::any_of(word, absl::ascii_iscntrl)) {
    Fail(Shown(word), " is not an image (expected a name such as lab:7, a .sif file or a folder)");
  } else if (is_path && (is_file || !word.starts_with('/')) && access(word.c_str(), R_OK) != 0) {
    const std::string why = ErrorText(errno);
    Fail(Shown(word), ": ", why, "; check the path of the image");
  } else if (std::error_code error;
             is_path && std::filesystem::is_regular_file(word, error) && !IsSifFile(word)) {
    Fail(Shown(word),
         " is not a SIF file; create one with apptainer build, or give the name of an image");
  }
}

// An absolute path that is missing here may exist on the hosts.
void TermWriter::WriteMounts(pb::Spec& spec) {
  if (spec.software().image().empty())
    return Fail(name_(term_.name), " requires ", name_("--container"));
  spec.mutable_software()->clear_mounts();
  for (const std::string& word : values_) {
    const std::string path = AbsolutePathOf(word);
    const bool is_missing = access(word.c_str(), F_OK) != 0;
    if (path.size() <= 1 || std::ranges::any_of(word + path, absl::ascii_iscntrl) ||
        (is_missing && word.find(':') != word.npos)) {
      Fail(Shown(word), " cannot be mounted (expected one path below /, such as /data)");
    } else if (is_missing && !word.starts_with('/')) {
      Fail(Shown(word), " does not exist; correct it, or give its absolute path on the hosts");
    }
    spec.mutable_software()->add_mounts(path);
  }
}

void TermWriter::RequireCommand(const pb::Spec& spec) {
  if (!HasCommand(spec.handler())) {
    Fail(name_(term_.name), " needs a command or a tool; it does not work with ",
         name_("--handler"));
  }
}

pb::Software& TermWriter::ReplaceSoftware(pb::Spec& spec) {
  RequireCommand(spec);
  spec.clear_software();
  return *spec.mutable_software();
}

void TermWriter::DropNamedVariables(pb::Spec& spec) const {
  const auto name_of = [](std::string_view entry) { return entry.substr(0, entry.find('=')); };
  for (const std::string& old : std::exchange(*spec.mutable_env(), {})) {
    if (std::ranges::count(values_, name_of(old), name_of) == 0) spec.add_env(old);
  }
  for (const std::string& old : std::exchange(*spec.mutable_weak_env(), {})) {  // R200
    if (std::ranges::count(values_, name_of(old), name_of) == 0) spec.add_weak_env(old);
  }
}

// The spec keeps its other secrets.
void TermWriter::WriteSecrets(pb::Spec& spec) {
  RequireCommand(spec);
  DropNamedVariables(spec);
  std::set<std::string> names(values_.begin(), values_.end());
  names.insert(spec.secrets().begin(), spec.secrets().end());
  spec.mutable_secrets()->Assign(names.begin(), names.end());
  if (const auto read = ReadOwnSecrets(spec, name_); !read.ok()) Fail(read.status().message());
}

// The spec keeps its variables with other names.
void TermWriter::WriteVariables(pb::Spec& spec) {
  DropNamedVariables(spec);
  for (const std::string& variable : values_) {
    if (variable.find('=') != std::string::npos && variable[0] != '=') {
      spec.add_env(variable);
    } else if (const char* current = std::getenv(variable.c_str())) {
      spec.add_env(absl::StrCat(variable, "=", current));
    } else {
      Fail(Shown(variable), ": the variable is not set; set it, or use ", name_(term_.name),
           " NAME=VALUE");
    }
  }
}

void TermWriter::WriteName(pb::Spec& spec) {
  if (value().size() > kNameBytesMax) {
    Fail(name_(term_.name), ": the name must have at most ", kNameBytesMax, " bytes");
  }
  if (!IsUtf8(value())) {
    Fail(name_(term_.name), ": the name '", Printable(value(), kTypedBytesShown),
         "' is not UTF-8 text");
  }
  if (!value().empty()) spec.set_name(value());
}

void TermWriter::WriteMemory(pb::Needs& needs) {
  const std::vector<std::string> parts = AtCommas(value());
  for (const std::string& part : parts) {
    if (ParseSize(part + "G").has_value()) {
      const absl::string_view number = absl::StripAsciiWhitespace(part);
      return Fail(Shown(value()), ": a size needs a unit (K, M, G or T), such as ", number, "M or ",
                  number, "G");
    }
  }
  const std::optional<uint64_t> first = ParseSize(parts.front());
  const std::optional<uint64_t> largest = ParseSize(parts.back());
  if (parts.size() > 2 || !first.has_value() || !largest.has_value()) {
    return Fail("invalid ", Shown(value()), " (expected a size from 1K to ",
                FormatSize(kMemoryBytesMax),
                " such as 8G, or a first and a largest size such as 8G,32G)");
  }
  if (*largest < *first) {
    return Fail(Shown(value()), ": the largest size must come last, as in ", FormatSize(*largest),
                ",", FormatSize(*first));
  }
  needs.set_memory_bytes(*first);
  needs.set_memory_max_bytes(*largest > *first ? *largest : 0);
}

void TermWriter::WriteItems(pb::Needs& needs) {
  needs.clear_items();
  for (const std::string& list : values_) {
    for (const std::string& item : AtCommas(list)) {
      if (const std::string why = AddItem(item, needs); !why.empty()) Fail(Shown(list), ": ", why);
    }
  }
}

std::string TermWriter::AddItem(const std::string& text, pb::Needs& needs) const {
  const size_t equals = text.find('=');
  const std::string name = text.substr(0, equals);
  const std::string digits = equals == std::string::npos ? "1" : text.substr(equals + 1);
  if (!IsResourceName(name)) return WhyNoResource(name);
  const uint32_t shares = ParseShares(digits);
  uint32_t count = 1;
  if (shares == 0 && (!absl::SimpleAtoi(digits, &count) || count == 0 || count > kItemsMax)) {
    return absl::StrCat("the count must be a number from 1 to ", kItemsMax,
                        " without a fraction, as in ", name, "=2, or a share 1/N with N from 2 to ",
                        kSharesMax, ", as in ", name, "=1/4 or ", name, "=0.25");
  }
  if (std::ranges::count(needs.items(), name, &pb::Amount::name) > 0) {
    return absl::StrCat(name, " is named twice; name it once, with a count such as ", name, "=2");
  }
  if (static_cast<size_t>(needs.items_size()) == kResourcesMax) {
    return absl::StrCat("a task can need at most ", kResourcesMax, " kinds of resources");
  }
  if (const pb::Amount* other = FindShare(needs); other != nullptr && shares != 0) {
    return absl::StrCat(
        "a task can share only one resource; ask for whole items of the others, as in ",
        TypedAmount(*other), ",", name, "=1");
  }
  pb::Amount& amount = *needs.add_items();
  amount.set_name(name);
  amount.set_count(count);
  amount.set_shares(shares);
  return "";
}

std::string TermWriter::WhyNoResource(const std::string& name) const {
  const std::string lower = absl::AsciiStrToLower(name);
  for (const auto& [reserved, option] : {std::pair<const char*, const char*>(kScarceCpus, "--cpus"),
                                         {kScarceMemory, "--memory"},
                                         {kScarceTime, "--expect"},
                                         {kScarceTags, "--on"}}) {
    if (lower != reserved) continue;
    return absl::StrCat("the name ", lower, " is reserved; use ", name_(option), " instead");
  }
  if (IsResourceName(lower)) return "the name must be in lower case: write " + lower;
  return absl::StrCat("expected NAME or NAME=COUNT, such as gpu=2; a name starts with a letter, ",
                      "and has at most ", kResourceNameBytesMax,
                      " lower-case letters, digits and '_'");
}

void TermWriter::WriteOn(pb::Needs& needs) {
  needs.clear_on();
  for (const std::string& list : values_) AddTags(list, *needs.add_on()->mutable_any());
}

void TermWriter::WriteNotOn(pb::Needs& needs) {
  needs.clear_not_on();
  for (const std::string& list : values_) AddTags(list, *needs.mutable_not_on());
}

void TermWriter::AddTags(const std::string& list,
                         google::protobuf::RepeatedPtrField<std::string>& tags) {
  for (const std::string& tag : AtCommas(list)) {
    if (!IsTag(tag) || !IsUtf8(tag)) {
      return Fail("invalid ", Shown(list),
                  " (expected tags, hosts or names of workers such as ssd,node7, each of at most ",
                  kNameBytesMax, " bytes of UTF-8, without spaces)");
    }
    *tags.Add() = tag;
  }
}

std::string TermWriter::Shown(const std::string& text) const {
  return absl::StrCat(name_(term_.name), " '", Printable(text, kTypedBytesShown), "'");
}

}  // namespace fanmill::client
