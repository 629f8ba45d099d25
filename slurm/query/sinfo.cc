// sinfo shows the ready workers as the one partition.
#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "slurm/query/cells.h"
#include "slurm/query/commands.h"
#include "slurm/query/line_format.h"
#include "slurm/query/selection.h"

namespace fanmill::slurm {
namespace {

constexpr char kPartitionFormat[] = "%9P %.5a %.10l %.6D %.6t %N";

struct Partition {
  std::set<std::string> hosts;
  std::set<uint64_t> slots;  // of each worker
  std::set<uint64_t> memory_mib;
  uint32_t gpus = 0;  // of the worker with the most
  bool has_busy = false;
  bool has_idle = false;
};

Partition PartitionOf(const client::Members& members) {
  Partition partition;
  for (const pb::Member& member : members) {
    if (!client::IsReadyWorker(member)) continue;
    partition.hosts.insert(Printable(member.host(), kNameBytesMax));
    partition.slots.insert(member.slots());
    partition.memory_mib.insert(member.offer().memory_bytes() >> 20);
    for (const pb::Amount& item : member.offer().items()) {
      if (item.name() == "gpu") partition.gpus = std::max(partition.gpus, item.count());
    }
    const uint32_t busy = std::max(member.running(), member.busy_slots());
    partition.has_busy = partition.has_busy || busy > 0;
    partition.has_idle = partition.has_idle || busy < member.slots();
  }
  return partition;
}

std::string LeastText(const std::set<uint64_t>& values) {
  return values.empty() ? "0" : absl::StrCat(*values.begin(), values.size() > 1 ? "+" : "");
}

const char* UseText(const Partition& partition) {
  if (partition.has_busy) return partition.has_idle ? "mix" : "alloc";
  return partition.has_idle ? "idle" : "n/a";
}

struct PartitionField {
  char letter;
  std::string title;
  std::string cell;
};

std::vector<PartitionField> FieldsOf(const Partition& partition) {
  return {
      {'P', "PARTITION", absl::StrCat(kPartition, "*")},
      {'R', "PARTITION", kPartition},
      {'a', "AVAIL", "up"},
      {'l', "TIMELIMIT", "infinite"},
      {'p', "PRIO_TIER", "1"},
      {'D', "NODES", absl::StrCat(partition.hosts.size())},
      {'t', "STATE", UseText(partition)},
      {'N', "NODELIST", absl::StrJoin(partition.hosts, ",")},
      {'c', "CPUS", LeastText(partition.slots)},
      {'m', "MEMORY", LeastText(partition.memory_mib)},
      {'G', "GRES", partition.gpus == 0 ? "(null)" : absl::StrCat("gpu:", partition.gpus)},
  };
}

}  // namespace

absl::Status Sinfo(const Call& call) {
  const Options& options = call.options;
  if (!options.operands().empty()) return UnexpectedOperand(options.operands().front());
  std::string letters;
  for (const PartitionField& field : FieldsOf({})) letters += field.letter;
  const auto format =
      LineFormat::Parse(options.Last("format").value_or(kPartitionFormat), letters, "");
  if (!format.ok()) return format.status();
  const auto cluster = cli::Connect(call.cluster);
  if (!cluster.ok()) return cluster.status();
  (*cluster)->SetPatience(kQueryPatience);
  const absl::StatusOr<pb::CommandReply> status = (*cluster)->BriefStatus();
  if (!status.ok()) return status.status();
  const std::vector<PartitionField> fields = FieldsOf(PartitionOf(status->members()));
  std::string text;
  if (!options.Has("noheader")) text = format->Line([&](size_t at) { return fields[at].title; });
  return PrintAnswer(text + format->Line([&](size_t at) { return fields[at].cell; }));
}

}  // namespace fanmill::slurm
