// Journal rows whose checksum is right, whatever they say: each machine recovers from them, no
// matter how they are split into pages, and `fanmill verify` judges them. An input is the machine,
// then rows: whether it is a message, the batch, two bytes for the size, and the bytes.
#include <algorithm>
#include <memory>

#include "archive/verify/proof_text.h"
#include "controller/controller.h"
#include "lib/core/check.h"
#include "lib/core/describe.h"
#include "lib/core/wire.h"
#include "sink/ledger.h"
#include "tests/fuzz/target.h"
#include "tests/verify/journals.h"
#include "ventilator/dispatcher.h"

namespace fanmill::fuzz {
namespace {

using verify::Journals;

constexpr size_t kHeadBytes = 4;
constexpr verify::File kFiles[] = {verify::File::kBook, verify::File::kManifest,
                                   verify::File::kLedger};

std::unique_ptr<Node> MakeMachine(verify::File file) {
  if (file == verify::File::kBook) return std::make_unique<Controller>(ControllerOptions{});
  if (file == verify::File::kManifest) return std::make_unique<Dispatcher>(DispatcherOptions{});
  return std::make_unique<Ledger>(LedgerOptions{});
}

std::vector<JournalRow> RowsOf(std::string_view input) {
  std::vector<JournalRow> rows;
  while (input.size() >= kHeadBytes) {
    const auto byte = [&](size_t i) { return static_cast<unsigned char>(input[i]); };
    const size_t size = byte(2) | byte(3) << 8;
    const std::string_view bytes = input.substr(kHeadBytes, size);
    rows.push_back({rows.size() + 1, byte(1), byte(0) % 2 == 1, Frame::Own(std::string(bytes))});
    input.remove_prefix(kHeadBytes + bytes.size());
  }
  return rows;
}

// Returns the messages and counters of the machine after its recovery, one line each.
std::string Recover(verify::File file, const std::vector<JournalRow>& rows, size_t page_rows) {
  constexpr Instant kNow{Seconds(1000)};
  const std::unique_ptr<Node> machine = MakeMachine(file);
  Outbox outbox;
  machine->Start(kNow, outbox);
  if (file == verify::File::kManifest && !rows.empty() && rows[0].is_frame) {
    // A manifest has no frames, so these bytes can serve as its checkpoint.
    machine->Handle(kNow, {Channel::kJournal}, JournalCheckpoint{0, 0, 1, rows[0].bytes}, outbox);
  }
  for (size_t at = 0; at <= rows.size(); at += page_rows) {
    const size_t end = std::min(at + page_rows, rows.size());
    const bool last = at + page_rows > rows.size();
    JournalRecovered page{{rows.begin() + at, rows.begin() + end}, last, last ? rows.size() : 0};
    machine->Handle(kNow, {Channel::kJournal}, page, outbox);
  }
  for (int i = 0; i < 3 && !machine->Done(); ++i) {
    machine->Tick(kNow + Seconds(i), outbox);
  }
  std::string told;
  for (const Outgoing& each : outbox.sent()) told += Describe(each.message) + "\n";
  for (const auto& [name, count] : machine->Counters()) {
    told += name + " " + std::to_string(count) + "\n";
  }
  for (const std::string& notice : machine->TakeNotices()) told += notice + "\n";
  return told;
}

// `fanmill verify` reports the last row once it is damaged, whatever it said.
void CheckVerifier(verify::File file, const std::vector<JournalRow>& rows) {
  Journals journals;
  for (const JournalRow& row : rows) {
    journals.Write(file, row.batch, std::string(row.bytes.bytes), row.is_frame);
  }
  verify::ToText(journals.Prove());
  if (rows.empty()) return;
  journals.rows[file].at(rows.size()).sound = false;
  const verify::Proofs proofs = journals.Prove();
  const bool is_reported = std::ranges::any_of(proofs.findings.shown(), [&](const auto& finding) {
    return finding.rule == verify::Rule::kDamaged && finding.row == rows.size();
  });
  FANMILL_CHECK(is_reported, "a damaged row is reported");
}

// A batch of three tasks that ran: one failed twice, then the book reports its end.
Journals WholeBatch() {
  Journals journals;
  journals.Started(1);
  journals.Open(1);
  journals.Append(1, 0, 3);
  journals.Seal(1, 3);
  journals.Begin(1);
  for (const pb::Status status : {pb::FAILED, pb::OK}) {
    pb::Envelope results = Journals::Results(1, {0, 2}, status);
    results.MergeFrom(NewEnvelope({pb::WORKER, 7, 99}));
    journals.Frame(1, results);
  }
  journals.SealInLedger(1, 3);
  journals.FinalFailed(1, 1);
  const pb::BatchClosed closed = Journals::Closed(1, 2, 1);
  journals.Close(closed);
  journals.Tell(closed, 3);
  return journals;
}

}  // namespace

std::vector<std::string> Samples() {
  std::vector<std::string> samples;
  Journals journals = WholeBatch();
  for (const verify::File file : kFiles) {
    std::string sample(1, static_cast<char>(samples.size()));
    for (const auto& [sequence, row] : journals.rows[file]) {
      const size_t size = row.bytes.size();
      sample += {static_cast<char>(row.is_frame), static_cast<char>(row.batch),
                 static_cast<char>(size), static_cast<char>(size >> 8)};
      sample += row.bytes;
    }
    samples.push_back(sample);
  }
  return samples;
}

bool Holds(std::string_view input) {
  if (input.empty()) return false;
  const verify::File file = kFiles[static_cast<unsigned char>(input[0]) % std::size(kFiles)];
  const std::vector<JournalRow> rows = RowsOf(input.substr(1));
  const std::string told = Recover(file, rows, rows.size() + 1);
  FANMILL_CHECK(Recover(file, rows, 1) == told, "pages make no difference");
  CheckVerifier(file, rows);
  return told.find("bad_row") == std::string::npos;
}

}  // namespace fanmill::fuzz
