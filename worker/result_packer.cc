#include "worker/result_packer.h"

#include <algorithm>
#include <numeric>

#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/outcome_code.h"
#include "lib/core/task_set.h"
#include "lib/details/error_line.h"

namespace fanmill::worker {
namespace {

uint32_t PartsOf(uint64_t size) {
  return static_cast<uint32_t>((size + kPartBytes - 1) / kPartBytes);
}

uint64_t MeanUs(const PlainRun& run) { return static_cast<uint64_t>(run.run.count()) / run.count; }

void SetRunTimes(const std::vector<PlainRun>& runs, pb::ResultChunk& results) {
  const uint64_t first = MeanUs(runs.front());
  if (std::ranges::all_of(runs, [first](const PlainRun& run) { return MeanUs(run) == first; })) {
    return results.add_run_us(first);
  }
  for (const PlainRun& run : runs) {
    results.mutable_run_us()->Resize(results.run_us_size() + static_cast<int>(run.count),
                                     MeanUs(run));
  }
}

// Adds the entry of a span to a column that stays empty while all its entries are 0.
void AddUnlessAllZero(int span, uint64_t entry, google::protobuf::RepeatedField<uint64_t>& column) {
  if (entry == 0 && column.empty()) return;
  column.Resize(span, 0);
  column.Add(entry);
}

class Packer {
 public:
  Packer(const ResultSender& sender, const pb::TaskChunk& chunk, const ChunkTasks& tasks)
      : sender_(sender), chunk_(chunk), tasks_(tasks) {}

  void PackPlain(std::vector<PlainRun> runs);
  void PackOthers(std::vector<SlotOutcome> outcomes);
  std::vector<ResultPacket> Take(bool none_before);

 private:
  static bool IsLarge(const TaskOutcome& outcome) {
    return outcome.out_spill.handle != 0 || outcome.err_spill.handle != 0;
  }
  static size_t BytesOf(const SlotOutcome& outcome) {
    return outcome.value.size() + outcome.out.size() + outcome.err.size() +
           outcome.error_line.size() + outcome.attachment.size();
  }
  pb::ResultChunk& Open();
  void AddSpan(const PlainRun& span, pb::ResultChunk& results);
  void SetTasks(const std::vector<uint32_t>& indexes, pb::ResultChunk& results) const;
  void PackColumns(const SlotOutcome* begin, const SlotOutcome* end);
  void AddLarge(const TaskOutcome& outcome, const SpilledOutput& spill, uint32_t stream,
                pb::ResultChunk& results);

  struct Draft {
    pb::Envelope envelope;
    std::vector<LargePart> large;
  };
  const ResultSender& sender_;
  const pb::TaskChunk& chunk_;
  const ChunkTasks& tasks_;
  std::vector<Draft> drafts_;
  Instant last_start_{};  // in the newest draft
};

pb::ResultChunk& Packer::Open() {
  drafts_.push_back({NewEnvelope(sender_.identity), {}});
  drafts_.back().envelope.set_stamp(sender_.stamp);
  pb::ResultChunk& results = *drafts_.back().envelope.mutable_results();
  results.set_chunk(chunk_.chunk());
  results.set_batch(chunk_.batch());
  results.set_worker(sender_.number);
  results.mutable_host()->assign(sender_.host);
  if (!sender_.items.empty()) results.mutable_items()->assign(sender_.items);
  results.set_in_own_directory(sender_.in_own_directory);
  results.set_has_kept_files(sender_.has_kept_files);
  results.set_origin_unix_us(
      static_cast<uint64_t>((sender_.origin.time_since_epoch() + sender_.unix_offset).count()));
  last_start_ = sender_.origin;
  return results;
}

void Packer::AddSpan(const PlainRun& span, pb::ResultChunk& results) {           // R133
  const uint64_t cpu_us = static_cast<uint64_t>(span.cpu.count()) / span.count;  // R160
  AddUnlessAllZero(results.slot_size(), cpu_us, *results.mutable_cpu_us());
  AddUnlessAllZero(results.slot_size(), span.peak_kib, *results.mutable_peak_kib());
  results.add_slot(span.slot + 1);
  results.add_start_us((span.began - last_start_).count());
  last_start_ = span.began;
  const auto& costs = chunk_.cost_us();  // R140
  if (costs.size() == 1) {
    results.add_cost_us(costs[0]);
  } else if (!costs.empty()) {
    const auto first = costs.begin() + span.first;
    results.add_cost_us(std::accumulate(first, first + span.count, uint64_t{0}) / span.count);
  }
}

void Packer::SetTasks(const std::vector<uint32_t>& indexes, pb::ResultChunk& results) const {
  std::vector<uint64_t> tasks;
  tasks.reserve(indexes.size());
  for (const uint32_t index : indexes) tasks.push_back(tasks_.task(index));
  *results.mutable_tasks() = PackTasks(tasks);
  if (chunk_.attempt().empty()) return;
  for (const uint32_t index : indexes) results.add_attempt(tasks_.attempt(index));
}

void Packer::PackPlain(std::vector<PlainRun> runs) {
  if (runs.empty()) return;
  std::sort(runs.begin(), runs.end(),
            [](const PlainRun& a, const PlainRun& b) { return a.first < b.first; });
  uint64_t count = 0;
  uint32_t expected = runs.front().first;
  bool gapless = true;
  pb::ResultChunk& results = Open();
  for (const PlainRun& run : runs) {
    gapless = gapless && run.first == expected;
    expected = run.first + run.count;
    count += run.count;
    AddSpan(run, results);
    results.add_span_tasks(run.count);
  }
  SetRunTimes(runs, results);
  if (count == tasks_.size()) {
    *results.mutable_tasks() = chunk_.tasks();
    *results.mutable_attempt() = chunk_.attempt();
  } else if (gapless && IsContiguous(chunk_.tasks()) && chunk_.attempt().empty()) {
    *results.mutable_tasks() = PackRange(tasks_.task(runs.front().first), count);
  } else {
    std::vector<uint32_t> indexes;
    indexes.reserve(count);
    for (const PlainRun& run : runs) {
      for (uint32_t i = 0; i < run.count; ++i) indexes.push_back(run.first + i);
    }
    SetTasks(indexes, results);
  }
}

void Packer::PackOthers(std::vector<SlotOutcome> outcomes) {
  std::sort(outcomes.begin(), outcomes.end(),
            [](const TaskOutcome& a, const TaskOutcome& b) { return a.index < b.index; });
  const SlotOutcome* const end = outcomes.data() + outcomes.size();
  for (const SlotOutcome* begin = outcomes.data(); begin != end;) {
    const SlotOutcome* next = begin + 1;
    size_t bytes = BytesOf(*begin);
    while (!IsLarge(*begin) && next != end && !IsLarge(*next) &&
           bytes + BytesOf(*next) <= kResultChunkBytesMax) {
      bytes += BytesOf(*next++);
    }
    PackColumns(begin, next);
    begin = next;
  }
}

void Packer::PackColumns(const SlotOutcome* begin, const SlotOutcome* end) {
  pb::ResultChunk& results = Open();
  std::vector<uint32_t> indexes;
  bool status = false, code = false, host_error = false, value = false, out = false, err = false;
  bool line = false, attachment = false, note = false;
  for (const SlotOutcome* outcome = begin; outcome != end; ++outcome) {
    indexes.push_back(outcome->index);
    status |= outcome->status != pb::OK;
    code |= CodeIn(outcome->code) != 0;
    host_error |= HostErrorIn(outcome->code) != 0;
    value |= !outcome->value.empty();
    out |= !outcome->out.empty();
    err |= !outcome->err.empty();
    line |= !outcome->error_line.empty();
    note |= outcome->note != pb::NO_NOTE;
    attachment |= !outcome->attachment.empty();
  }
  SetTasks(indexes, results);
  std::string& bytes = *results.mutable_bytes();
  for (const SlotOutcome* outcome = begin; outcome != end; ++outcome) {
    if (status) results.add_status(outcome->status);
    // Without this column, the sink would take a note for the error line.
    if (line || note) results.add_error_line(outcome->error_line);
    if (note) results.add_note(outcome->note);
    if (attachment) results.add_attachment(outcome->attachment);
    if (code) results.add_code(CodeIn(outcome->code));
    if (host_error) results.add_host_error(HostErrorIn(outcome->code));
    if (value) results.add_value_size(static_cast<uint32_t>(outcome->value.size()));
    if (out) results.add_stdout_size(static_cast<uint32_t>(outcome->out.size()));
    if (err) results.add_stderr_size(static_cast<uint32_t>(outcome->err.size()));
    results.add_run_us(static_cast<uint64_t>(std::max<int64_t>(0, outcome->run.count())));
    AddSpan({outcome->index, 1, outcome->run, outcome->slot, outcome->began, outcome->cpu,
             outcome->peak_kib},
            results);
    bytes.append(outcome->value).append(outcome->out).append(outcome->err);
    AddLarge(*outcome, outcome->out_spill, 1, results);
    AddLarge(*outcome, outcome->err_spill, 2, results);
  }
}

// Without a handle it says only how much was dropped of what stands in the result.
void Packer::AddLarge(const TaskOutcome& outcome, const SpilledOutput& spill, uint32_t stream,
                      pb::ResultChunk& results) {
  if (spill.handle == 0 && spill.dropped == 0) return;
  const int entry = results.large_size();
  pb::LargeOutput& large = *results.add_large();
  large.set_task(tasks_.task(outcome.index));
  large.set_stream(stream);
  large.set_size(spill.size);
  large.set_parts(PartsOf(spill.size));
  large.set_dropped(spill.dropped);
  if (spill.handle == 0) return;
  drafts_.back().large.push_back({spill.handle, tasks_.task(outcome.index),
                                  tasks_.attempt(outcome.index), stream, spill.size, entry});
}

std::vector<ResultPacket> Packer::Take(bool none_before) {
  std::vector<ResultPacket> packets;
  for (Draft& draft : drafts_) {
    pb::ResultChunk& results = *draft.envelope.mutable_results();
    results.set_whole(none_before && drafts_.size() == 1 &&
                      results.tasks().count() == tasks_.size());
    packets.push_back(
        {std::make_shared<const pb::Envelope>(std::move(draft.envelope)), std::move(draft.large)});
  }
  return packets;
}

}  // namespace

uint64_t ResultPacket::SpoolBytes() const {
  uint64_t bytes = envelope->ByteSizeLong();
  for (const LargePart& part : large) bytes += part.size;
  return bytes;
}

std::string ErrorLineOf(const TaskOutcome& outcome, const pb::Spec& spec, std::string_view payload,
                        std::string_view host) {
  const std::string_view err = outcome.err_tail.empty() ? outcome.err : outcome.err_tail;
  if (err.empty()) return "";
  std::vector<OwnValue> values = OwnValuesOf(spec, payload);
  values.push_back({"host", std::string(host)});
  // The worker quotes only the lines of a tool.
  return MarkErrorLine(IsTool(spec.handler()) ? err : LastCommandLine(err), values);
}

std::vector<uint64_t> SpillsOf(const TaskOutcome& outcome) {
  std::vector<uint64_t> handles;
  if (outcome.out_spill.handle != 0) handles.push_back(outcome.out_spill.handle);
  if (outcome.err_spill.handle != 0) handles.push_back(outcome.err_spill.handle);
  if (outcome.upload != 0) handles.push_back(outcome.upload);
  return handles;
}

std::vector<ResultPacket> PackResults(const ResultSender& sender, const pb::TaskChunk& chunk,
                                      const ChunkTasks& tasks, PendingResults pending,
                                      bool none_before) {
  Packer packer(sender, chunk, tasks);
  packer.PackPlain(std::move(pending.plain));
  packer.PackOthers(std::move(pending.others));
  return packer.Take(none_before);
}

}  // namespace fanmill::worker
