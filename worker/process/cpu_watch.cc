#include "worker/process/cpu_watch.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <tuple>
#include <variant>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "worker/process/usable_cpus.h"

namespace fanmill {
namespace {

// The CPU's folder has a link such as "node1", unless the kernel lacks NUMA.
uint32_t NumaNodeIn(const std::string& folder) {
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder, error), end; entry != end;
       entry.increment(error)) {
    const std::string name = entry->path().filename();
    uint32_t node = 0;
    if (name.starts_with("node") && absl::SimpleAtoi(name.substr(4), &node) && node < kCpusMax)
      return node;
  }
  return 0;
}

LogicalCpu ReadCpu(uint32_t id, const std::string& system) {
  const std::string folder = absl::StrCat(system, "/cpu/cpu", id);
  std::ifstream siblings(folder + "/topology/thread_siblings_list");  // "2,34" or "2-3"
  uint32_t first = 0;
  return {id, siblings >> first ? std::min(first, id) : id, NumaNodeIn(folder)};
}

}  // namespace

std::optional<CpuPart> ParseCpuPart(const std::string& text) {
  const size_t slash = text.find('/');
  CpuPart part;
  const bool has_numbers = slash != std::string::npos &&
                           absl::SimpleAtoi(text.substr(0, slash), &part.number) &&
                           absl::SimpleAtoi(text.substr(slash + 1), &part.parts);
  if (!has_numbers || part.number == 0 || part.number > part.parts) return std::nullopt;
  return part;
}

std::vector<LogicalCpu> ReadCpus(const std::vector<uint32_t>& mask, CpuPart part,
                                 const std::string& system) {
  std::vector<LogicalCpu> cpus;
  cpus.reserve(mask.size());
  for (const uint32_t id : mask) cpus.push_back(ReadCpu(id, system));
  std::ranges::sort(cpus, {},
                    [](const LogicalCpu& cpu) { return std::tuple(cpu.node, cpu.core, cpu.id); });
  const size_t begin = cpus.size() * (part.number - 1) / part.parts;
  const size_t end = std::max(begin + 1, cpus.size() * part.number / part.parts);
  for (size_t i = 0; i < cpus.size(); ++i) cpus[i].is_own = begin <= i && i < end;
  return cpus;
}

void CpuWatch::Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) {
  if (const auto* wire = std::get_if<Wire>(&message)) {
    const pb::Envelope& envelope = *wire->envelope;
    if (envelope.has_tasks() ? !mask_.empty() : envelope.spec_reply().spec().needs().pin())
      CheckMask();
  }
  WrappedNode::Handle(now, from, message, outbox);
}

void CpuWatch::CheckMask() {
  std::vector<uint32_t> mask = AffinityMask();
  if (mask == mask_) return;
  mask_ = std::move(mask);
  std::vector<LogicalCpu> cpus = ReadCpus(mask_, options_.part);
  const auto own = static_cast<uint32_t>(std::ranges::count_if(cpus, &LogicalCpu::is_own));
  options_.on_cpus(std::move(cpus));
  if (own >= options_.slots || std::exchange(has_warned_, true)) return;
  options_.on_notice(absl::StrCat("pinned tasks may share CPUs, because ", options_.slots,
                                  " slots have only ", CountText(own, "CPU"),
                                  "; to avoid that, lower ", options_.slots_option));
}

}  // namespace fanmill
