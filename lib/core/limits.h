// Every limit on what crosses a wire or waits in memory, in one place. Each has a test at the
// limit.
#ifndef FANMILL_LIB_CORE_LIMITS_H_
#define FANMILL_LIB_CORE_LIMITS_H_

#include <cstddef>
#include <cstdint>

namespace fanmill {

inline constexpr uint32_t kProtocolVersion = 1;

// A revision names additions to the protocol that an older process would ignore. R153
inline constexpr uint32_t kRevision = 14;
inline constexpr uint32_t kRevisionMin = 13;  // A part below it cannot join a cluster.

// Frames. One frame is one message; larger ones are refused before they are parsed.
inline constexpr size_t kControlFrameBytesMax = 4 << 20;
inline constexpr size_t kLeaseFrameBytesMax = 4 << 20;
inline constexpr size_t kFactsFrameBytesMax = 16 << 20;
inline constexpr size_t kIntakeFrameBytesMax = 8 << 20;
inline constexpr size_t kLaneFrameBytesMax = 8 << 20;
inline constexpr size_t kResultsFrameBytesMax = 8 << 20;
inline constexpr size_t kAckFrameBytesMax = 4 << 20;
inline constexpr size_t kSignalFrameBytesMax = 32;

// Tasks.
inline constexpr uint64_t kTasksPerBatchMax = uint64_t{1} << 40;
inline constexpr uint32_t kTasksPerChunkMax = 4096;
inline constexpr uint64_t kTasksPerAppendMax = uint64_t{1} << 40;  // as a range
inline constexpr uint32_t kPayloadsPerAppendMax = 65536;
inline constexpr int kEstimatesMax = 1 << 18;  // for one batch
inline constexpr size_t kTaskPayloadBytesMax = 1 << 20;
inline constexpr size_t kChunkPayloadBytesMax = 1 << 20;  // one task larger than this goes alone
inline constexpr size_t kAppendPayloadBytesMax = 4 << 20;
inline constexpr size_t kValuesPerTaskMax = 65536;  // of a packed payload
inline constexpr uint64_t kDurationMax = uint64_t{10} * 365 * 86400 * 1'000'000;  // 10 years

// Results.
inline constexpr size_t kInlineOutputBytesMax = 64 << 10;  // larger ones travel as parts
inline constexpr size_t kOutputPartBytesMax = 1 << 20;
inline constexpr size_t kResultChunkBytesMax = 2 << 20;  // target; a chunk is cut there
inline constexpr uint64_t kOutputStreamBytesMax = uint64_t{1} << 30;  // per task and stream
inline constexpr size_t kErrorLineBytesMax = 1024;                    // with its marks
inline constexpr size_t kLiveOutputBytesMax = 256 << 10;  // of each stream in an OutputReply

// Files.
inline constexpr size_t kPieceBytesMax = 256 << 10;
inline constexpr size_t kPieceNameBytes = 32;
inline constexpr size_t kInlineContentBytesMax = 256;  // Such content needs no piece.
inline constexpr size_t kPiecesPerRequestMax = 4096;   // of a StoreRequest; so are its holds
inline constexpr size_t kAttachmentBytesMax = 2048;
inline constexpr uint64_t kFileBytesMax = uint64_t{1} << 40;
inline constexpr uint64_t kBlockBytesMax = uint64_t{1} << 30;  // also of a record or a large value
inline constexpr size_t kFilesPerListMax = 100'000;
inline constexpr uint64_t kFileListBytesMax = 128 << 20;
inline constexpr int kRemoteFoldersMax = 64;
inline constexpr int kStallsMax = 64;  // in one heartbeat
inline constexpr size_t kStallBytesMax = 600;
inline constexpr int kSavedPartsMax = 64;              // of one stream in a Snapshot
inline constexpr size_t kSavedOutputsPerTaskMax = 16;  // those of the newest attempts
inline constexpr int kSnapshotsPerReplyMax = 128;      // and the further ones of the last task

// The ledger keeps the store's rows under these numbers, which no batch has.
inline constexpr uint32_t kPieceRows = UINT32_MAX - 2;
inline constexpr uint32_t kStoreRecordRows = UINT32_MAX - 1;

// Fleet.
inline constexpr uint32_t kSlotsPerWorkerMax = 4096;
inline constexpr uint32_t kHandlersPerWorkerMax = 64;
inline constexpr size_t kNameBytesMax = 255;
inline constexpr size_t kOwnerBytesMax = 64;        // of the name of a user or a ticket
inline constexpr size_t kHealthBytesMax = 8 << 10;  // of Heartbeat.health
inline constexpr int kTriedPeersMax = 8;            // of a worker in a checkup
inline constexpr uint32_t kRetriesMax = 1000;
inline constexpr uint32_t kExitCodeMax = 255;
inline constexpr uint32_t kSignalNumberMax = 64;
inline constexpr size_t kSpecBytesMax = 1 << 20;
inline constexpr int kNamesPerSpecMax = 4096;
inline constexpr uint32_t kTimeoutPercentMax = 1'000'000;

// Needs, offers and order.
inline constexpr uint64_t kMemoryBytesMax = uint64_t{1} << 50;
inline constexpr size_t kResourcesMax = 16;  // kinds of items, of a worker or a task
inline constexpr uint32_t kItemsMax = 4096;  // of one kind
inline constexpr uint32_t kSharesMax = 64;   // tasks on one item. R240
inline constexpr size_t kResourceNameBytesMax = 32;
inline constexpr size_t kItemBytesMax = 64;
inline constexpr size_t kItemsTextBytesMax = 512;   // It names the items of one attempt. R201
inline constexpr size_t kTagsMax = 256;             // of a worker, or in all of --on and --not-on
inline constexpr size_t kTagsBytesMax = 4096;       // likewise, in sum
inline constexpr int32_t kPriorityMax = 1'000'000;  // and its negative
inline constexpr size_t kEarlierBatchesMax = 1024;  // in all of an Order

// Gangs. Each running one has two neighbouring ports. R283, R284
inline constexpr uint32_t kPartsMax = 64;
inline constexpr uint32_t kFirstGangPort = 29600;
inline constexpr uint32_t kRunningGangsMax = 200;
inline constexpr size_t kGangKeyBytes = 32;

// The texts of a SlurmJob. They do not count for kProgressBytesMax. R244
inline constexpr size_t kJobNameBytesMax = 1024;
inline constexpr size_t kJobArrayBytesMax = 64 << 10;
inline constexpr size_t kJobBytesMax = kJobArrayBytesMax + 4 * kJobNameBytesMax;

// The record of a Slurm job lists this many ranges of successful tasks. R244
inline constexpr uint64_t kOkRangesMax = 16384;

// Unfinished batches.
inline constexpr uint32_t kBatchesPerOwnerMax = 10'000;
inline constexpr uint32_t kBatchesMax = 20'000;

// A BatchProgress, or a SlotAccount, with what later versions may add: the controller keeps them.
inline constexpr size_t kProgressBytesMax = 16 << 10;

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_LIMITS_H_
