#include "lib/client/earlier_outputs.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "lib/client/await.h"
#include "lib/client/family.h"
#include "lib/client/result_reader.h"
#include "lib/client/returned_lists.h"
#include "lib/client/value_reader.h"
#include "lib/command/named_words.h"
#include "lib/command/template.h"
#include "lib/core/handlers.h"
#include "lib/core/status_macros.h"
#include "lib/core/task_numbers.h"
#include "lib/files/paths.h"
#include "lib/files/remote.h"
#include "lib/transfer/listing.h"
#include "lib/transfer/parcel.h"

namespace fanmill::client {
namespace {

using OutputKind = EarlierOutputs::Output::Kind;

constexpr size_t kIndirectBatchesMax = 256;
constexpr uint64_t kTasksExpandedMax = 100'000;
constexpr uint64_t kTasksSampled = 16;
constexpr size_t kPatternsPerFolderMax = 256;

absl::Status UnlessDeleted(const absl::Status& status) {
  return IsDeleted(status) ? absl::OkStatus() : status;
}

Duration SinceEpoch(const timespec& time) {
  return Seconds(time.tv_sec) + Micros(time.tv_nsec / 1000);
}

// A file that has changed after the end of its task was fetched, and perhaps edited since. A
// missing file of a batch that was read went to another folder.
bool IsFetched(const std::string& path, const pb::FileEntry& file, Duration ended, bool is_read) {
  struct stat status = {};
  if ((file.is_link() ? lstat : stat)(path.c_str(), &status) != 0) return is_read;
  const timespec changed = is_read ? status.st_ctim : status.st_mtim;  // A chmod fetches nothing.
  if (SinceEpoch(changed) > ended) return true;
  return file.is_link() ? LinkTargetAt(path) == file.content().name()
                        : HasContent(path, file.content());
}

// Adds the outputs of one batch.
class OutputsOfBatch {
 public:
  OutputsOfBatch(Cluster& cluster, uint32_t batch, const pb::Spec& spec, EarlierOutputs& outputs)
      : cluster_(cluster), batch_(batch), spec_(spec), outputs_(outputs) {}

  absl::Status Add(bool has_ended, bool sends, ValueReader& values) {
    const bool returns = ReturnsFiles(spec_);
    const bool writes = HasCommand(spec_.handler()) && !spec_.files().scratch() && !has_ended;
    if (!returns && !writes) return absl::OkStatus();
    outputs_.has_returns = outputs_.has_returns || returns;
    outputs_.folders[batch_] = RealPath(ReturnFolderOf(spec_), ".");
    const bool is_thorough = returns || sends;
    const absl::StatusOr<TaskEnds> read = is_thorough ? ReadEnds(cluster_, batch_) : TaskEnds();
    if (!UnlessDeleted(read.status()).ok()) return read.status();
    const TaskEnds ends = read.value_or(TaskEnds());
    absl::Status added =
        returns && read.ok() ? UnlessDeleted(AddUnfetched(ends)) : absl::OkStatus();
    if (!added.ok() || has_ended || ends.end.has_value()) return added;
    if (returns) outputs_.unfetched = batch_;
    if (writes) outputs_.may_write.insert(batch_);
    for (const std::string& path : spec_.files().common_paths()) AddInput(path);
    for (uint64_t task = 0; task < (is_thorough ? kTasksExpandedMax : kTasksSampled); ++task) {
      values.SkipTo(task);
      const absl::StatusOr<bool> is_stored = values.IsStored(task);
      if (!is_stored.ok()) return UnlessDeleted(is_stored.status());
      if (!*is_stored && values.has_read_all()) return absl::OkStatus();
      if (!*is_stored) break;
      const std::string payload = values.Of(task).value_or("");
      const uint64_t number = numbers_.NumberOf(task);
      for (const std::string& path :
           ExpandPaths(spec_.files().sent(), recipe_, payload, number, ValuesAre::kPaths)) {
        AddInput(path);
      }
      if (!ends.ok.Contains(task) && !ends.failed.Contains(task)) AddTask(payload, number);
    }
    if (returns) outputs_.may_return.insert(batch_);
    return absl::OkStatus();
  }

 private:
  absl::Status AddUnfetched(const TaskEnds& ends) {
    RangeSet unlisted = ends.ok;
    RangeSet all;
    all.Add(0, kTasksPerBatchMax);
    ResultReader reader(cluster_, batch_);
    reader.OnlyTasks(all);  // The results stay unread.
    const Duration submitted = Micros(static_cast<int64_t>(spec_.submitted_unix_us()));
    const auto take = [&](const ResultHead& result, const absl::StatusOr<pb::FileList>& list) {
      unlisted.Remove(result.task);
      if (!list.ok()) return;
      const Duration ended = std::max(submitted, result.start + result.run);
      for (const pb::FileEntry& file : list->files()) {
        if (IsFetched(JoinPath(ReturnFolderOf(spec_), file.path()), file, ended, ends.is_read))
          continue;
        Keep(file.path(), "", OutputKind::kReturned);
        outputs_.unfetched = batch_;
      }
    };
    RETURN_IF_ERROR(ReadReturnedLists(cluster_, batch_, reader, take));
    return reader.has_gaps() ? AddUnlisted(unlisted) : absl::OkStatus();
  }

  // The sink has deleted the lists of these tasks with their printed outputs. A file here that
  // matches a pattern, and is older than the batch, was not fetched to this folder. R189
  absl::Status AddUnlisted(const RangeSet& tasks) {
    ValueReader values(cluster_, batch_);
    std::set<std::string> patterns;
    if (spec_.files().returns_all()) return absl::OkStatus();  // It would match every file.
    for (const auto& [begin, end] : tasks.ranges()) {
      for (uint64_t task = begin; task < std::min(end, kTasksExpandedMax); ++task) {
        values.SkipTo(task);
        const absl::StatusOr<std::string> payload = values.Of(task);
        if (!payload.ok()) return payload.status();
        const auto own = ExpandPaths(spec_.files().returned(), recipe_, *payload,
                                     numbers_.NumberOf(task), ValuesAre::kLiteralInPatterns);
        patterns.insert(own.begin(), own.end());
      }
    }
    for (const std::string& text : patterns) {
      if (const auto pattern = PathPattern::Parse(text); pattern.ok())
        AddOld(*pattern, pattern->Literal());
    }
    return absl::OkStatus();
  }

  void AddOld(const PathPattern& pattern, const std::string& path) {
    const std::string whole = JoinPath(ReturnFolderOf(spec_), path);
    struct stat status = {};
    if (lstat(whole.c_str(), &status) != 0) return;
    if (S_ISDIR(status.st_mode)) {
      std::error_code error;
      for (std::filesystem::directory_iterator next(whole, error), end; !error && next != end;
           next.increment(error)) {
        AddOld(pattern, JoinPath(path, next->path().filename().string()));
      }
    } else if (std::cmp_less(SinceEpoch(status.st_ctim).count(), spec_.submitted_unix_us()) &&
               pattern.Matches(path) != PathPattern::Match::kNo) {
      Keep(path, "", pattern.Literal() == path ? OutputKind::kReturned : OutputKind::kLikely);
      outputs_.unfetched = batch_;
    }
  }

  void AddInput(const std::string& path) {
    outputs_.inputs.insert(PlaceOf(spec_, spec_.cwd(), path));
  }

  void AddTask(const std::string& payload, uint64_t number) {
    const pb::Files& files = spec_.files();
    for (const auto* patterns :
         {&files.returned(), &files.returned_failed(), &files.checkpoints().paths()}) {
      if (patterns == &files.returned() && files.returns_all()) continue;
      for (const std::string& pattern :
           ExpandPaths(*patterns, recipe_, payload, number, ValuesAre::kLiteralInPatterns)) {
        AddPattern(pattern);
      }
    }
    // Many batches without --return only print, so only a visible write justifies a refusal.
    if (files.returns_all()) outputs_.may_return.insert(batch_);
    const bool returns_written = returns_all_ || files.returns_all();
    if (files.scratch() && !returns_written) return;
    if (recipe_.is_tool) return;
    for (const NamedWord& word : NamedWords(command_.Expand(payload, number, 1).argv)) {
      if (word.text.starts_with("--return-to")) outputs_.has_fetch = true;
      if (returns_all_ && words_.insert(word.text).second) AddNamed(word.text);
      if (!word.is_written || word.text.starts_with("/dev/")) continue;
      Keep(word.text, "", returns_written ? OutputKind::kReturned : OutputKind::kWritten);
    }
  }

  // A private folder has only the sent files, so any other path in the command is an output.
  void AddNamed(const std::string& word) {
    if (CleanPath(word).value_or("").empty()) return;
    const std::string path = PlaceOf(spec_, spec_.cwd(), word);
    for (std::string_view above = path; !above.empty(); above = FolderOf(above)) {
      if (outputs_.inputs.contains(std::string(above))) return;
    }
    Keep(word, "", OutputKind::kLikely);
  }

  void AddPattern(const std::string& text) {
    const absl::StatusOr<PathPattern> pattern = PathPattern::Parse(text);
    if (!pattern.ok()) return;
    const std::string literal = pattern->Literal();
    std::string rest = pattern->has_wildcard() ? CleanPath(text).value_or("") : "";
    for (std::string_view left = literal; !left.empty(); left = FolderOf(left)) {
      rest.erase(0, rest.find('/') + 1);
    }
    const bool is_all = literal.empty() && rest.find_first_not_of("*/") == std::string::npos;
    returns_all_ = returns_all_ || is_all;
    if (is_all || rest.find('/') != std::string::npos) outputs_.may_return.insert(batch_);
    Keep(literal, rest, is_all ? OutputKind::kAnyBelow : OutputKind::kReturned);
  }

  void Keep(const std::string& path, const std::string& rest, OutputKind kind) {
    auto& patterns = outputs_.paths[PlaceOf(spec_, ReturnFolderOf(spec_), path)];
    if (patterns.size() < kPatternsPerFolderMax) {
      auto& kept = patterns.insert({rest, {batch_, kind}}).first->second;
      if (kind == OutputKind::kReturned && kept.kind != kind) kept = {batch_, kind};
    } else {
      outputs_.may_return.insert(batch_);
    }
  }

  Cluster& cluster_;
  const uint32_t batch_;
  const pb::Spec& spec_;
  EarlierOutputs& outputs_;
  const Recipe recipe_ = RecipeOf(spec_);
  const Template command_{recipe_};
  const TaskNumbers numbers_{spec_.numbers()};
  std::set<std::string> words_;  // of the commands so far
  bool returns_all_ = false;
};

void AddAwaited(const pb::Order& order, uint32_t retry_of, std::vector<uint32_t>& batches) {
  const auto add = [&batches](uint32_t batch) {
    if (batch != 0 && std::ranges::count(batches, batch) == 0) batches.push_back(batch);
  };
  std::ranges::for_each(order.after(), add);
  std::ranges::for_each(order.after_any(), add);
  add(order.after_each());
  add(retry_of);
}

}  // namespace

std::string RealPath(const std::string& folder, const std::string& path) {
  std::error_code error;
  const auto whole = std::filesystem::absolute(std::filesystem::path(folder) / path, error);
  std::string real = std::filesystem::weakly_canonical(whole, error);
  if (error) real = whole.lexically_normal();
  if (real.ends_with('/')) real.pop_back();
  return real;
}

std::string PlaceOf(const pb::Spec& spec, const std::string& folder, const std::string& path) {
  const std::string clean = spec.files().has_remote() ? CleanPath(path).value_or("") : "";
  const RemoteFolder* const remote = RemoteFolderOf(spec.files().remote(), clean);
  return remote != nullptr ? UrlOf(*remote, clean) : RealPath(folder, path);
}

absl::StatusOr<EarlierOutputs> ReadEarlierOutputs(Cluster& cluster, const pb::Order& order,
                                                  bool sends) {
  EarlierOutputs outputs;
  std::vector<uint32_t> batches;  // the nearest first
  AddAwaited(order, 0, batches);
  const size_t most = batches.size() + kIndirectBatchesMax;
  for (size_t i = 0; i < std::min(batches.size(), most); ++i) {
    const uint32_t batch = batches[i];
    const absl::StatusOr<BatchStatus> status = StatusOfNew(cluster, batch);
    if (absl::IsUnavailable(status.status())) return status.status();
    if (!status.ok()) continue;
    ValueReader values(cluster, batch);
    const absl::StatusOr<pb::Spec> spec = values.ReadSpec();
    if (!UnlessDeleted(spec.status()).ok()) return spec.status();
    if (!spec.ok() || (status->progress.results_dropped() && ReturnsFiles(*spec)))
      outputs.unchecked = batch;
    // This user can neither see nor fetch the files of another owner's private batch. R296
    if (!spec.ok() || !values.access().ok()) {
      AddAwaited(status->progress.order(), status->progress.retry_of(), batches);
      continue;
    }
    absl::Status added =
        OutputsOfBatch(cluster, batch, *spec, outputs).Add(status->ended(), sends, values);
    if (!added.ok()) return added;
    const bool goes_on = !spec->follows_no_returns() || (sends && status->phase != pb::DONE);
    AddAwaited(goes_on ? spec->order() : pb::Order(), spec->retry_of(), batches);
  }
  if (batches.size() > most) outputs.unchecked = batches[most];
  outputs.has_returns = outputs.has_returns || batches.size() > most;
  return outputs;
}

}  // namespace fanmill::client
