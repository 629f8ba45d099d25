// Messages between a node and the peers inside its own process: the loop, the journal, the
// executor, the person. They never cross a wire.
#ifndef FANMILL_LIB_CORE_LOCAL_H_
#define FANMILL_LIB_CORE_LOCAL_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/core/instant.h"
#include "lib/core/peer.h"
#include "lib/core/range_set.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

namespace pb = ::fanmill::v1;

// Bytes with a shared owner: as they came off a wire, or as they will go out. Never copied.
struct Frame {
  std::shared_ptr<const void> owner;
  std::string_view bytes;

  static Frame Own(std::string text) {
    auto held = std::make_shared<const std::string>(std::move(text));
    return Frame{held, *held};
  }
};

// ---- kNet ------------------------------------------------------------------------------------

// Node -> net. Binds a PUSH for the lane on a port of the net's range.
struct OpenLane {
  uint64_t lane;
};
// Net -> node. The endpoint to tell the worker.
struct LaneOpened {
  uint64_t lane;
  std::string endpoint;
};
// Net -> node. No port is free, or the cap on workers is reached: reason for a person.
struct LaneFailed {
  uint64_t lane;
  std::string reason;
};
// Node -> net. The port rests before its reuse.
struct CloseLane {
  uint64_t lane;
};
// Node -> net. Connects the channel's socket, closing and making it anew when there is one.
struct Connect {
  Channel channel;
  std::string endpoint;
  std::vector<std::string> prefixes = {};  // kSignal: what to subscribe to (SignalPrefix)
  uint64_t lane = 0;                       // kLane: the token that admits it
};
struct Disconnect {
  Channel channel;
};
// Net -> node. The message was not taken: nobody there (unreachable), or no room.
struct Undeliverable {
  PeerId to;
  bool unreachable;
};
// Net -> node. A frame that is none: too large, garbage, or of another protocol version. Counted
// and dropped by everybody; the controller answers one of another version with Refused.
struct BadFrame {
  std::string reason;
  std::optional<uint32_t> protocol = {};  // the sender's, if it is readable and not ours
};

// ---- kPerson ---------------------------------------------------------------------------------

// Drain at the first, kill at the second.
struct StopAsked {
  int times;
};

// ---- kJournal --------------------------------------------------------------------------------

// What a row takes of a journal's room beside its bytes.
inline constexpr uint64_t kJournalRowBytes = 64;

// Node -> journal. Sequences are contiguous from 1. `record` is a serialised record of
// proto/records.proto; when `frame` is set the row is the frame's bytes instead (of results).
struct JournalWrite {
  uint64_t sequence;
  uint32_t batch;
  std::string record;
  Frame frame;
  // No file keeps its bytes once its batch is forgotten. REQUIRES: it is the batch's first row.
  bool is_private = false;
};
// The secrets of a batch, which the journal keeps in a private file beside its rows. Node ->
// journal: they are durable before the next row, and empty bytes delete them. Journal -> node: each
// such file, before the recovered rows. R237
struct JournalSecrets {
  uint32_t batch;
  std::string bytes = {};
};
// Journal -> node. All rows up to it survive a crash of the machine.
struct JournalDurable {
  uint64_t through;
};
// One that is not what was written comes without its bytes.
struct JournalRow {
  uint64_t sequence;
  uint32_t batch;
  bool is_frame;
  Frame bytes;
};
// A piece of a checkpoint: what the node made of all its rows through `through`. All pieces count
// together or not at all. Node -> journal, once these rows are durable and folded: it keeps the
// newest two. Journal -> node, first thing after a start: the newest that is sound, if there is
// one.
struct JournalCheckpoint {
  uint64_t through;
  uint32_t piece;   // from 0
  uint32_t pieces;  // how many there are
  Frame bytes;
};
// Journal -> node, first thing after each start, behind a checkpoint if there is one: the rows that
// came after it, in pages; the last page may be empty.
struct JournalRecovered {
  std::vector<JournalRow> rows;
  bool last;
  // With the last page: the last row there was, though it may be forgotten, and whether rows behind
  // it are lost.
  uint64_t written = 0;
  bool lost_end = false;
};
// Node -> journal: rows of the batch that are frames or verdicts, from the sequence on.
struct JournalRead {
  uint64_t token;
  uint32_t batch;
  uint64_t from;
  uint64_t max_bytes;
};
struct JournalRows {
  uint64_t token;
  std::vector<JournalRow> rows;
  uint64_t next;  // read on from here
};
// Journal -> node, whenever it changed much: bytes it still has room for, and how many `beyond`
// these it would take of what comes all the same.
struct JournalRoom {
  uint64_t bytes;
  uint64_t beyond = 0;
};
// Node -> journal: nothing will ask for these rows of the batch any more; none named: for any that
// was written so far. Then the journal may take its time, and counts `bytes` as free at once.
struct JournalForget {
  uint32_t batch;
  std::vector<uint64_t> rows = {};
  uint64_t bytes = 0;
};
// Node -> journal: rows are not found that were there, though its checkpoints or its index may tell
// of them. At the next start it gives all that there are.
struct JournalReadAll {};

// ---- kExecutor -------------------------------------------------------------------------------

// One task as the executor sees it. Payload bytes live in the chunk's frame.
struct TaskToRun {
  uint64_t chunk;
  uint32_t index;  // in the chunk
  uint64_t task = 0;
  uint32_t attempt;
  std::string_view payload;
  uint64_t number = task + 1;        // as users see it. R158
  std::string_view attachment = {};  // R177
};
// Up to `tasks` tasks with an equal share may hold one item of the resource together. R242
struct ItemShare {
  std::string resource = {};  // empty: all items are whole
  uint32_t tasks = 0;
  std::string owner = {};

  bool operator==(const ItemShare&) const = default;
};
// A logical CPU, by the kernel's numbers. R243
struct LogicalCpu {
  uint32_t id = 0;
  uint32_t core = id;  // the lowest id among the threads of its core
  uint32_t node = 0;   // NUMA
  bool is_own = true;  // False if it belongs to another worker's part of the mask.

  bool operator==(const LogicalCpu&) const = default;
};
// The resources that the tasks in a slot hold. R165
struct Grant {
  uint32_t cpus = 0;
  uint64_t memory_bytes = 0;  // The executor kills a task that uses more. R166
  // For each resource, such as "gpu", the names of the items.
  std::map<std::string, std::vector<std::string>> items;
  ItemShare share = {};
  std::vector<uint32_t> pinned = {};  // the ids of its CPUs, ascending; empty: any CPU. R243

  bool operator==(const Grant&) const = default;
};
struct Activation;  // of a batch's software; only the executor reads it
class Ruleset;
// The place that the worker has prepared for tasks with files. R181
struct Workplace {
  std::string cwd;                                  // empty: that of the spec
  std::vector<std::string> env;                     // "NAME=value"; these entries win
  int stdin_fd = -1;                                // -1: /dev/null
  std::shared_ptr<const Activation> software = {};  // null: the batch has none. R209
  std::shared_ptr<const Ruleset> ruleset = {};      // null: the tasks are not confined. R302
};
// Session -> executor: run these in this slot, one after the other. `owner` keeps payloads alive.
struct RunTasks {
  uint32_t slot;
  uint32_t batch;
  std::shared_ptr<const pb::Spec> spec;
  std::vector<TaskToRun> tasks;
  std::shared_ptr<const void> owner;
  std::shared_ptr<const Grant> grant = {};          // null: the batch has no needs
  std::shared_ptr<const Workplace> workplace = {};  // The session leaves it null.
  bool reports_begin = false;
  const pb::GangPlace* place = nullptr;  // null: the batch is no gang. `owner` keeps it alive.
};
// Executor -> session, for `reports_begin`: a process has a task of the slot (R149). The part of a
// gang is only prepared then: it has its files and its program, and waits for StartPart (R285).
struct TasksBegan {
  uint32_t slot;
};
// Session -> executor: start the prepared part of this chunk, if it still waits in the slot. R285
struct StartPart {
  uint32_t slot;
  uint64_t chunk;
};
// Session -> executor: these tasks wait for a slot, so their files may be fetched now. R181
struct FetchAhead {
  uint32_t batch;
  std::shared_ptr<const pb::Spec> spec;
  std::vector<std::string> attachments;
};
// Large output that waits in the executor's spill; `handle` is good until OutputDone.
struct SpilledOutput {
  uint64_t handle = 0;
  uint64_t size = 0;
  uint64_t dropped = 0;
};
struct TaskOutcome {
  uint64_t chunk;
  uint32_t index;
  pb::Status status = pb::OK;
  bool begun = true;  // false: cancelled before it ran
  int32_t code = 0;
  Duration run{0};
  std::string value;
  std::string out;  // up to kInlineOutputBytesMax, else empty and spilled
  std::string err;
  SpilledOutput out_spill;
  SpilledOutput err_spill;
  Instant began{};
  std::string err_tail{};  // If it is set, it has the error line in place of `err`. R141
  Duration cpu{0};         // 0: not known. R160
  uint64_t peak_kib = 0;   // of its memory; 0: not known
  uint64_t upload = 0;     // The result waits for the Uploaded with this handle; 0: it does not.
  std::string attachment{};
  pb::Note note = pb::NO_NOTE;
  // These two show whether the attempt could finish its last write. R294
  Instant stopped = kNever;  // when its processes got SIGTERM
  bool was_killed = false;   // A signal has ended it, or the end of its grace.
};
// Executor -> session: the slot's tasks ended, or some of them (`idle` false: the rest goes on).
// Plain successes without a byte of output are told as a run: `ok_first`, `ok_count` indexes of
// `chunk` from ok_first on, `ok_run` their run time in sum; all others as outcomes.
struct TasksRan {
  uint32_t slot;
  bool idle;
  uint64_t chunk = 0;
  uint32_t ok_first = 0;
  uint32_t ok_count = 0;
  Duration ok_run{0};
  std::vector<TaskOutcome> outcomes;
  Instant began;               // when the first of these began to run
  Instant ended;               // when the last of these ended
  Instant ok_began{};          // when the first of the plain successes began
  Duration unix_offset{0};     // the time since 1970 minus the Instant, as the clocks stand now
  Duration ok_cpu{0};          // the CPU time of the plain successes, in sum; 0: not known. R160
  uint64_t ok_peak_kib = 0;    // the largest peak memory among them; 0: not known
  Duration files_wait{0};      // The slot has waited so long for files, just before `began`. R182
  uint64_t fetched_bytes = 0;  // This field and the next seven are as in FileBytes.
  uint64_t cached_bytes = 0;
  uint64_t in_place_bytes = 0;
  uint64_t peer_bytes = 0;
  uint64_t link_us = 0;
  uint64_t small_us = 0;
  uint64_t remote_bytes = 0;
  uint64_t remote_us = 0;
  Duration software_wait{0};      // a part of files_wait. R209
  bool in_own_directory = false;  // as in ResultChunk
  bool has_kept_files = false;    // likewise
};
// Executor -> session: the figures since the last such message for the batch. R271
struct LoadMeasured {
  uint32_t batch;
  pb::HostLoad load;
};
// Executor -> session, after the task's outcome: its files are durable, or cannot be returned.
// OutputDone with the handle stops the upload instead. R183
struct Uploaded {
  uint64_t handle;
  uint64_t chunk;
  std::string attachment = {};
  uint64_t bytes = 0;
  std::string error = {};  // for a person; empty: none
  uint64_t link_us = 0;    // This field and the next three are as in FileBytes.
  uint64_t small_us = 0;
  uint64_t remote_bytes = 0;
  uint64_t remote_us = 0;
};
// Session -> executor: stop whatever of this batch runs or waits in slots (0: of all). Each such
// task is answered with status CANCELLED. The grace between TERM and KILL is the spec's; `now`
// skips it.
struct StopTasks {
  uint32_t batch;
  bool now;
};
// Session -> executor: stop this attempt like one whose time is up, if it still runs in the slot.
// It is answered with the status CANCELLED.
struct StopAttempt {
  uint32_t slot;
  uint64_t chunk;
  uint32_t index;
  bool is_of_failed_gang = false;  // A started part is SIGNALLED then, and keeps its output. R286
};
// Session -> executor: the slot starts no further task of its RunTasks, and answers each of them at
// once with the status CANCELLED. If `stop` has the index of the task that runs, that task is
// stopped, and is answered in the same way when none of its processes is left. R154, R155
struct ClearSlot {
  uint32_t slot;
  RangeSet stop = {};
};
// Session -> executor: copy output of the task, if it runs in the slot. R157
struct PeekOutput {
  uint32_t slot;
  pb::OutputRequest request;
};
// Executor -> session: the answer to each PeekOutput. It lacks only the host.
struct OutputPeeked {
  pb::OutputReply reply;
};
// Session -> executor, once: no task begins any more. What was handed and has not begun is answered
// at once, with status CANCELLED.
struct DrainSlots {};
// Executor -> session, when all StopTasks of the batch so far are through, after their last
// TasksRan: nothing of it runs here any more, nor does anything that its tasks left behind (0: of
// all), but for `left` processes that could not be killed.
struct TasksStopped {
  uint32_t batch;
  uint32_t left = 0;
};
// Session -> executor and back: one part of a spilled output; empty bytes: past its end.
struct ReadOutput {
  uint64_t handle;
  uint64_t offset;
  uint32_t size;
};
struct OutputRead {
  uint64_t handle;
  uint64_t offset;
  std::string bytes;
};
struct OutputDone {
  uint64_t handle;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_LOCAL_H_
