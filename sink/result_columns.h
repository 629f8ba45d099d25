// The columns of a ResultChunk, task by task. REQUIRES everywhere: a chunk that wire.cc accepted,
// so that a column is absent, or has one entry where that is allowed, or one per task.
#ifndef FANMILL_SINK_RESULT_COLUMNS_H_
#define FANMILL_SINK_RESULT_COLUMNS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "lib/details/error_line.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

namespace pb = ::fanmill::v1;

inline uint32_t AttemptAt(const pb::ResultChunk& chunk, uint64_t i) {
  return chunk.attempt_size() == 0 ? 1 : chunk.attempt(static_cast<int>(i));
}
inline pb::Status StatusAt(const pb::ResultChunk& chunk, uint64_t i) {
  return chunk.status_size() == 0 ? pb::OK : chunk.status(static_cast<int>(i));
}
inline int32_t CodeAt(const pb::ResultChunk& chunk, uint64_t i) {
  return chunk.code_size() == 0 ? 0 : chunk.code(static_cast<int>(i));
}
inline uint32_t HostErrorAt(const pb::ResultChunk& chunk, uint64_t i) {
  return chunk.host_error_size() == 0 ? 0 : chunk.host_error(static_cast<int>(i));
}
inline pb::Note NoteAt(const pb::ResultChunk& chunk, uint64_t i) {
  return chunk.note_size() == 0 ? pb::NO_NOTE : chunk.note(static_cast<int>(i));
}
inline uint64_t RunAt(const pb::ResultChunk& chunk, uint64_t i) {
  if (chunk.run_us_size() == 0) return 0;
  return chunk.run_us(chunk.run_us_size() == 1 ? 0 : static_cast<int>(i));
}

// All are 0 if the worker did not send them.
struct TaskStart {
  uint64_t unix_us = 0;
  uint64_t began_us = 0;  // since the batch's START
  uint64_t cost_us = 0;   // declared
  uint32_t slot = 0;
  int span = 0;  // its index in the chunk's span columns
};

// The resources that a task has used. 0 means that the worker has not measured it. R160
struct TaskUsage {
  uint64_t cpu_us = 0;
  uint64_t peak_kib = 0;
};

inline TaskUsage UsageOf(const pb::ResultChunk& chunk, const TaskStart& start) {
  return {start.span < chunk.cpu_us_size() ? chunk.cpu_us(start.span) : 0,
          start.span < chunk.peak_kib_size() ? chunk.peak_kib(start.span) : 0};
}

// Visits the tasks in runs: tasks [begin, end) of one span with the same run time and attempt
// number. `start` is that of the first one. R133
template <class Visit>  // void(uint64_t begin, uint64_t end, const TaskStart& start)
void ForEachRun(const pb::ResultChunk& chunk, Visit&& visit) {
  const bool all_alike = chunk.run_us_size() <= 1 && chunk.attempt().empty();
  const auto visit_span = [&](uint64_t begin, uint64_t end, uint64_t since_origin, int span) {
    while (begin < end) {
      uint64_t next = all_alike ? end : begin + 1;
      while (next < end && RunAt(chunk, next) == RunAt(chunk, begin) &&
             AttemptAt(chunk, next) == AttemptAt(chunk, begin)) {
        ++next;
      }
      TaskStart start;
      if (span < chunk.slot_size()) {
        start = {chunk.origin_unix_us() + since_origin,
                 static_cast<int64_t>(since_origin) < 0 ? 0 : since_origin,
                 chunk.cost_us().empty() ? 0 : chunk.cost_us(span), chunk.slot(span), span};
      }
      visit(begin, next, start);
      since_origin += (next - begin) * RunAt(chunk, begin);
      begin = next;
    }
  };
  if (chunk.start_us().empty()) return visit_span(0, chunk.tasks().count(), 0, 0);
  uint64_t since_origin = 0;
  uint64_t begin = 0;
  for (int span = 0; span < chunk.start_us_size(); ++span) {
    since_origin += static_cast<uint64_t>(chunk.start_us(span));
    const uint64_t end = begin + (chunk.span_tasks().empty() ? 1 : chunk.span_tasks(span));
    visit_span(begin, end, since_origin, span);
    begin = end;
  }
}

// Returns the start of the task that begins `later_us` after `start` in the same slot.
inline TaskStart StartAfter(TaskStart start, uint64_t later_us) {
  if (start.slot == 0) return start;
  start.unix_us += later_us;
  start.began_us += later_us;
  return start;
}

// Returns one for each task.
inline std::vector<TaskStart> StartsOf(const pb::ResultChunk& chunk) {
  std::vector<TaskStart> starts(chunk.tasks().count());
  ForEachRun(chunk, [&](uint64_t begin, uint64_t end, const TaskStart& start) {
    const uint64_t run_us = RunAt(chunk, begin);
    for (uint64_t i = begin; i < end; ++i) starts[i] = StartAfter(start, (i - begin) * run_us);
  });
  return starts;
}

// The bytes of each task: where they lie in the chunk is found once. The chunk outlives it.
class ResultBytes {
 public:
  explicit ResultBytes(const pb::ResultChunk& chunk) : chunk_(&chunk) {
    if (chunk.bytes().empty()) return;
    offsets_.reserve(chunk.tasks().count());
    uint64_t offset = 0;
    for (uint64_t i = 0; i < chunk.tasks().count(); ++i) {
      offsets_.push_back(offset);
      offset += ValueSize(i) + Size(chunk.stdout_size(), i) + Size(chunk.stderr_size(), i);
    }
  }
  std::string_view value(uint64_t i) const { return Slice(i, 0, ValueSize(i)); }
  std::string_view out(uint64_t i) const {
    return Slice(i, ValueSize(i), Size(chunk_->stdout_size(), i));
  }
  std::string_view err(uint64_t i) const {
    return Slice(i, ValueSize(i) + Size(chunk_->stdout_size(), i), Size(chunk_->stderr_size(), i));
  }
  // An older worker sends no error line. It then comes from stderr, without marks. R141
  std::string ErrorLine(uint64_t i) const {
    return chunk_->error_line().empty() ? MarkErrorLine(err(i))
                                        : chunk_->error_line(static_cast<int>(i));
  }
  bool IsEmpty(uint64_t i) const {
    return ValueSize(i) == 0 && Size(chunk_->stdout_size(), i) == 0 &&
           Size(chunk_->stderr_size(), i) == 0;
  }

 private:
  using Column = google::protobuf::RepeatedField<uint32_t>;
  static uint64_t Size(const Column& sizes, uint64_t i) {
    return sizes.empty() ? 0 : sizes.Get(static_cast<int>(i));
  }
  uint64_t ValueSize(uint64_t i) const { return Size(chunk_->value_size(), i); }
  std::string_view Slice(uint64_t i, uint64_t skip, uint64_t size) const {
    if (offsets_.empty()) return {};
    return std::string_view(chunk_->bytes()).substr(offsets_[i] + skip, size);
  }

  const pb::ResultChunk* chunk_;
  std::vector<uint64_t> offsets_;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_RESULT_COLUMNS_H_
