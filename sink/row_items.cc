#include "sink/row_items.h"

#include <algorithm>

#include "lib/core/task_set.h"

namespace fanmill {
namespace {

void AddParts(const BatchFold& fold, uint64_t task, uint64_t chunk, std::vector<RowItem>& items) {
  for (const uint32_t stream : {1u, 2u}) {
    const std::vector<uint64_t>* rows = fold.parts().Claimed(task, chunk, stream);
    if (rows == nullptr) continue;
    for (const uint64_t source : *rows) items.push_back({task, stream, source, 0});
  }
}

std::vector<RowItem> ItemsOfResults(uint64_t sequence, const pb::ResultChunk& chunk,
                                    const BatchFold& fold) {
  std::vector<RowItem> items;
  ForEachTask(chunk.tasks(), [&](uint64_t index, uint64_t task) {
    if (StatusAt(chunk, index) != pb::OK || !fold.IsFirst(sequence, index)) return;
    if (chunk.large_size() > 0) AddParts(fold, task, chunk.chunk(), items);
    items.push_back({task, 0, sequence, static_cast<uint32_t>(index)});
  });
  return items;
}

std::vector<RowItem> ItemsOfFailure(uint64_t sequence, const pb::LedgerRecord& record,
                                    const BatchFold& fold) {
  std::vector<RowItem> items;
  if (!fold.IsFirst(sequence, 0)) return items;
  const pb::AttemptFailure& failure = record.final_failed();
  const pb::AttemptPlace place = fold.PlaceOf(failure).value_or(record.attempt());
  if (place.chunk() != 0) AddParts(fold, failure.task(), place.chunk(), items);
  items.push_back({failure.task(), 0, place.row(), place.index()});
  return items;
}

void RenderEnd(const RowItem& item, const OpenRow& source, pb::TerminalRow& end) {
  const pb::ResultChunk& chunk = source.row.envelope->results();
  end.set_status(StatusAt(chunk, item.index));
  end.set_code(CodeAt(chunk, item.index));
  end.set_epoch(ChunkEpoch(chunk.chunk()));
  end.set_attempt(AttemptAt(chunk, item.index));
  end.set_run_us(RunAt(chunk, item.index));
  end.set_worker(chunk.worker());
  end.set_host(chunk.host());
  if (!chunk.items().empty()) end.set_items(chunk.items());
  const TaskStart start = source.StartAt(item.index);
  end.set_start_unix_us(start.unix_us);
  end.set_began_us(start.began_us);
  end.set_cost_us(start.cost_us);
  end.set_slot(start.slot);
  const TaskUsage usage = UsageOf(chunk, start);
  end.set_cpu_us(usage.cpu_us);
  end.set_peak_kib(usage.peak_kib);
  if (end.status() != pb::OK) end.set_error_line(source.bytes->ErrorLine(item.index));
  // Setting an empty text would allocate it.
  if (const auto value = source.bytes->value(item.index); !value.empty())
    *end.mutable_value() = value;
  if (const auto out = source.bytes->out(item.index); !out.empty())
    *end.mutable_stdout_bytes() = out;
  if (const auto err = source.bytes->err(item.index); !err.empty())
    *end.mutable_stderr_bytes() = err;
  if (!chunk.attachment().empty()) {
    end.set_attachment(chunk.attachment(static_cast<int>(item.index)));
  }
  end.set_note(NoteAt(chunk, item.index));
  uint64_t dropped = 0;
  for (const pb::LargeOutput& large : chunk.large()) {
    if (large.task() == item.task) dropped += large.dropped();
  }
  end.set_dropped(dropped);
}

bool IsPlain(const pb::TerminalRow& end) {
  return !end.part() && end.status() == pb::OK && end.value().empty() &&
         end.stdout_bytes().empty() && end.stderr_bytes().empty() && end.dropped() == 0 &&
         end.attachment().empty() && end.note() == pb::NO_NOTE;
}

}  // namespace

bool Continues(const pb::TerminalRow& last, const RowItem& item, const OpenRow& row) {
  if (!row.bytes.has_value() || item.source != row.row.sequence || item.stream != 0 ||
      item.task != last.task() + last.more() + 1 || !IsPlain(last)) {
    return false;
  }
  const pb::ResultChunk& chunk = row.row.envelope->results();
  const uint32_t i = item.index;
  const TaskStart start = row.StartAt(i);
  const uint64_t last_end = last.start_unix_us() + (last.more() + 1) * last.run_us();
  if (start.slot != last.slot() || (start.slot != 0 && start.unix_us != last_end)) return false;
  const TaskUsage usage = UsageOf(chunk, start);
  if (usage.cpu_us != last.cpu_us() || usage.peak_kib != last.peak_kib()) return false;
  return StatusAt(chunk, i) == pb::OK && chunk.large_size() == 0 && chunk.attachment().empty() &&
         chunk.note().empty() && row.bytes->IsEmpty(i) && AttemptAt(chunk, i) == last.attempt() &&
         RunAt(chunk, i) == last.run_us() && start.cost_us == last.cost_us() &&
         CodeAt(chunk, i) == last.code() && chunk.worker() == last.worker() &&
         ChunkEpoch(chunk.chunk()) == last.epoch() && chunk.host() == last.host() &&
         chunk.items() == last.items();
}

std::vector<RowItem> ItemsOf(const LedgerRow& row, const BatchFold& fold) {
  if (row.envelope != nullptr && row.envelope->has_results()) {
    return ItemsOfResults(row.sequence, row.envelope->results(), fold);
  }
  if (row.record != nullptr && row.record->has_final_failed()) {
    return ItemsOfFailure(row.sequence, *row.record, fold);
  }
  return {};
}

std::vector<RowItem> AttemptsOf(const LedgerRow& row, const BatchFold& fold) {
  std::vector<RowItem> items;
  if (row.envelope == nullptr || !row.envelope->has_results()) return items;
  const pb::ResultChunk& chunk = row.envelope->results();
  ForEachTask(chunk.tasks(), [&](uint64_t index, uint64_t task) {
    if (!fold.IsFirst(row.sequence, index)) return;
    items.push_back({task, 0, row.sequence, static_cast<uint32_t>(index)});
    for (const pb::LargeOutput& large : chunk.large()) {
      if (large.task() != task || large.parts() == 0) continue;
      const std::vector<uint64_t>* rows = fold.parts().Claimed(task, chunk.chunk(), large.stream());
      // A checkpoint of 0.3.0 lacks the parts of earlier attempts, so they appear as one lost part.
      if (rows == nullptr) items.push_back({task, large.stream(), 0, 0});
      for (size_t i = 0; rows != nullptr && i < rows->size(); ++i)
        items.push_back({task, large.stream(), (*rows)[i], 0});
    }
  });
  return items;
}

uint64_t MarkOf(const RowItem& item, const LedgerRow& row) {
  constexpr uint64_t kOddFactor = 0x9e3779b97f4a7c15;
  uint64_t mark =
      row.record != nullptr ? row.record->final_failed().epoch() : row.envelope->results().chunk();
  for (const uint64_t number : {row.sequence, item.task, item.source})
    mark = mark * kOddFactor + number;
  return std::max<uint64_t>(mark, 1);
}

pb::TerminalRow RenderItem(const RowItem& item, const LedgerRow& row, const OpenRow* source) {
  pb::TerminalRow rendered;
  rendered.set_task(item.task);
  if (item.stream != 0) {
    rendered.set_part(true);
    rendered.set_stream(item.stream);
    if (source != nullptr && source->row.envelope != nullptr) {
      rendered.set_bytes(source->row.envelope->output().bytes());
    } else {
      rendered.set_status(pb::LOST);  // the journal has it no more
    }
    return rendered;
  }
  if (source != nullptr && source->bytes.has_value() &&
      item.index < source->row.envelope->results().tasks().count()) {
    RenderEnd(item, *source, rendered);
  } else if (row.record != nullptr) {
    const pb::AttemptFailure& failure = row.record->final_failed();
    rendered.set_status(failure.status());
    rendered.set_code(failure.code());
    rendered.set_epoch(failure.epoch());
    rendered.set_attempt(failure.attempt());
    rendered.set_stderr_bytes(failure.cause());
    rendered.set_error_line(MarkErrorLine(failure.cause()));
  }
  return rendered;
}

}  // namespace fanmill
