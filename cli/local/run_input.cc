#include "cli/local/run_input.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "cli/local/embedded_cluster.h"
#include "cli/local/reopened_batch.h"
#include "cli/local/resume_hint.h"
#include "lib/command/values.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr size_t kValueShownBytesMax = 60;
constexpr Duration kLookAgain = Seconds(1);
constexpr Duration kLookForRoomEvery = Millis(10);

// A terminal, /dev/null and nothing at all give no values.
bool StdinGives() {
  struct stat status = {};
  if (fstat(STDIN_FILENO, &status) != 0) return false;
  const bool null = S_ISCHR(status.st_mode) && status.st_rdev == makedev(1, 3);
  return !null && isatty(STDIN_FILENO) == 0;
}

std::string Shown(std::string_view payload, bool packed) {
  std::string text(payload);
  if (const auto values = packed ? UnpackValues(payload) : std::nullopt; values.has_value()) {
    text.clear();
    for (const std::string_view value : *values) text.append(text.empty() ? "" : " ").append(value);
  }
  return absl::StrCat("'", Printable(text, kValueShownBytesMax), "'");
}

std::string TimeText(int64_t mtime_ns) {
  return absl::FormatTime("%Y-%m-%d %H:%M:%E3S", absl::FromUnixNanos(mtime_ns),
                          absl::LocalTimeZone());
}

// The source's next task, or its end, however long that takes.
absl::StatusOr<Got> Await(TaskSource& source, TaskSource::Task& task) {
  while (true) {
    absl::StatusOr<Got> got = source.Next(kLookAgain, task);
    if (!got.ok() || *got != Got::kNothingYet) return got;
  }
}

// Whether its file is there and may be another than it was. Where all of it had been read, it need
// not be there any more.
bool MayDiffer(const RunOrder& order) {
  if (!order.facts.file.has_value()) return false;
  const std::optional<FileFacts> is = FileFacts::Of(order.options.batch.file);
  return is.has_value() && *is != *order.facts.file;
}

// The user gives up the values that the run had not read. Older runs do so without being asked.
bool MayEndEarly(const RunOrder& order) {
  return order.facts.rules < InputRules::kFifth || order.options.batch.file == "/dev/null";
}

std::string NameOfInput(const RunOptions& options) {
  return options.ReadsStdin() ? "stdin" : Printable(options.batch.file, kValueShownBytesMax);
}

}  // namespace

absl::StatusOr<RunInput> RunInput::Begin(const RunOptions& options, pb::Spec& spec) {
  absl::StatusOr<TaskSource> source = TaskSource::Open(options.batch, spec);
  if (!source.ok()) return source.status();
  if (!options.batch.expect_from.empty()) {
    absl::Status read =
        source->ExpectJoblog(options.batch.expect_from, options.output.joblog, spec);
    if (!read.ok()) return read;
  }
  RunInput input;
  if (options.batch.pipe.stream && !options.batch.dry_run) {
    input.blocks_ = std::make_unique<BlockFeeder>(*std::move(source), NameOfInput(options),
                                                  BlockFeeder::Earlier());
  } else {
    input.source_ = *std::move(source);
  }
  return input;
}

absl::StatusOr<RunInput> RunInput::GoOn(const RunOrder& order, const RunProgress& shown,
                                        pb::Spec& spec, TaskValues& values) {
  RunInput input;
  const std::string manifest = JournalIn(order.kept->path(), kManifest);
  absl::StatusOr<KeptBatch> kept =
      ReadKeptValues(manifest, order.facts.durability, order.facts.token, {});
  if (!kept.ok()) return kept.status();
  input.kept_ = *kept;
  if (LacksTasks(*kept, shown)) {
    order.kept->TellOfLoss();
    return absl::DataLossError(absl::StrCat(
        manifest,
        " has lost tasks of this run; check the disk. If you resume the run again, it runs all of "
        "its tasks, including those that had finished"));
  }
  input.over_ = kept->number == 0 && shown.batch != 0;
  spec.set_packed(order.facts.packed);
  spec.mutable_names()->Assign(order.facts.names.begin(), order.facts.names.end());
  const PipeOptions& pipe = order.options.batch.pipe;
  if (order.facts.round > 1) {
    auto failed = FailedTasksFile::Read(order.kept->FailedOf(order.facts.round - 1));
    if (!failed.ok()) return failed.status();
    if (order.KeepsNumbers()) *spec.mutable_numbers() = PackNumbers(*failed);
    input.again_ = *std::move(failed);
  } else if (!input.over_ && !pipe.any()) {
    absl::Status opened = !kept->sealed      ? input.OpenSource(order, spec)
                          : MayDiffer(order) ? input.TakeAddedValues(order, spec)
                                             : absl::OkStatus();
    if (!opened.ok()) return opened;
  }
  const absl::Status same = pipe.stream ? input.ResumeBlocks(order, spec, values)
                            : pipe.part ? input.ResumeParts(order, spec, values)
                                        : input.Compare(order, spec, values);
  if (!same.ok()) return same;
  return input;
}

absl::Status RunInput::ResumeBlocks(const RunOrder& order, pb::Spec& spec, TaskValues& values) {
  BlockFeeder::Earlier earlier;
  KeptValues kept;
  kept.on_task = [&](uint64_t task, std::string_view payload) {
    values.Add(task, payload);
    earlier.tasks.push_back({task + 1, std::string(payload)});
    return absl::OkStatus();
  };
  const absl::StatusOr<KeptBatch> read = ReadKeptValues(
      JournalIn(order.kept->path(), kManifest), order.facts.durability, order.facts.token, kept);
  if (!read.ok() || over_) return read.status();
  const auto batch = ReopenedBatch::Read(order.kept->path(), order.facts.durability, kept_.number);
  if (!batch.ok()) return batch.status();
  earlier.ended = batch->EndedTasks();
  earlier.takes_more = !kept_.sealed && !again_.has_value();
  if (again_.has_value()) earlier.tasks = *again_;
  if (!earlier.takes_more && earlier.ended.size() >= earlier.tasks.size()) return absl::OkStatus();
  const std::string& file = order.options.batch.file;
  if (order.options.ReadsStdin() ? !StdinGives() : IsPassedList(file) && !HasPassedList(file)) {
    return absl::InvalidArgumentError(
        "a run of --pipe does not store its input, so it needs the same input again: send all of "
        "it to stdin, or name it with -a");
  }
  if (absl::Status opened = OpenSource(order, spec); !opened.ok()) return opened;
  blocks_ = std::make_unique<BlockFeeder>(*std::exchange(source_, std::nullopt),
                                          NameOfInput(order.options), std::move(earlier));
  return blocks_->SkipEnded();
}

// The tasks of --pipe-part name bytes of the file, so the file must not have changed at all.
absl::Status RunInput::ResumeParts(const RunOrder& order, pb::Spec& spec, TaskValues& values) {
  if (order.has_new_list) {
    return absl::InvalidArgumentError(
        "the tasks of --pipe-part read the file that the run started with: remove -a");
  }
  if (MayDiffer(order) && HasChangedPartFile(order.options.batch, order.facts))
    return Changed(order, "--pipe-part needs the same file");
  if (absl::Status opened = OpenSource(order, spec); !opened.ok()) return opened;
  if (over_ || again_.has_value()) source_.reset();  // Only the spec was needed.
  return Compare(order, spec, values);
}

// Whether the file has values behind those that the run had read, which are the same.
absl::StatusOr<bool> RunInput::HasMoreValues(const RunOrder& order, pb::Spec spec) {
  if (absl::Status opened = OpenSource(order, spec); !opened.ok()) return opened;
  TaskValues unused;
  if (absl::Status same = Compare(order, spec, unused); !same.ok()) return same;
  TaskSource::Task more;
  const absl::StatusOr<Got> got = Await(*source_, more);
  if (!got.ok()) return got.status();
  return *got != Got::kEnd;
}

// All values had been read, and the file has changed since. Lists grow, so more values behind the
// old ones are added to the run.
absl::Status RunInput::TakeAddedValues(const RunOrder& order, pb::Spec& spec) {
  const absl::StatusOr<bool> more = HasMoreValues(order, spec);
  source_.reset();
  if (more.ok() && !*more) return absl::OkStatus();
  const auto batch = ReopenedBatch::Read(order.kept->path(), order.facts.durability, kept_.number);
  if (!batch.ok()) return batch.status();
  if (!more.ok()) return batch->ended() ? absl::OkStatus() : more.status();  // no longer needed
  if (absl::Status reopened = batch->TakeBackSeal(); !reopened.ok()) return reopened;
  kept_.sealed = false;
  return OpenSource(order, spec);
}

absl::Status RunInput::OpenSource(const RunOrder& order, pb::Spec& spec) {
  const RunOptions& options = order.options;
  if (options.batch.file == "/dev/null" && !options.batch.pipe.any()) return absl::OkStatus();
  if (IsPassedList(options.batch.file) && !HasPassedList(options.batch.file)) {
    return absl::InvalidArgumentError(
        "the run had not read all values of its <( ), and needs them again");
  }
  if (options.ReadsStdin() && !StdinGives()) {
    if (kept_.tasks > 0) return absl::OkStatus();
    return absl::InvalidArgumentError(
        "the run had not read any input yet; provide its input on stdin");
  }
  // The run has printed its notice about the input when it began.
  absl::StatusOr<TaskSource> source =
      TaskSource::Open(options.batch, spec, order.facts.rules, /*is_quiet=*/true);
  if (!source.ok()) return source.status();
  if (!options.batch.expect_from.empty())
    source->ExpectJoblogAgain(options.batch.expect_from, spec);
  source_ = *std::move(source);
  return absl::OkStatus();
}

absl::Status RunInput::Compare(const RunOrder& order, const pb::Spec& spec, TaskValues& values) {
  const RunOptions& options = order.options;
  KeptValues kept = KeptInto(values);
  kept.on_task = [&](uint64_t task, std::string_view payload) {
    values.Add(task, payload);
    absl::Status same = source_.has_value()
                            ? CheckTask(task, payload, spec.packed(), options.ReadsStdin())
                            : absl::OkStatus();
    return same.ok() ? same : Changed(order, std::string(same.message()));
  };
  const absl::StatusOr<KeptBatch> read = ReadKeptValues(
      JournalIn(order.kept->path(), kManifest), order.facts.durability, order.facts.token, kept);
  if (!read.ok()) return read.status();
  if (source_.has_value() && !kept_.sealed && !order.has_new_list && MayDiffer(order)) {
    Say(absl::StrCat(Printable(options.batch.file, kValueShownBytesMax),
                     " has changed since this run started. The ", CountText(kept_.tasks, "value"),
                     " already read did not; what follows is read as it is now"));
  }
  if (source_.has_value() || again_.has_value() || over_ || kept_.sealed) return absl::OkStatus();
  const std::string count = CountText(kept_.tasks, "value");
  if (!MayEndEarly(order)) {
    return absl::InvalidArgumentError(
        absl::StrCat("the run had read only ", count,
                     " of its stdin. Send all input again; to end the run without the rest, add "
                     "-a /dev/null"));
  }
  Say(absl::StrCat("there is no input; the run ends after the ", count,
                   " that it had already read"));
  return absl::OkStatus();
}

absl::Status RunInput::CheckTask(uint64_t task, std::string_view payload, bool packed,
                                 bool from_stdin) {
  TaskSource::Task now;
  const absl::StatusOr<Got> got = Await(*source_, now);
  if (!got.ok()) return got.status();
  if (*got == Got::kEnd && task == 0 && from_stdin) {  // as with /dev/null
    source_.reset();
    return absl::OkStatus();
  }
  if (*got == Got::kEnd) {
    return absl::InvalidArgumentError(absl::StrCat("it ends after ", CountText(task, "value"),
                                                   ", but the run had read ", kept_.tasks));
  }
  if (now.payload == payload) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(source_->Where(), " is now ",
                                                 Shown(now.payload, packed), " and was ",
                                                 Shown(payload, packed)));
}

absl::Status RunInput::Changed(const RunOrder& order, const std::string& how) const {
  const std::string& name = order.options.batch.file;
  std::vector<std::string> changes = {how};
  const std::optional<FileFacts> is = FileFacts::Of(name);
  if (order.facts.file.has_value() && is.has_value() && !order.has_new_list) {
    const FileFacts& was = *order.facts.file;
    if (is->size != was.size) {
      changes.push_back(absl::StrCat(CountText(was.size, "byte"), " then, ", is->size, " now"));
    }
    if (is->mtime_ns != was.mtime_ns) {
      changes.push_back(absl::StrCat("modified ", TimeText(was.mtime_ns), " then, ",
                                     TimeText(is->mtime_ns), " now"));
    }
  }
  return absl::InvalidArgumentError(
      absl::StrCat(!order.options.batch.each.empty() ? "the list of --each"
                   : name.empty()                    ? "stdin"
                                                     : Printable(name, kValueShownBytesMax),
                   " has changed since this run started (", absl::StrJoin(changes, "; "),
                   "). Restore it, or start a new run"));
}

absl::Status RunInput::AddTo(client::BatchWriter& writer, const std::function<bool()>& interrupted,
                             TaskValues* values, std::atomic<uint64_t>& read, BlockShelf& shelf) {
  TaskSource::OnTask remember;
  const auto on_task = [&](uint64_t number, const TaskSource::Task& task) {
    while (remember && values->full() && !interrupted()) WaitFor(kLookForRoomEvery);
    if (remember) remember(number, task);
    read = number + 1;
  };
  if (blocks_ != nullptr) {
    remember = [values](uint64_t number, const auto& task) { values->Add(number, task.payload); };
    return blocks_->Feed(shelf, writer, interrupted, on_task);
  }
  if (kept_.sealed) return absl::OkStatus();
  if (again_.has_value()) {
    for (uint64_t task = writer.added(); task < again_->size(); ++task) {
      if (interrupted()) return absl::CancelledError("interrupted");
      const std::string& payload = (*again_)[task].payload;
      if (values != nullptr) values->Add(task, payload);
      if (absl::Status added = writer.Add(payload); !added.ok()) return added;
      read = writer.added();
    }
  } else if (source_.has_value()) {
    // A range that is there is remembered as such.
    const bool remembers = values != nullptr && (writer.added() == 0 || !source_->range());
    if (remembers) remember = Remembering(*source_, *values);
    return source_->AddTo(writer, interrupted, on_task);
  }
  return absl::OkStatus();
}

void RunInput::OnResult(const client::Result& result, const TaskValues& values, BlockShelf& shelf) {
  if (blocks_ == nullptr || result.part) return;
  blocks_->OnEnd(shelf, result.task, values.Of(result.task).value_or(""));
}

}  // namespace fanmill::cli
