// The CPU time and the peak memory of the tasks.
#include <cstdint>

#include "absl/strings/str_replace.h"
#include "lib/core/size_text.h"
#include "lib/report/needs_use.h"
#include "monitor/page/sections.h"
#include "monitor/page/words.h"

namespace fanmill::page {
namespace {

Html MemorySize(uint64_t bytes) {
  return Escape(absl::StrReplaceAll(SizeText(bytes), {{" ", "\u00a0"}}), 32);
}

Html CpuParagraph(const CpuTime& cpu) {
  return Fill(
      "<p><b>CPU time:</b> {}, {} of the run time<br><small>{}Below 100%, the tasks waited for "
      "a disk, a server or a free CPU. Above it, they used several CPUs each.</small></p>",
      Span(InSeconds(cpu.us)), Share(InSeconds(cpu.us), InSeconds(cpu.run_us)),
      cpu.is_partial ? "It is not known for all tasks. " : "");
}

Html MemoryParagraph(const BatchView& batch, const PeakMemory& memory) {
  const uint64_t task = batch.facts.report.summary().largest_peak_task();
  Html largest = Fill("task\u00a0{}", batch.facts.number(task));
  if (const auto value = batch.facts.values.find(task);
      value != batch.facts.values.end() && !value->second.empty()) {
    largest += Fill(": {}", batch.TaskName(task));
  }
  const uint64_t ended = batch.timing.ok + batch.timing.failed;
  return Fill("<p><b>Peak memory:</b> median {}, largest {} ({}){}</p>",
              MemorySize(memory.median_bytes), MemorySize(memory.largest_bytes), largest,
              memory.tasks < ended
                  ? Fill("<br><small>It is known for {} of {}. A task that is short and small has "
                         "no figure.</small>",
                         Count(memory.tasks), Plural(ended, "task"))
                  : "");
}

Html NeedsParagraph(const TimingReport& timing) {
  const NeedsUse use = NeedsUseOf(timing);
  Html text;
  if (!use.cpus.empty() || !use.memory.empty()) {
    text = Fill(" The tasks used {}{}{}.", Escape(absl::StrReplaceAll(use.cpus, {{" %", "%"}}), 64),
                use.cpus.empty() || use.memory.empty() ? "" : " and ", Escape(use.memory, 64));
  }
  if (!use.options.empty()) text += Fill("<br>Try <code>{}</code>.", Escape(use.options, 64));
  if (timing.memory_retries > 0) {
    text += Fill(" {} ran with more memory.", Plural(timing.memory_retries, "attempt"));
  }
  return text.empty() ? text : Fill("<p><b>Needs:</b>{}</p>", text);
}

}  // namespace

Section UsageSection(const BatchView& batch) {
  Section section{{}, {}, 130};
  if (const auto& cpu = batch.timing.cpu; cpu.has_value()) {
    section.title = Fill("The tasks used {} of CPU time", Span(InSeconds(cpu->us)));
    section.body = CpuParagraph(*cpu);
    section.height += 70;
  }
  if (const auto& memory = batch.timing.memory; memory.has_value()) {
    section.title +=
        Fill("{} up to {} of memory each", section.title.empty() ? "The tasks used" : ", and",
             MemorySize(memory->largest_bytes));
    section.body += MemoryParagraph(batch, *memory);
    section.height += 50;
  }
  if (const Html needs = NeedsParagraph(batch.timing); !needs.empty()) {
    section.body += needs;
    section.height += 50;
  }
  return section;
}

}  // namespace fanmill::page
