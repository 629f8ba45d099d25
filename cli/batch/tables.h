// The tables that list and status print.
#ifndef FANMILL_CLI_BATCH_TABLES_H_
#define FANMILL_CLI_BATCH_TABLES_H_

#include <cstddef>
#include <cstdint>
#include <ctime>
#include <string>
#include <vector>

#include "cli/batch/outlook.h"
#include "fleet/fleet_view.h"
#include "lib/client/cluster.h"

namespace fanmill::cli {

// "ready", "joining" or "gone". A table shows "draining" for a ready worker that drains, and
// "drained" for one that has left in order.
std::string StateOf(const pb::Member& member);
// Returns "drained", "died" or "silent" for a worker that is gone, and otherwise nothing.
std::string EndOf(const pb::Member& member);
// Returns "2026-01-31 14:05:09", in local time.
std::string CalendarTime(std::time_t time);
// Returns the escaped name of the member, or its host and process id.
std::string ShownNameOf(const pb::Member& member);
// Returns the slots that the running tasks of a worker take.
uint32_t BusySlotsOf(const pb::Member& member);
// Returns "options:   --cpus 4 --after 12", or an empty text. BatchTable has this line for each
// unfinished batch.
std::string OptionsLine(const pb::BatchProgress& batch);
// With `wide`, the table has the columns SLOTS, LEFT and OWNER. On a narrow screen, the columns are
// only as wide as their cells.
std::string BatchTable(const std::vector<client::BatchStatus>& batches, const Outlooks* wide,
                       size_t screen_width = SIZE_MAX);
// With `has_busy`, the table has the column BUSY.
std::string MemberTable(const pb::CommandReply& status, bool has_busy);
// The problem and its cure in one line.
std::string ProblemText(const Problem& problem);
// The problems, such as hosts without a worker, and the newest restarts.
std::string FleetLines(const fleet::FleetView& view);
// What is lost when a machine crashes; nothing while that is not known.
std::string DurabilityLine(pb::Durability durability);
// Returns the text behind the name of the scheduler, or nothing if the text is empty.
std::string JobLines(const std::string& scheduler, const std::string& text);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_TABLES_H_
