#include "batch/output/output.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/output/joblog.h"
#include "batch/output/json_printer.h"
#include "batch/output/result_directory.h"
#include "batch/output/text_printer.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

absl::StatusOr<std::unique_ptr<Output>> Output::Open(const OutputOptions& options, TaskWords words,
                                                     OrderLimits limits) {
  if (absl::Status together = options.Check(); !together.ok()) return together;
  auto output = std::make_unique<Output>();
  output->words_ = std::move(words);
  if (!options.results.empty()) {
    auto directory = ResultDirectory::Open(options.results, output->words_, options.round);
    if (!directory.ok()) return directory.status();
    output->beside_.push_back(*std::move(directory));
  }
  if (!options.joblog.empty()) {
    auto joblog = Joblog::Open(options.joblog, output->words_,
                               options.is_live ? Joblog::SystemCalendar : nullptr, options.round,
                               options.joblog_usage);
    if (!joblog.ok()) return joblog.status();
    output->beside_.push_back(*std::move(joblog));
  }
  if (options.prints_json()) {
    output->printer_ = std::make_unique<JsonPrinter>(output->words_, options.spool_directory);
  } else if (options.prints_text()) {
    output->printer_ = std::make_unique<TextPrinter>(output->words_, options.tag);
  }
  if (options.keep_order) {
    output->order_ =
        std::make_unique<InOrder>(*output->printer_, options.spool_directory, limits, options.turn,
                                  options.only_tasks.value_or(RangeSet()));
  }
  output->needs_payloads_ = options.shows_values();
  output->synced_ = options.synced;
  output->tells_of_dropped_ = !options.prints_json();
  return output;
}

absl::Status Output::Take(const client::Result& result) {
  std::optional<std::string> payload;
  if (needs_payloads_) {
    absl::StatusOr<std::optional<std::string>> found = PayloadOf(result.task);
    if (!found.ok()) return found.status();
    payload = *std::move(found);
  }
  const std::string* known = payload.has_value() ? &*payload : nullptr;
  for (const std::unique_ptr<Stage>& stage : beside_) {
    if (absl::Status taken = stage->Take(result, known); !taken.ok()) return taken;
  }
  Stage* first = order_ != nullptr ? order_.get() : printer_.get();
  if (first != nullptr) {
    if (absl::Status taken = first->Take(result, known); !taken.ok()) return taken;
  }
  in_task_ = result.part;
  if (result.part) return absl::OkStatus();
  if (words_.payloads != nullptr) words_.payloads->Forget(result.task);
  if (result.dropped > 0 && tells_of_dropped_) {
    Say(DroppedText(absl::StrCat("task ", words_.NumberOf(result.task)), result.dropped));
  }
  return absl::OkStatus();
}

absl::Status Output::Flush() {
  Stage* const first = order_ != nullptr ? order_.get() : printer_.get();
  absl::Status flushed = first == nullptr ? absl::OkStatus() : first->Flush(synced_);
  for (const std::unique_ptr<Stage>& stage : beside_) flushed.Update(stage->Flush(synced_));
  return flushed;
}

void Output::TakeNoMore() {
  if (order_ != nullptr) order_->TakeNoMore();
}

absl::Status Output::Finish() {
  TakeNoMore();
  while (Due()) {
    if (absl::Status advanced = Advance(); !advanced.ok()) return advanced;
  }
  return Flush();
}

std::string Output::CommandOf(const client::Result& result) const {
  const std::optional<std::string> payload = PayloadOf(result.task).value_or(std::nullopt);
  return words_.CommandOf(result, payload.has_value() ? &*payload : nullptr);
}

absl::StatusOr<std::optional<std::string>> Output::PayloadOf(uint64_t task) const {
  if (words_.read_payload) return words_.read_payload(task);
  return words_.payloads == nullptr ? std::nullopt : words_.payloads->Of(task);
}

}  // namespace fanmill::cli
