#include "cli/local/running.h"

#include <poll.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/input/dry_run.h"
#include "cli/local/find_program.h"
#include "cli/local/resume_hint.h"
#include "cli/local/run_choice.h"
#include "lib/client/batch_writer.h"
#include "lib/client/value_reader.h"
#include "lib/core/handlers.h"
#include "lib/core/printable.h"
#include "lib/os/cleaner.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/terminal/progress.h"
#include "lib/terminal/stdout.h"
#include "worker/exec/leftover_text.h"
#include "worker/process/guardian.h"

namespace fanmill::cli {
namespace {

namespace fs = std::filesystem;

// A failure is a result once ventilator and sink have agreed that it is final, which may be a
// moment after its worker has left. So long it is waited for; and so long, where nobody knows
// whether there is one.
constexpr Duration kFinalsPatience = Seconds(1);
constexpr Duration kUnknownPatience = Millis(100);
// How long a run that was asked to stop may take to write down what it has read.
constexpr Duration kLastWordsMax = Seconds(2);
// A stopped run whose tasks have all ended waits this long for the end of its batch.
constexpr Duration kEndPatience = Seconds(10);
constexpr size_t kPathShownBytes = 300;

// What tasks write straight to a terminal is not kept apart from a line that is drawn there.
Progress::Style StyleOf(const RunOptions& options) {
  return CanRedraw() && !options.direct() ? Progress::Style::kRedrawn : Progress::Style::kPrinted;
}

// A task that wrote to stdout itself, which nobody reads any more.
bool WroteToNobody(const client::Result& result) {
  const bool by_signal = result.status == pb::SIGNALLED && result.code == SIGPIPE;
  const bool by_its_shell = result.status == pb::FAILED && result.code == kExitSignalBase + SIGPIPE;
  if (!by_signal && !by_its_shell) return false;
  pollfd out{STDOUT_FILENO, 0, 0};
  return poll(&out, 1, 0) == 1 && (out.revents & POLLERR) != 0;
}

void ShowToolLine(const ToolLine& line) {
  const std::string text(line.text);
  if (line.is_own) return WriteStderr(text + "\n").IgnoreError();
  Say(absl::StrCat("slot ", line.slot, ": tool '", std::string(line.tool), "' ", text));
}

// Before there was anything to stop.
int Unable(const absl::Status& why, const Stopping& stopping) {
  const bool stopped = absl::IsCancelled(why) && stopping.signal() != 0;
  return stopped ? kExitSignalBase + stopping.signal() : Complain(why);
}

}  // namespace

int Running::Go() {
  std::signal(SIGPIPE, SIG_IGN);
  spdlog::set_level(spdlog::level::err);
  if (options_.batch.dry_run) return ShowOnly();
  if (order_.kept.has_value()) output_room_.emplace(*order_.kept);
  // A new input is looked at while the cluster opens its files; what an old one has left is the
  // ventilator's to read, as soon as there is one.
  absl::Status looked = goes_on() ? LookAtInput() : absl::OkStatus();
  if (!looked.ok()) return Complain(looked);
  auto cluster = EmbeddedCluster::Start(ClusterOptions(), table_);
  if (cluster.ok() && !goes_on()) looked = LookAtInput();
  const absl::Status& begun = cluster.ok() ? looked : cluster.status();
  // Its threads use what is here to the end.
  EndGuarded(begun.ok() ? files_.End(BeginIn(**cluster)) : Complain(begun));
}

absl::Status Running::LookAtInput() {
  if (absl::Status kept = OpenKept(); !kept.ok()) return kept;
  absl::StatusOr<pb::Spec> spec = options_.batch.ToSpec();
  if (!spec.ok()) return spec.status();
  if (HasCommand(spec->handler()) && spec->cwd().empty()) {
    return absl::InvalidArgumentError(
        "the current directory no longer exists, and the tasks would run there: change to another "
        "one, or choose one with --cwd");
  }
  spec_ = *std::move(spec);
  if (spec_.files().has_checkpoints())
    spec_.mutable_files()->mutable_checkpoints()->set_lineage(order_.facts.lineage);
  halt_ = spec_.halt();
  spec_.clear_halt();         // Tally halts the worker instead, so that the batch can be resumed.
  spec_.clear_max_running();  // The worker has no slots for more tasks.
  absl::StatusOr<RunInput> input = goes_on()
                                       ? RunInput::GoOn(order_, progress_->last(), spec_, values_)
                                       : RunInput::Begin(options_, spec_);
  if (!input.ok()) return input.status();
  input_ = *std::move(input);
  if (!goes_on()) return absl::OkStatus();
  if (absl::Status read = ReadFirstRound(); !read.ok()) return read;
  return NoteFile();
}

// The file was compared. Until it changes again, the next part of the run need not mention it.
absl::Status Running::NoteFile() {
  RunFacts& facts = order_.facts;
  const std::optional<FileFacts> is = FileFacts::Of(options_.batch.file);
  const bool changed = facts.file.has_value() && is.has_value() && *is != *facts.file;
  if (!changed && !order_.has_new_list) return absl::OkStatus();
  if (order_.has_new_list) facts.list = options_.batch.file;
  facts.file = is;
  return facts.Write(order_.kept->path());
}

int Running::ShowOnly() {
  absl::StatusOr<pb::Spec> spec = options_.batch.ToSpec();
  if (!spec.ok()) return Complain(spec.status());
  absl::StatusOr<RunInput> input = RunInput::Begin(options_, *spec);
  return input.ok() ? DryRun(input->source(), *spec) : Complain(input.status());
}

int Running::BeginIn(EmbeddedCluster& cluster) {
  if (absl::Status found = FindProgram(spec_); !found.ok()) return Complain(found);
  if (absl::Status usable = CheckRemotesOf(spec_, options_.batch.each); !usable.ok())
    return Complain(usable);
  if (spec_.files().has_remote() && order_.kept.has_value()) {  // All rounds share the token. R223
    const size_t place = std::hash<std::string>()(HostName() + order_.kept->path());
    spec_.mutable_files()->mutable_remote()->set_token(place + order_.facts.began_s);
  }
  const absl::Status has_files = files_.Begin(
      spec_, {options_.output.return_to, order_.kept.has_value() ? order_.kept->path() : "",
              order_.facts.durability == Durability::kFull,
              std::bind_front(&TaskWords::NumberOf, &words_)});
  if (!has_files.ok()) return Complain(has_files);
  words_ = input_->again().has_value() ? WordsOfRound(*input_->again(), values_)
                                       : WordsOf(spec_, &values_);
  absl::StatusOr<std::unique_ptr<Output>> output = OpenOutput();
  if (!output.ok()) return Complain(output.status());
  if (absl::Status opened = OpenReportFile(); !opened.ok()) return Complain(opened);
  if (order_.kept.has_value() && !goes_on()) {
    order_.facts.printed_to = {order_.stdout_target};
    order_.facts.packed = spec_.packed();
    order_.facts.names.assign(spec_.names().begin(), spec_.names().end());
    order_.facts.env.assign(spec_.env().begin(), spec_.env().end());
    order_.facts.part_sums.assign(spec_.files().part_sums().begin(),
                                  spec_.files().part_sums().end());
    absl::Status written = order_.facts.Write(order_.kept->path());
    if (!written.ok()) return Complain(written);
  }
  return RunIn(cluster, *input_, **output);
}

absl::Status Running::OpenKept() {
  if (!order_.kept.has_value()) return absl::OkStatus();
  const uint32_t round = order_.facts.round;
  const bool synced = order_.facts.durability == Durability::kFull;
  auto progress = ProgressFile::Open(order_.kept->ProgressOf(round), synced);
  if (!progress.ok()) return progress.status();
  progress_ = *std::move(progress);
  auto failed = FailedTasksFile::Open(order_.kept->FailedOf(round));
  if (!failed.ok()) return failed.status();
  failed_ = *std::move(failed);
  KeepFolder(order_.kept->path());
  if (goes_on()) options_.batch.terms["--env"] = order_.facts.env;
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<Output>> Running::OpenOutput() {
  OutputOptions& options = options_.output;
  options.round = goes_on() ? order_.facts.round : 0;
  if (order_.kept.has_value()) {
    options.turn = progress_->last().turn;
    options.synced = order_.facts.durability == Durability::kFull;
  }
  auto output = Output::Open(options, words_);
  if (absl::IsInvalidArgument(output.status())) return WhoseResults(output.status());
  return output;
}

// A directory that another run has left half full is no reason to delete it.
absl::Status Running::WhoseResults(const absl::Status& refused) const {
  const std::string& results = options_.output.results;
  if (results.empty() || goes_on() || !order_.kept.has_value()) return refused;
  const std::string state = fs::path(order_.kept->path()).parent_path().parent_path();
  const uint64_t owner = RunWithResults(state, results);
  if (owner == 0) return refused;
  const std::string shown = Printable(results, kPathShownBytes);
  if (StateDirectory::IsHeld(KeptRun::PathOf(state, owner))) {
    return absl::InvalidArgumentError(
        absl::StrCat("--results ", shown, ": run ", owner, " is writing its results there"));
  }
  return absl::InvalidArgumentError(
      absl::StrCat("--results ", shown, ": it has the results of run ", owner,
                   ", which can be resumed: ", ContinueCommand(order_, owner)));
}

// Now: after the tasks it would be too late to hear that it cannot be written.
absl::Status Running::OpenReportFile() {
  if (options_.report_file.empty()) return absl::OkStatus();
  auto file = options_.report == "html"
                  ? TextFile::CreatePrivate(options_.report_file)
                  : TextFile::Create(options_.report_file, TextFile::IfThere::kEmptyIt);
  if (file.ok()) report_file_ = *std::move(file);
  return file.status();
}

EmbeddedOptions Running::ClusterOptions() {
  EmbeddedOptions embedded;
  embedded.pid = pid_;
  embedded.supply = &files_.supply();
  embedded.root = &files_.root();
  embedded.new_terms = order_.facts.terms;
  embedded.start_gap = options_.StartGap();
  embedded.resources = order_.worker.resources;
  embedded.executor.memory_bytes = embedded.resources.memory_bytes;
  embedded.executor.handlers = {options_.batch.handler};
  embedded.executor.spill_dir = options_.output.spool_directory;
  embedded.executor.environment = OwnEnvironment();
  TaskOutput& output = embedded.executor.output;
  if (options_.ungrouped) output.mode = TaskOutput::Mode::kInherited;
  if (options_.line_buffer) output.mode = TaskOutput::Mode::kLines;
  if (options_.output.tag) {
    output.tag = [this](uint32_t, const TaskToRun& task) {
      return absl::StrJoin(words_.ValuesOf(task.payload), " ") + "\t";
    };
  }
  output.on_lost = [this](int, int error) {
    if (error == EPIPE) _exit(kGoneCode);  // the guardians end what runs
    events_.TellTrouble(
        absl::UnavailableError(absl::StrCat("cannot write the output: ", ErrorText(error))));
  };
  // A task with files may still fail after its command has succeeded.
  embedded.executor.is_last = [this](bool ok) {
    return tally_->OnEnd(ok && !spec_.files().scratch());
  };
  embedded.executor.on_leftovers = [](const auto& leftovers) { Say(KilledText(leftovers)); };
  embedded.executor.tool.log = ShowToolLine;
  embedded.on_worker_left = [this] { events_.Tell(Events::kWorkerLeft); };
  embedded.on_trouble = [this](const absl::Status& why) { events_.TellTrouble(why); };
  if (!order_.kept.has_value()) return embedded;
  embedded.spool_bytes_max = output_room_->SpoolBytesMax();
  const bool reads_all = !progress_.has_value() || progress_->last().place == client::ReadPlace{};
  // Outputs that go to /dev/null are not needed again.
  if (!order_.stdout_target.IsDiscarded() || !options_.output.results.empty()) {
    embedded.read_bytes_kept =
        output_room_->PrintedBytesMax(goes_on() ? order_.kept->Bytes() : 0, reads_all);
  }
  embedded.state = EmbeddedState{order_.kept->path(), order_.kept->directory_id(),
                                 order_.kept->epoch(), order_.facts.durability};
  if (options_.output.keep_order) {
    embedded.results_bytes_max = output_room_->LedgerBytesMax() - embedded.read_bytes_kept / 2;
  }
  embedded.on_notice = [this](const absl::Status& why) {
    if (absl::IsResourceExhausted(why)) {
      // With -k it may be full of what waits, and printing that makes room: the other judges.
      return options_.output.keep_order ? void() : events_.TellTrouble(why);
    }
    Say(std::string(why.message()));
  };
  embedded.on_failure = [](const absl::Status& why) { _exit(Complain(why)); };
  return embedded;
}

int Running::RunIn(EmbeddedCluster& cluster, RunInput& input, Output& output) {
  const bool ends_are_final = spec_.handler() == "exec" && spec_.retries() == 0 &&
                              !spec_.files().scratch() &&
                              spec_.needs().memory_max_bytes() <= spec_.needs().memory_bytes();
  tally_.emplace(
      Halt(halt_), ends_are_final, cluster.epoch(), [this] { events_.Tell(Events::kHalted); },
      cluster, order_.worker.places);
  if (progress_.has_value()) tally_->Begin(progress_->last().ok, progress_->last().failed);
  const bool is_new_round = input.again().has_value() && tally_->Facts().done == 0;
  resumed_ = goes_on() && !is_new_round;
  files_.OnFailure([&cluster] { cluster.DrainWorker(); });
  cluster.StartWorker();
  stopping_.Begin({.drain = [&cluster] { cluster.DrainWorker(); },
                   .kill = [&cluster] { cluster.KillWorker(); },
                   .running = [&cluster] { return cluster.running(); },
                   .printed = [this] { return StdoutBytes() + taken_; }});
  client::Options reading = cluster.ForClients();
  reading.only_reader = true;
  client::Options adding = cluster.ForClients();
  adding.interrupted = [this] {
    if (last_words_.has_value()) return Now() >= *last_words_;
    return stopping_.signal() != 0 ||
           events_.Happened(Events::kReadOver | Events::kHalted | Events::kTrouble);
  };
  auto control = client::Cluster::Connect(cluster.ForClients());
  auto reader_side = client::Cluster::Connect(reading);
  auto writer_side = client::Cluster::Connect(adding);
  for (const auto* each : {&control, &reader_side, &writer_side}) {
    if (!each->ok()) return Unable(each->status(), stopping_);
  }
  if (absl::Status printed = PrintEarlierRounds(**control); !printed.ok()) {
    return absl::IsAborted(printed) ? kGoneCode : Unable(printed, stopping_);
  }
  auto writer = OpenBatch(**writer_side, input);
  if (!writer.ok()) return Unable(writer.status(), stopping_);
  MarkOutput(0);
  std::optional<Progress> progress;
  const auto show = [&] {
    progress.emplace(StyleOf(options_), [this] { return tally_->Facts(); });
  };
  const bool shown = options_.progress || (ProgressFits() && !options_.direct());
  const bool typed = options_.ReadsStdin() && isatty(STDIN_FILENO) != 0;
  if (shown && !typed) show();
  Following reader(*std::move(reader_side), batch_, output, Watching(output, input.over()),
                   [this] { events_.Tell(Events::kReadOver); });
  const absl::Status sent = Add(writer->get(), input, adding.interrupted);
  is_adding_ = false;
  if (sent.ok() || cut_) tally_->OnSealed(read_);
  if (absl::Status told = cut_ ? OnWrongValue(sent) : absl::OkStatus(); !told.ok()) {
    return Complain(told);
  }
  if (shown && typed) show();  // not into what somebody was typing
  if (!sent.ok() && !cut_ && !adding.interrupted()) cluster.DrainWorker();
  events_.AwaitAny(Events::kReadOver | Events::kWorkerLeft | Events::kTrouble);
  const absl::StatusOr<Followed>& followed = reader.Result();
  progress.reset();
  cluster.AwaitLines();
  const int code =
      End({followed, sent, input.over(), stopping_.signal(), options_.progress || ProgressFits()},
          **control, output);
  if (IsTool(spec_.handler()) && followed.ok() && (followed->ended || cut_)) {
    cluster.DrainWorker();  // the tools see the end of their stdin, and may finish their files
    events_.AwaitAny(Events::kWorkerLeft | Events::kTrouble);
  }
  return code;
}

// None: the batch has ended, and takes nothing.
absl::StatusOr<std::unique_ptr<client::BatchWriter>> Running::OpenBatch(client::Cluster& cluster,
                                                                        const RunInput& input) {
  RunProgress shown = progress_.has_value() ? progress_->last() : RunProgress();
  sealed_ = input.over() || input.kept().sealed;
  if (input.over()) {
    batch_ = static_cast<uint32_t>(shown.batch);
    read_ = shown.tasks;
    return nullptr;
  }
  auto writer = client::BatchWriter::Open(cluster, spec_, order_.facts.token, input.kept().tasks);
  if (!writer.ok()) return writer.status();
  batch_ = (*writer)->batch();
  read_ = (*writer)->added();
  // Before it can end, and be forgotten: whoever goes on must not open another.
  shown.batch = batch_;
  shown.stdout_bytes = StdoutTarget::BytesHere();
  const absl::Status written = progress_.has_value() ? progress_->Write(shown) : absl::OkStatus();
  if (!written.ok()) return written;
  return writer;
}

absl::Status Running::Add(client::BatchWriter* writer, RunInput& input,
                          const std::function<bool()>& interrupted) {
  if (writer == nullptr) return absl::OkStatus();
  const bool told_of = options_.batch.handler != "noop" || options_.output.any();
  absl::Status sent =
      input.AddTo(*writer, interrupted, told_of ? &values_ : nullptr, read_, files_.shelf());
  if (sent.ok()) files_.shelf().Close();
  if (sent.ok() && !sealed_) sent = Seal(*writer);
  // What was read from a pipe is nowhere else.
  if (absl::IsCancelled(sent) && stopping_.signal() != 0 && order_.kept.has_value()) {
    last_words_ = After(Now(), kLastWordsMax);
    writer->AwaitDurable().IgnoreError();
    last_words_ = Now();
  }
  read_ = writer->added();
  sealed_ = sealed_ || sent.ok();
  cut_ =
      !sent.ok() && !absl::IsCancelled(sent) && !input.OwesBlocks() && writer->AwaitDurable().ok();
  return sent;
}

// Tasks start before the seal, so the last one may halt the run first. The batch must still end.
absl::Status Running::Seal(client::BatchWriter& writer) {
  absl::Status sealed = writer.Seal();
  if (!absl::IsCancelled(sealed) || !events_.Happened(Events::kHalted)) return sealed;
  last_words_ = After(Now(), tally_->Ended() >= writer.added() ? kEndPatience : kLastWordsMax);
  sealed = writer.Seal();
  last_words_ = Now();
  return sealed;
}

// Returns true if the batch may still end, although its worker has left.
bool Running::MayEndWithoutWorker() {
  if (is_adding_ && events_.Happened(Events::kHalted)) return true;
  return sealed_ && tally_->Ended() >= read_;
}

// Said now, for the tasks before it may take hours. Its file has to be mended: from then on it may
// be another than it was, as long as the values that were read are the same.
absl::Status Running::OnWrongValue(const absl::Status& why) {
  cut_code_ = Complain(why);
  const uint64_t left = read_ - std::min(tally_->Facts().done, read_.load());
  if (left > 0) Say(absl::StrCat("finishing the tasks that were read before it (", left, " left)"));
  const bool to_mend =
      absl::IsInvalidArgument(why) && order_.facts.file.has_value() && !options_.batch.pipe.part;
  if (!order_.kept.has_value() || !to_mend) return absl::OkStatus();
  order_.facts.file.reset();
  return order_.facts.Write(order_.kept->path());
}

// `over`: the batch had ended before, and there is what there is.
Watch Running::Watching(Output& output, bool over) {
  Watch watch;
  watch.spec = &spec_;
  watch.stop = [this] { return events_.Happened(Events::kTrouble); };
  watch.on_result = [this, &output](const client::Result& result) {
    ++taken_;
    if (options_.ungrouped && WroteToNobody(result)) _exit(kGoneCode);
    const bool whole = result.ok() && result.dropped == 0;
    if (failed_.has_value() && !result.part && !whole) KeepFailed(result, output);
    input_->OnResult(result, values_, files_.shelf());
    tally_->OnResult(result);
  };
  watch.on_pause = [this](const std::string& why, pb::WaitKind kind) {
    tally_->OnPause(why, kind);
  };
  watch.no_more = [this, over, left = kNever]() mutable {
    if (over || (cut_ && tally_->Facts().done >= read_)) return true;
    if (!events_.Happened(Events::kWorkerLeft)) return false;
    left = std::min(left, Now());
    if (MayEndWithoutWorker()) return Now() - left >= kEndPatience;
    const std::optional<bool> all = tally_->HasReadAllEnds();
    const Duration patience = all.has_value() ? kFinalsPatience : kUnknownPatience;
    return all.value_or(false) || Now() - left >= patience;
  };
  if (!progress_.has_value()) return watch;
  watch.from = progress_->last().place;
  watch.on_shown = [this, &output](std::optional<client::ReadPlace> place) {
    return OnShown(place, output);
  };
  return watch;
}

void Running::KeepFailed(const client::Result& result, const Output& output) {
  const std::optional<std::string> payload = values_.Of(result.task);
  if (!payload.has_value()) return;
  absl::Status kept = failed_->Add(output.NumberOf(result.task), *payload);
  if (result.note == pb::OVER_MEMORY) kept.Update(failed_->AddLimit("--memory"));
  if (result.status == pb::TIMED_OUT) kept.Update(failed_->AddLimit("--timeout"));
  if (!kept.ok()) events_.TellTrouble(kept);
}

absl::Status Running::OnShown(std::optional<client::ReadPlace> place, const Output& output) {
  tally_->OnHeld(output.held(), output.NumberOf(output.turn()));
  const ProgressFacts facts = tally_->Facts();
  absl::Status room = output_room_->Look(facts, taken_, !place.has_value(), output.turn());
  if (!room.ok()) return room;
  RunProgress shown = progress_->last();
  shown.turn = output.turn();
  shown.sealed = sealed_;
  shown.done = facts.done;
  shown.done_failed = facts.failed;
  if (place.has_value() && *place != shown.place) {
    shown.place = *place;
    shown.ok = facts.done - facts.failed;
    shown.failed = facts.failed;
  }
  // Before the progress is written, because a write that fails may still count. While neither the
  // place nor the turn moves, all outputs since the last mark are printed again.
  if (place.has_value() || shown.turn != progress_->last().turn) MarkOutput(output.begun_bytes());
  shown.stdout_bytes = marked_size_;
  if (shown == progress_->last()) return absl::OkStatus();
  shown.tasks = read_;
  absl::Status kept = failed_->Flush(options_.output.synced);
  return kept.ok() ? progress_->Write(shown) : kept;
}

}  // namespace fanmill::cli
