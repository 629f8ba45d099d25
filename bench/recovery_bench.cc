// How long a role takes from its start to where it serves again, by what its journal holds: real
// files, the real row store, journal and machines. Prints a row of a Markdown table for each.
//
//   recovery_bench DIRECTORY [TASKS]      10 million tasks, unless told otherwise
//
// "all rows" is a start without a checkpoint, which makes one; the second start reads it.
#include <malloc.h>
#include <poll.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "bench/journal_files.h"
#include "controller/controller.h"
#include "lib/core/check.h"
#include "lib/core/wire.h"
#include "lib/journal/durable_journal.h"
#include "lib/os/clock.h"
#include "sink/ledger.h"
#include "ventilator/dispatcher.h"

namespace fanmill {
namespace {

constexpr PeerId kJournal{Channel::kJournal};

double SecondsSince(Instant begin) { return static_cast<double>((Now() - begin).count()) / 1e6; }

// Of this process, since the last call.
uint64_t PeakMiB() {
  std::ifstream status("/proc/self/status");
  uint64_t kib = 0;
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("VmHWM:")) kib = std::strtoull(line.c_str() + 6, nullptr, 10);
  }
  return kib >> 10;
}

void ResetPeak() {
  malloc_trim(0);
  std::ofstream("/proc/self/clear_refs") << "5";
}

// ---- A role and its journal ---------------------------------------------------------------------

class Role {
 public:
  Role(const std::string& file, const std::string& what, std::unique_ptr<Node> node)
      : node_(std::move(node)) {
    DurableJournalOptions options;
    options.file = file;
    options.what = what;
    options.on_failure = [](const absl::Status& why) {
      std::fprintf(stderr, "%s\n", std::string(why.message()).c_str());
      std::abort();
    };
    auto opened = DurableJournal::Open(std::move(options));
    FANMILL_CHECK(opened.ok());
    journal_ = *std::move(opened);
    Act([&](Outbox& outbox) { node_->Start(Now(), outbox); });
  }

  void Give(PeerId from, const Message& message) {
    Act([&](Outbox& outbox) { node_->Handle(Now(), from, message, outbox); });
  }
  // What came of the journal, waiting for it a little; then what is due.
  void Go() {
    pollfd wanted{journal_->event_fd(), POLLIN, 0};
    if (std::exchange(answered_, false) || poll(&wanted, 1, 1) == 1) {
      std::vector<Message> messages;
      journal_->Collect(messages);
      for (const Message& message : messages) {
        if (const auto* page = std::get_if<JournalRecovered>(&message)) {
          rows += page->rows.size();
          recovered = page->last;
          through = page->written;
        }
        if (const auto* durable = std::get_if<JournalDurable>(&message)) through = durable->through;
        Give(kJournal, message);
      }
    }
    if (node_->NextDeadline() <= Now()) {
      Act([&](Outbox& outbox) { node_->Tick(Now(), outbox); });
    }
  }
  void Deliver(Message message) { answered_ |= journal_->Deliver(std::move(message)); }
  // So that checkpoints are written.
  void GoFor(Duration span) {
    for (const Instant begin = Now(); Now() - begin < span;) Go();
  }

  std::vector<Outgoing> sent;  // to others than the journal
  uint64_t rows = 0;           // that recovery read
  uint64_t through = 0;        // durable
  bool recovered = false;
  Duration save{0};         // the longest step that made a checkpoint,
  uint64_t save_bytes = 0;  // and how many bytes checkpoints had

 private:
  void Act(const std::function<void(Outbox&)>& act) {
    Outbox outbox;
    const Instant begin = Now();
    act(outbox);
    const Duration took = Now() - begin;
    for (Outgoing& outgoing : outbox.Take()) {
      if (const auto* piece = std::get_if<JournalCheckpoint>(&outgoing.message)) {
        save = std::max(save, took);
        save_bytes += piece->bytes.bytes.size();
      }
      if (outgoing.to.channel == Channel::kJournal) {
        Deliver(std::move(outgoing.message));
      } else {
        sent.push_back(std::move(outgoing));
      }
    }
  }

  std::unique_ptr<Node> node_;
  std::unique_ptr<DurableJournal> journal_;
  bool answered_ = false;  // at once
};

std::unique_ptr<Node> NewLedger() {
  LedgerOptions options;
  options.epoch = 1;
  return std::make_unique<Ledger>(options);
}

std::unique_ptr<Node> NewDispatcher() {
  DispatcherOptions options;
  options.epoch = 9;
  return std::make_unique<Dispatcher>(options);
}

Wire Welcome() {
  pb::Envelope envelope = NewEnvelope({pb::CONTROLLER, 1, kCluster});
  envelope.mutable_welcome()->set_cluster(kCluster);
  envelope.mutable_welcome()->set_heartbeat_us(1'000'000);
  pb::ClusterState& state = *envelope.mutable_welcome()->mutable_state();
  state.set_version(1);
  state.set_batches_through(kBatch);
  state.set_sink_epoch(1);
  state.mutable_sink()->set_results("tcp://127.0.0.1:21002");
  state.mutable_sink()->set_facts("tcp://127.0.0.1:21005");
  state.set_ventilator_epoch(9);
  state.add_batches()->set_batch(kBatch);
  state.mutable_batches(0)->set_started(true);
  return {std::make_shared<const pb::Envelope>(std::move(envelope)), {}};
}

Wire LeaseHello() {
  pb::Envelope envelope = NewEnvelope({pb::WORKER, 44, kCluster});
  pb::LeaseHello& hello = *envelope.mutable_lease_hello();
  hello.set_number(1);
  hello.set_slots(1);
  hello.set_revision(kRevision);
  hello.set_spool_bytes(64 << 20);
  hello.add_handlers("exec");
  return {std::make_shared<const pb::Envelope>(std::move(envelope)), {}};
}

void Print(const std::string& what, const std::string& how, double seconds, uint64_t rows) {
  std::printf("| %s | %s | %.2f | %llu | %llu |\n", what.c_str(), how.c_str(), seconds,
              static_cast<unsigned long long>(rows), static_cast<unsigned long long>(PeakMiB()));
  std::fflush(stdout);
}

void Recover(const std::string& file, const std::string& what, const std::string& how,
             const std::string& of, std::unique_ptr<Node> node) {
  ResetPeak();
  const Instant begin = Now();
  Role role(file, of, std::move(node));
  while (!role.recovered) role.Go();
  const double seconds = SecondsSince(begin);
  char saved[96] = "";
  if (role.save_bytes > 0) {
    std::snprintf(saved, sizeof saved, "; %.1f MB saved by a step of %.0f ms",
                  static_cast<double>(role.save_bytes) / 1e6,
                  static_cast<double>(role.save.count()) / 1e3);
  }
  Print(what, how + saved, seconds, role.rows);
  role.GoFor(Seconds(2));
}

// ---- What is measured ---------------------------------------------------------------------------

void RecoverLedger(const std::string& file, const std::string& what) {
  for (const char* how : {"all rows", "checkpoint"}) {
    Recover(file, what, how, "ledger", NewLedger());
  }
}

// Till it would hand out tasks: the sink tells what is done, and what is not is in memory.
void RecoverVentilator(const std::string& manifest, const std::string& ledger,
                       const std::string& what) {
  Role sink(ledger, "ledger", NewLedger());
  while (!sink.recovered) sink.Go();
  sink.Give({Channel::kControl}, Welcome());
  ResetPeak();
  const uint64_t before = PeakMiB();
  const Instant begin = Now();
  Role ventilator(manifest, "manifest", NewDispatcher());
  while (!ventilator.recovered) ventilator.Go();
  const double read = SecondsSince(begin);
  ventilator.Give({Channel::kControl}, Welcome());
  for (bool serves = false; !serves;) {
    ventilator.Give({Channel::kLease, 3}, LeaseHello());
    ventilator.Go();
    for (Outgoing& outgoing : std::exchange(ventilator.sent, {})) {
      serves |= std::holds_alternative<OpenLane>(outgoing.message);
      if (outgoing.to.channel == Channel::kFacts) sink.Give({Channel::kFacts, 1}, outgoing.message);
    }
    sink.Go();
    for (Outgoing& outgoing : std::exchange(sink.sent, {})) {
      if (outgoing.to.channel == Channel::kFacts) {
        ventilator.Give({Channel::kFacts}, outgoing.message);
      }
    }
  }
  char how[64];
  std::snprintf(how, sizeof how, "read in %.2f s; +%llu MiB", read,
                static_cast<unsigned long long>(PeakMiB() - std::min(before, PeakMiB())));
  Print(what, how, SecondsSince(begin), ventilator.rows);
}

// A node that leaves all to the bench.
class Silent final : public Node {
 public:
  void Start(Instant, Outbox&) override {}
  void Handle(Instant, PeerId, const Message&, Outbox&) override {}
  void Tick(Instant, Outbox&) override {}
  Instant NextDeadline() const override { return kNever; }
  bool Done() const override { return false; }
  void CheckInvariants() const override {}
  const std::map<std::string, uint64_t>& Counters() const override { return counters_; }

 private:
  std::map<std::string, uint64_t> counters_;
};

// All rows of the batch are forgotten while others are written, one at a time: the longest wait for
// one of these, and how many were written meanwhile.
void ForgetBatch(const std::string& file, const std::string& what) {
  Role journal(file, "ledger", std::make_unique<Silent>());
  while (!journal.recovered) journal.Go();
  uint64_t last = journal.through;
  Duration longest{0};
  const auto write = [&] {
    const Instant begin = Now();
    journal.Deliver(JournalWrite{++last, kBatch + 1, "x", {}});
    while (journal.through < last) journal.Go();
    longest = std::max(longest, Now() - begin);
  };
  write();
  longest = Duration{0};
  const uint64_t first = last;
  const Instant begin = Now();
  journal.Deliver(JournalForget{kBatch});
  while (Now() - begin < Seconds(20)) write();
  char how[64];
  std::snprintf(how, sizeof how, "longest commit %.1f ms",
                static_cast<double>(longest.count()) / 1e3);
  Print(what, how, SecondsSince(begin), last - first);
}

void Run(const std::string& directory, uint64_t tasks) {
  const auto path = [&](const char* name) {
    const std::string file = directory + "/" + name;
    for (const char* end : {"", "-wal", "-shm"}) std::filesystem::remove(file + end);
    return file;
  };
  std::printf("| journal | start | seconds | rows read | peak MiB |\n|---|---|---|---|---|\n");
  const std::string many = std::to_string(tasks / 1000) + "k tasks";
  const auto all = [](uint64_t) { return true; };
  const auto half = [](uint64_t task) {
    uint64_t mixed = (task + 1) * 0x9e3779b97f4a7c15ULL;
    return ((mixed ^ (mixed >> 29)) * 0xbf58476d1ce4e5b9ULL >> 63) != 0;
  };

  std::string ledger = path("finished.db");
  WriteLedger(ledger, tasks, 512, all);
  RecoverLedger(ledger, "ledger, " + many + ", 512 in a row");
  for (const bool lines : {true, false}) {
    const std::string what =
        std::string("manifest, ") + many + (lines ? " as lines" : " as a range");
    const std::string manifest = path("manifest.db");
    WriteManifest(manifest, tasks, {lines, false});
    RecoverVentilator(manifest, ledger, what + ", all done");
    const std::string some = path("some.db");
    WriteLedger(some, tasks, 512, half);
    RecoverVentilator(manifest, some, what + ", half done by chunk");
    path("manifest.db");
    WriteManifest(manifest, tasks, {lines, true});
    Recover(manifest, what + ", closed", "all rows", "manifest", NewDispatcher());
  }

  ledger = path("single.db");
  WriteLedger(ledger, tasks, 1, all);
  RecoverLedger(ledger, "ledger, " + many + ", one in a row");
  ForgetBatch(ledger, "ledger, " + many + ", one in a row, forgotten");
  ledger = path("half.db");
  WriteLedger(ledger, tasks, 1, half);
  RecoverLedger(ledger, "ledger, " + many + ", half done at random");
  const std::string manifest = path("manifest.db");
  WriteManifest(manifest, tasks, {true, false});
  RecoverVentilator(manifest, ledger, "manifest, " + many + " as lines, half done at random");

  ledger = path("half.db");
  WriteScattered(ledger, 10 * tasks, half);
  RecoverLedger(ledger, "ledger, " + std::to_string(tasks / 100) + "k tasks, half done at random");
  ledger = path("half.db");
  WriteBatches(ledger, 99'999);
  RecoverLedger(ledger, "ledger, 100k batches of a task");

  const std::string book = path("book.db");
  WriteBook(book, 100'000, 100'000);
  for (const char* how : {"first", "second"}) {
    Recover(book, "book, 100k batches and 100k workers gone", how, "book",
            std::make_unique<Controller>(ControllerOptions()));
  }
}

}  // namespace
}  // namespace fanmill

int main(int argc, char** argv) {
  if (argc < 2 || argc > 3) {
    std::fprintf(stderr, "usage: %s DIRECTORY [TASKS]\n", argv[0]);
    return 2;
  }
  fanmill::Run(argv[1], argc == 3 ? std::strtoull(argv[2], nullptr, 10) : 10'000'000);
}
