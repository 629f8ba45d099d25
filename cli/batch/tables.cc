#include "cli/batch/tables.h"

#include <algorithm>
#include <ctime>
#include <map>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"
#include "lib/core/printable.h"

namespace fanmill::cli {
namespace {

constexpr size_t kCellBytesMax = 40;
constexpr size_t kReasonShownMax = 400;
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

std::string WideCells(const std::string& slots, const std::string& left, const std::string& owner,
                      size_t owner_width) {
  return absl::StrFormat("%5s  %-8s  %-*s  ", slots, left, static_cast<int>(owner_width), owner);
}

std::string WideCellsOf(const pb::BatchProgress& batch, const Outlook& outlook,
                        size_t owner_width) {
  return WideCells(outlook.slots.has_value() ? absl::StrCat(*outlook.slots) : "-",
                   outlook.left.has_value() ? LeftText(*outlook.left) : "-", OwnerCell(batch),
                   owner_width);
}

std::string NotesBelow(const pb::BatchProgress& batch) {
  std::string notes;
  if (batch.lost() > 0) {
    absl::StrAppend(&notes, "        ", batch.lost(),
                    batch.lost() == 1 ? " failed task was" : " failed tasks were",
                    " given up because the workers died or stopped responding; details: "
                    "fanmill results ",
                    batch.batch(), " --json\n");
  }
  std::vector<std::string> reasons;
  if (batch.only_phase()) reasons.emplace_back("it ended long ago, and only its phase is kept");
  if (batch.has_halted()) reasons.push_back("stopped by --halt, because " + batch.halted().why());
  if (!batch.waiting().empty()) reasons.push_back(batch.waiting());
  reasons.insert(reasons.end(), batch.set_aside().begin(), batch.set_aside().end());
  for (const std::string& reason : reasons) {
    absl::StrAppend(&notes, "        ", Printable(reason, kReasonShownMax), "\n");
  }
  return notes;
}

}  // namespace

std::string CalendarTime(std::time_t time) {
  std::tm local = {};
  char text[32] = {};
  if (localtime_r(&time, &local) != nullptr) std::strftime(text, sizeof text, "%F %T", &local);
  return text;
}

std::string StateOf(const pb::Member& member) {
  if (member.gone()) return "gone";
  if (member.role() == pb::WORKER && !member.ready()) return "joining";
  return "ready";
}

std::string EndOf(const pb::Member& member) {
  if (member.role() != pb::WORKER || !member.gone()) return "";
  if (fleet::HasLeftInOrder(member)) return "drained";
  return member.death().empty() ? "silent" : "died";
}

std::string BatchTable(const std::vector<client::BatchStatus>& batches, const Outlooks* wide) {
  static constexpr char kRow[] = "%6s  %-10s %10s %10s %8s %8s %8s  %-7s  %s%s%s\n";
  size_t owner_width = std::string_view("OWNER").size();
  for (const client::BatchStatus& batch : batches) {
    owner_width = std::max(owner_width, OwnerCell(batch.progress).size());
  }
  std::string table = absl::StrFormat(
      kRow, "BATCH", "PHASE", "TASKS", "OK", "FAILED", "OUT", "AGE", "HANDLER",
      wide == nullptr ? "" : WideCells("SLOTS", "LEFT", "OWNER", owner_width), "NAME", "");
  for (const client::BatchStatus& status : batches) {
    const pb::BatchProgress& batch = status.progress;
    const auto cell = [&batch](const auto&... parts) {
      return batch.only_phase() ? "-" : absl::StrCat(parts...);
    };
    absl::StrAppendFormat(
        &table, kRow, absl::StrCat(batch.batch()), PhaseName(status.phase),
        cell(batch.tasks(), batch.sealed() ? "" : "+"), cell(batch.ok()), cell(batch.failed()),
        cell(batch.outstanding()), cell(AgeText(client::AgeOf(batch))),
        cell(Printable(batch.handler(), kCellBytesMax)),
        wide == nullptr ? "" : WideCellsOf(batch, wide->Of(batch.batch()), owner_width),
        Printable(batch.name(), kCellBytesMax),
        batch.results_dropped() ? "  (results dropped)" : "");
    table += NotesBelow(batch);
  }
  return table;
}

std::string MemberTable(const pb::CommandReply& status) {
  std::string table = absl::StrFormat("%-11s %4s  %-8s %6s %8s %8s  %s\n", "ROLE", "NO", "STATE",
                                      "SLOTS", "RUNNING", "HEARD", "NAME");
  std::map<std::string, size_t> joining;  // workers by reason
  for (const pb::Member& member : status.members()) {
    const auto if_worker = [&member](uint32_t number) {
      return member.role() == pb::WORKER ? absl::StrCat(number) : std::string("-");
    };
    const std::string name =
        member.name().empty() ? absl::StrCat(member.host(), ":", member.pid()) : member.name();
    const std::string via =
        member.via().empty() ? "" : " (through " + Printable(member.via(), kCellBytesMax) + ")";
    const std::string death =
        member.death().empty() ? "" : " (died: " + Printable(member.death(), kCellBytesMax) + ")";
    absl::StrAppendFormat(&table, "%-11s %4s  %-8s %6s %8s %8s  %s\n", RoleName(member.role()),
                          if_worker(member.number()), ShownStateOf(member),
                          if_worker(member.slots()), if_worker(member.running()),
                          AgeText(Micros(member.silent_us())),
                          absl::StrCat(Printable(name, kCellBytesMax), via, death));
    if (const std::string why = client::WhyJoining(status, member); !why.empty()) ++joining[why];
  }
  for (const auto& [why, workers] : joining) {
    absl::StrAppend(&table, "        ", CountText(workers, "worker"),
                    " joining: ", Printable(why, kReasonShownMax), "\n");
  }
  const auto is_missed = [](const pb::Member& member) {
    return member.role() != pb::WORKER && member.gone();
  };
  if (!joining.empty() || std::ranges::any_of(status.members(), is_missed)) {
    table += "        to find the cause: fanmill doctor\n";
  }
  return table;
}

std::string ProblemText(const fleet::FleetProblem& problem) {
  return absl::StrCat(Printable(problem.text, kProblemShownMax), ". ",
                      Printable(problem.fix, kReasonShownMax));
}

std::string FleetLines(const fleet::FleetView& view) {
  std::string text;
  for (const fleet::FleetProblem& problem : view.problems) {
    absl::StrAppend(&text, "Problem: ", Printable(problem.text, kProblemShownMax), "\n        ",
                    Printable(problem.fix, kReasonShownMax), "\n");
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

std::string SlurmLines(const std::string& text) {
  if (text.empty()) return "";
  std::vector<std::string> lines = absl::StrSplit(text, '\n', absl::SkipEmpty());
  for (std::string& line : lines) line = Printable(line, kReasonShownMax);
  return absl::StrCat("Slurm: ", absl::StrJoin(lines, "\n        "), "\n");
}

}  // namespace fanmill::cli
