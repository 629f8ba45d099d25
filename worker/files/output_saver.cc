#include "worker/files/output_saver.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <set>
#include <string>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/os/clock.h"
#include "worker/files/snapshot_watch.h"

namespace fanmill {
namespace {

// The pause between two snapshots is the attempt's age, within these limits.
constexpr Duration kSaveOutputMin = Seconds(2);
constexpr Duration kSaveOutputMax = Seconds(60);
constexpr Duration kStoppedSilenceMax = Seconds(10);

}  // namespace

OutputSaver::~OutputSaver() {
  const std::lock_guard lock(mutex_);
  is_over_ = true;
  ended_.notify_one();
}

void OutputSaver::OnRun() {
  has_news_.store(true, std::memory_order_relaxed);
  if (!has_thread_ && supply_.HasStore()) has_thread_ = thread_.Start([this] { Serve(); });
}

TransferWatch OutputSaver::Patience(Duration silence_max) const {
  return SnapshotWatch([this, silence_max] { return is_over_ ? Duration{-1} : silence_max; });
}

void OutputSaver::Serve() {
  std::unique_lock lock(mutex_);
  while (!ended_.wait_for(lock, kSaveOutputMin, [this] { return is_over_.load(); })) {
    std::erase_if(stopped_, [this](const auto& entry) { return !watched_.contains(entry); });
    lock.unlock();
    if (has_news_.exchange(false) || !watched_.empty()) SaveDue();
    lock.lock();
  }
}

void OutputSaver::SaveDue() {
  const Instant now = Now();
  std::set<Key> running;
  for (const RunningAttempt& attempt : executor_.Inspect({})) {
    const Key key{attempt.batch, attempt.task.task, attempt.task.chunk};
    running.insert(key);
    Watched& watched =
        watched_.try_emplace(key, Watched{attempt.task, now, now + kSaveOutputMin}).first->second;
    if (now >= watched.due &&
        attempt.streams[0].size + attempt.streams[1].size > watched.saved_bytes) {
      watched.due = now + std::min(now - watched.seen, kSaveOutputMax);
      SaveEnd(attempt.slot, key, watched);
    }
  }
  std::erase_if(watched_, [&](const auto& entry) {
    const auto& [key, watched] = entry;
    if (running.contains(key)) return false;
    if (const std::lock_guard lock(mutex_); watched.sequence == 0 || stopped_.contains(key))
      return true;
    // The result has the output, so an empty snapshot deletes the last one.
    pb::Snapshot empty = SnapshotOf(watched.task, pb::Snapshot::OUTPUT);
    empty.set_sequence(watched.sequence + 1);
    supply_.SaveReport(std::get<0>(key), empty, {}, Patience(Duration::max())).IgnoreError();
    return true;
  });
}

void OutputSaver::SaveEnd(uint32_t slot, const Key& key, Watched& watched) {
  for (const RunningAttempt& attempt : executor_.Inspect({slot, /*copies_output=*/true})) {
    if (Key{attempt.batch, attempt.task.task, attempt.task.chunk} != key) continue;
    pb::Snapshot snapshot = SnapshotOf(attempt.task, pb::Snapshot::OUTPUT);
    snapshot.set_sequence(++watched.sequence);
    Parcel parcel;
    for (const auto& [stream, saved] : {std::pair(&attempt.streams[0], snapshot.mutable_out()),
                                        std::pair(&attempt.streams[1], snapshot.mutable_err())}) {
      saved->set_skipped(stream->size - stream->end.size());
      for (size_t at = 0; at < stream->end.size(); at += kSavedPartBytes) {
        *saved->add_parts() = parcel.AddBytes(stream->end.substr(at, kSavedPartBytes));
      }
    }
    if (supply_.SaveReport(attempt.batch, snapshot, parcel, Patience(Duration::max())).ok())
      watched.saved_bytes = attempt.streams[0].size + attempt.streams[1].size;
  }
}

absl::Status OutputSaver::SaveStopped(const RunTasks& work, const TaskOutcome& outcome,
                                      Returned* returned, Instant deadline) {
  const TaskToRun& task = work.tasks.front();
  const TransferWatch patience = Patience(kStoppedSilenceMax);
  const TransferWatch watch = [&patience, deadline](const TransferNews& news) {
    return Now() < deadline ? patience(news)
                            : absl::UnavailableError("its upload would delay the cancel");
  };
  pb::FileBytes bytes;
  const Errand errand{work.batch, *work.spec, watch, bytes};
  if (const std::lock_guard lock(mutex_); has_thread_)
    stopped_.emplace(errand.batch, task.task, task.chunk);
  pb::Snapshot snapshot = SnapshotOf(task, pb::Snapshot::OUTPUT);
  snapshot.set_sequence(UINT64_MAX);
  snapshot.set_is_stopped(true);
  Parcel parcel;
  absl::Status saved;
  const auto add = [&](const std::string& text, const SpilledOutput& spill, pb::SavedOutput& to) {
    pb::FileEntry file;
    if (spill.handle != 0 && supply_.HasStore()) {
      saved.Update(parcel.AddFile(executor_.PathOfOutput(spill.handle), errand.watch, file));
    } else {
      *file.mutable_content() = parcel.AddBytes(text);
    }
    if (file.content().size() > 0) *to.add_parts() = file.content();
  };
  add(outcome.out, outcome.out_spill, *snapshot.mutable_out());
  add(outcome.err, outcome.err_spill, *snapshot.mutable_err());
  if (saved.ok())
    saved = supply_.SaveStopped(errand, std::move(snapshot), std::move(parcel), returned);
  if (returned != nullptr) saved.ok() ? returned->Clear() : void(returned->Keep());
  if (supply_.HasStore()) {
    if (saved.ok() || absl::IsAlreadyExists(saved)) return saved;
    supply_.on_notice(absl::StrCat("keeping the output of the stopped task ", work.batch, ".",
                                   task.number, " on this host: ", saved.message()));
  }
  Keep(work, outcome);
  return saved;
}

void OutputSaver::Keep(const RunTasks& work, const TaskOutcome& outcome) {
  WorkFolder folder(root_);
  const auto keep = [&](const std::string& text, const SpilledOutput& spill, const char* name) {
    if ((text.empty() && spill.handle == 0) || !folder.Make().ok()) return;
    const std::string path = JoinPath(folder.path(), name);
    std::error_code error;
    if (spill.handle != 0) {
      std::filesystem::copy_file(executor_.PathOfOutput(spill.handle), path, error);
    } else {
      std::ofstream(path) << text;
    }
    root_.kept().Move(path, root_.kept().NameOf(work), name);
  };
  keep(outcome.out, outcome.out_spill, "fanmill-stdout");
  keep(outcome.err, outcome.err_spill, "fanmill-stderr");
  root_.kept().Settle();
}

}  // namespace fanmill
