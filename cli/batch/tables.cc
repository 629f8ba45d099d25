#include "cli/batch/tables.h"

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <iterator>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/client/batch_end.h"
#include "lib/client/batch_terms.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"
#include "lib/core/printable.h"
#include "lib/core/revisions.h"
#include "lib/os/local_time.h"
#include "monitor/dashboard/batch_notes.h"

namespace fanmill::cli {
namespace {

constexpr size_t kCellBytesMax = 40;
constexpr size_t kReasonShownMax = 400;
constexpr size_t kOptionsShownMax = 380;
constexpr size_t kNameRoom = 8;
constexpr size_t kProblemShownMax = 800;
constexpr size_t kRestartsShownMax = 20;

std::string ShownStateOf(const pb::Member& member) {
  const std::string state = StateOf(member);
  if (EndOf(member) == "drained") return "drained";
  return member.draining() && state == "ready" ? "draining" : state;
}

std::string OwnerCell(const pb::BatchProgress& batch) {
  return batch.owner().empty() ? "-" : Printable(batch.owner(), kCellBytesMax);
}

// The columns of the batch table, without the last one, NAME. A negative width aligns left.
struct BatchColumn {
  std::string title;
  int width;
  int gap;  // after the column
  std::vector<std::string> cells = {};

  int Needed() const {
    size_t bytes = title.size();
    for (const std::string& cell : cells) bytes = std::max(bytes, cell.size());
    return static_cast<int>(bytes);
  }
};

std::vector<BatchColumn> ColumnsOf(const std::vector<client::BatchStatus>& batches,
                                   const Outlooks* wide) {
  std::vector<BatchColumn> columns = {{"BATCH", 6, 2}, {"PHASE", -10, 1}, {"TASKS", 10, 1},
                                      {"OK", 10, 1},   {"FAILED", 8, 1},  {"OUT", 8, 1},
                                      {"AGE", 8, 2},   {"HANDLER", -7, 2}};
  if (wide != nullptr) {
    columns.insert(columns.end(), {{"SLOTS", 5, 2}, {"LEFT", -8, 2}, {"OWNER", 0, 2}});
  }
  for (const client::BatchStatus& status : batches) {
    const pb::BatchProgress& batch = status.progress;
    const BatchCounts counts = status.counts();
    size_t next = 0;
    const auto add = [&](std::string cell) { columns[next++].cells.push_back(std::move(cell)); };
    const auto add_if_kept = [&](const auto&... parts) {
      add(batch.only_phase() ? "-" : absl::StrCat(parts...));
    };
    add(absl::StrCat(batch.batch()));
    add(std::string(PhaseName(status.phase)));
    add_if_kept(counts.tasks, batch.sealed() ? "" : "+");
    add_if_kept(counts.ok);
    add_if_kept(counts.failed);
    add_if_kept(batch.outstanding());
    add_if_kept(AgeText(client::AgeOf(batch)));
    add_if_kept(Printable(batch.handler(), kCellBytesMax));
    if (wide == nullptr) continue;
    const Outlook outlook = wide->Of(batch.batch());
    const std::optional<uint64_t> slots = outlook.SlotsOf(batch);
    add(slots.has_value() ? absl::StrCat(*slots) : "-");
    add(outlook.left.has_value() ? LeftText(*outlook.left) : "-");
    add(OwnerCell(batch));
  }
  if (wide != nullptr) columns.back().width = -columns.back().Needed();
  return columns;
}

// Makes the columns as narrow as their cells if they leave too little room for a name.
void FitColumns(size_t screen_width, std::vector<BatchColumn>& columns) {
  size_t width = kNameRoom;
  for (const BatchColumn& column : columns) {
    width += static_cast<size_t>(std::abs(column.width) + column.gap);
  }
  if (width <= screen_width) return;
  for (BatchColumn& column : columns) {
    column.width = column.width < 0 ? -column.Needed() : column.Needed();
    column.gap = 1;
  }
}

std::string NotesBelow(const client::BatchStatus& status, bool is_alone) {
  const pb::BatchProgress& batch = status.progress;
  std::string notes;
  if (batch.lost() > 0) {
    absl::StrAppend(&notes, "        ", batch.lost(),
                    batch.lost() == 1 ? " failed task was" : " failed tasks were",
                    " given up because the workers ", batch.has_gang() ? "left, died" : "died",
                    " or stopped responding; details: fanmill results ", batch.batch(),
                    " --json\n");
  }
  std::vector<std::string> reasons;
  if (const std::string options = OptionsLine(batch); !options.empty() && !status.ended()) {
    reasons.push_back(options);
  }
  if (batch.only_phase() && is_alone) {
    reasons.emplace_back("it ended long ago, and only its phase is kept");
  }
  const std::string cancelled_by = client::ByOtherText(batch.cancelled_by(), batch);
  if (status.is_cancelled() && !cancelled_by.empty()) reasons.push_back("cancelled" + cancelled_by);
  const std::string pruned_by = client::ByOtherText(batch.pruned_by(), batch);
  if (!pruned_by.empty()) reasons.push_back("its results were pruned" + pruned_by);
  if (batch.has_halted()) {
    reasons.push_back(batch.has_gang() ? "a part has failed, which stops all others"
                                       : "stopped by --halt, because " + batch.halted().why());
  }
  if (!batch.cancel_reason().empty()) {
    reasons.push_back(dashboard::CancelledBecause(batch.cancel_reason()));
  }
  if (!batch.waiting().empty() && batch.waiting() != batch.cancel_reason())
    reasons.push_back(batch.waiting());
  if (status.phase == pb::RUNNING) {
    std::ranges::move(dashboard::HeldBackTexts(batch), std::back_inserter(reasons));
  }
  reasons.insert(reasons.end(), batch.set_aside().begin(), batch.set_aside().end());
  if (!batch.late_copies().empty()) reasons.push_back(batch.late_copies());
  for (const std::string& reason : reasons) {
    absl::StrAppend(&notes, "        ", Printable(reason, kReasonShownMax), "\n");
  }
  return notes;
}

}  // namespace

std::string CalendarTime(std::time_t time) { return LocalTimeText(time, "%F %T"); }

std::string StateOf(const pb::Member& member) {
  if (member.gone()) return "gone";
  return client::IsJoiningWorker(member) ? "joining" : "ready";
}

std::string ShownNameOf(const pb::Member& member) {
  return Printable(
      member.name().empty() ? absl::StrCat(member.host(), ":", member.pid()) : member.name(),
      kCellBytesMax);
}

uint32_t BusySlotsOf(const pb::Member& member) {
  return std::max(member.running(), member.busy_slots());
}

std::string EndOf(const pb::Member& member) {
  if (member.role() != pb::WORKER || !member.gone()) return "";
  if (fleet::HasLeftInOrder(member)) return "drained";
  return member.death().empty() ? "silent" : "died";
}

std::string OptionsLine(const pb::BatchProgress& batch) {
  const std::string options = client::SharingOptionsText(batch);
  return options.empty() ? "" : "options:   " + Printable(options, kOptionsShownMax);
}

std::string BatchTable(const std::vector<client::BatchStatus>& batches, const Outlooks* wide,
                       size_t screen_width) {
  std::vector<BatchColumn> columns = ColumnsOf(batches, wide);
  FitColumns(screen_width, columns);
  std::string table;
  const auto add = [&table](const BatchColumn& column, const std::string& cell) {
    absl::StrAppendFormat(&table, "%*s%*s", column.width, cell, column.gap, "");
  };
  for (const BatchColumn& column : columns) add(column, column.title);
  table += "NAME\n";
  for (size_t row = 0; row < batches.size(); ++row) {
    const pb::BatchProgress& batch = batches[row].progress;
    for (const BatchColumn& column : columns) add(column, column.cells[row]);
    absl::StrAppend(&table, Printable(batch.name(), kCellBytesMax),
                    batch.results_dropped() ? "  (results dropped)" : "", "\n",
                    NotesBelow(batches[row], batches.size() == 1));
  }
  return table;
}

std::string MemberTable(const pb::CommandReply& status, bool has_busy) {
  const auto busy_cell = [has_busy](const std::string& text) {
    return has_busy ? absl::StrFormat(" %5s", text) : "";
  };
  static constexpr char kRow[] = "%-11s %4s  %-8s %6s%s %8s %8s  %s\n";
  std::string table = absl::StrFormat(kRow, "ROLE", "NO", "STATE", "SLOTS", busy_cell("BUSY"),
                                      "RUNNING", "HEARD", "NAME");
  std::map<std::string, size_t> joining;  // workers by reason
  for (const pb::Member& member : status.members()) {
    const auto if_worker = [&member](uint32_t number) {
      return member.role() == pb::WORKER ? absl::StrCat(number) : std::string("-");
    };
    const std::string via =
        member.via().empty() ? "" : " (through " + Printable(member.via(), kCellBytesMax) + ")";
    const std::string death =
        member.death().empty() ? "" : " (died: " + Printable(member.death(), kCellBytesMax) + ")";
    absl::StrAppendFormat(&table, kRow, RoleName(member.role()), if_worker(member.number()),
                          ShownStateOf(member), if_worker(member.slots()),
                          busy_cell(if_worker(BusySlotsOf(member))), if_worker(member.running()),
                          AgeText(Micros(member.silent_us())),
                          absl::StrCat(ShownNameOf(member), via, death));
    const std::string why = client::WhyJoining(status, member).text;
    if (!why.empty()) ++joining[why];
  }
  for (const auto& [why, workers] : joining) {
    absl::StrAppend(&table, "        ", CountText(workers, "worker"),
                    " joining: ", Printable(why, kReasonShownMax), "\n");
  }
  if (const std::string old = OldWorkersText(status.members()); !old.empty())
    absl::StrAppend(&table, "        ", old, "\n");
  const auto is_missed = [](const pb::Member& member) {
    return member.role() != pb::WORKER && member.gone();
  };
  if (!joining.empty() || std::ranges::any_of(status.members(), is_missed)) {
    table += "        to find the cause: fanmill doctor\n";
  }
  return table;
}

std::string ProblemText(const Problem& problem) {
  return absl::StrCat(Printable(problem.text, kProblemShownMax),
                      ". To fix: ", Printable(problem.advice, kReasonShownMax));
}

std::string FleetLines(const fleet::FleetView& view) {
  std::string text;
  for (const Problem& problem : view.problems) {
    absl::StrAppend(&text, "Problem: ", Printable(problem.text, kProblemShownMax),
                    "\n        To fix: ", Printable(problem.advice, kReasonShownMax), "\n");
  }
  const size_t hidden = view.restarts.size() - std::min(view.restarts.size(), kRestartsShownMax);
  for (size_t i = hidden; i < view.restarts.size(); ++i) {
    const fleet::Restart& restart = view.restarts[i];
    absl::StrAppend(&text, "Restarted: ", Printable(restart.name, kCellBytesMax), " at ",
                    CalendarTime(restart.time), ": ", Printable(restart.reason, kReasonShownMax),
                    "\n");
  }
  if (hidden > 0) {
    absl::StrAppend(&text, "        to see ", CountText(hidden, "earlier restart"),
                    ": fanmill status --json\n");
  }
  return text;
}

std::string DurabilityLine(pb::Durability durability) {
  if (durability == pb::DURABLE_ON_DISK)
    return "Durability: full (acknowledged tasks and results survive a machine crash)\n";
  if (durability == pb::DURABLE_IN_OS)
    return "Durability: os (a machine crash may lose acknowledged tasks and results)\n";
  return "";
}

std::string JobLines(const std::string& scheduler, const std::string& text) {
  if (text.empty()) return "";
  std::vector<std::string> lines = absl::StrSplit(text, '\n', absl::SkipEmpty());
  for (std::string& line : lines) line = Printable(line, kReasonShownMax);
  return absl::StrCat(scheduler, ": ",
                      absl::StrJoin(lines, "\n" + std::string(scheduler.size() + 3, ' ')), "\n");
}

}  // namespace fanmill::cli
