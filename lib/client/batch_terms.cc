#include "lib/client/batch_terms.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/client/await.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"

namespace fanmill::client {
namespace {

using TagList = google::protobuf::RepeatedPtrField<std::string>;

std::vector<std::string> AtCommas(const std::string& text) { return absl::StrSplit(text, ','); }

// Writes the terms to a spec. Each method that returns a text returns the error, or "".
class TermWriter {
 public:
  TermWriter(pb::Spec& spec, OptionName name) : spec_(spec), needs_(spec.needs()), name_(name) {}

  std::string Write(const BatchTerms& terms) {
    for (const auto step : {&TermWriter::WriteNumbers, &TermWriter::WriteMemory,
                            &TermWriter::WriteItems, &TermWriter::WriteTags}) {
      if (std::string why = (this->*step)(terms); !why.empty()) return why;
    }
    if (std::string why = CheckTags(); !why.empty()) return why;
    if (std::string why = CheckHandler(); !why.empty()) return why;
    if (needs_.ByteSizeLong() > 0) *spec_.mutable_needs() = needs_;
    return "";
  }

 private:
  std::string WriteNumbers(const BatchTerms& terms) {
    if (terms.cpus > kSlotsPerWorkerMax) {
      return absl::StrCat(name_("--cpus"), " must be at most ", kSlotsPerWorkerMax);
    }
    if (terms.priority < -kPriorityMax || terms.priority > kPriorityMax) {
      return absl::StrCat(name_("--priority"), " must be from ", -kPriorityMax, " to ",
                          kPriorityMax);
    }
    if (terms.cpus != 0) needs_.set_cpus(terms.cpus);
    if (terms.priority != 0) spec_.set_priority(terms.priority);
    if (terms.max_running != 0) spec_.set_max_running(terms.max_running);
    return "";
  }

  std::string WriteMemory(const BatchTerms& terms) {
    if (terms.memory.empty()) return "";
    const std::string shown = Shown("--memory", terms.memory);
    const std::vector<std::string> parts = AtCommas(terms.memory);
    for (const std::string& part : parts) {
      if (ParseSize(part + "G").has_value()) {
        return absl::StrCat(shown, ": a size needs a unit (K, M, G or T), such as ", part, "M or ",
                            part, "G");
      }
    }
    const std::optional<uint64_t> first = ParseSize(parts.front());
    const std::optional<uint64_t> largest = ParseSize(parts.back());
    if (parts.size() > 2 || !first.has_value() || !largest.has_value()) {
      return absl::StrCat("invalid ", shown, " (expected a size from 1K to ",
                          FormatSize(kMemoryBytesMax),
                          " such as 8G, or a first and a largest size such as 8G,32G)");
    }
    if (*largest < *first) {
      return absl::StrCat(shown, ": the largest size must come last, as in ", FormatSize(*largest),
                          ",", FormatSize(*first));
    }
    needs_.set_memory_bytes(*first);
    needs_.set_memory_max_bytes(*largest > *first ? *largest : 0);
    return "";
  }

  std::string WriteItems(const BatchTerms& terms) {
    if (!terms.need.empty()) needs_.clear_items();
    for (const std::string& list : terms.need) {
      for (const std::string& item : AtCommas(list)) {
        const std::string why = AddItem(item);
        if (!why.empty()) return absl::StrCat(Shown("--need", list), ": ", why);
      }
    }
    return "";
  }

  std::string AddItem(const std::string& text) {
    const size_t equals = text.find('=');
    const std::string name = text.substr(0, equals);
    const std::string digits = equals == std::string::npos ? "1" : text.substr(equals + 1);
    if (!IsResourceName(name)) return WhyNoResource(name);
    uint32_t count = 0;
    if (!absl::SimpleAtoi(digits, &count) || count == 0 || count > kItemsMax) {
      return absl::StrCat("the count must be a number from 1 to ", kItemsMax, ", as in ", name,
                          "=2");
    }
    if (std::ranges::count(needs_.items(), name, &pb::Amount::name) > 0) {
      return absl::StrCat(name, " is named twice; name it once, with a count such as ", name, "=2");
    }
    if (static_cast<size_t>(needs_.items_size()) == kResourcesMax) {
      return absl::StrCat("a task can need at most ", kResourcesMax, " kinds of resources");
    }
    pb::Amount& amount = *needs_.add_items();
    amount.set_name(name);
    amount.set_count(count);
    return "";
  }

  std::string WhyNoResource(const std::string& name) const {
    const std::string lower = absl::AsciiStrToLower(name);
    for (const auto& [reserved, option] :
         {std::pair<const char*, const char*>(kScarceCpus, "--cpus"),
          {kScarceMemory, "--memory"},
          {kScarceTime, "--expect"},
          {kScarceTags, "--on"}}) {
      if (lower != reserved) continue;
      return absl::StrCat("the name ", lower, " is reserved; use ", name_(option), " instead");
    }
    if (IsResourceName(lower)) return "the name must be in lower case: write " + lower;
    return absl::StrCat("expected NAME or NAME=COUNT, such as gpu=2; a name starts with a letter, ",
                        "and has at most ", kResourceNameBytesMax,
                        " lower-case letters, digits and '_'");
  }

  std::string WriteTags(const BatchTerms& terms) {
    if (!terms.on.empty()) needs_.clear_on();
    if (!terms.not_on.empty()) needs_.clear_not_on();
    for (const std::string& list : terms.on) {
      std::string why = AddTags("--on", list, *needs_.add_on()->mutable_any());
      if (!why.empty()) return why;
    }
    for (const std::string& list : terms.not_on) {
      std::string why = AddTags("--not-on", list, *needs_.mutable_not_on());
      if (!why.empty()) return why;
    }
    return "";
  }

  std::string AddTags(const char* option, const std::string& list, TagList& tags) const {
    for (const std::string& tag : AtCommas(list)) {
      if (!IsTag(tag) || !IsUtf8(tag)) {
        return absl::StrCat("invalid ", Shown(option, list),
                            " (expected tags, hosts or names of workers such as ssd,node7, each of "
                            "at most ",
                            kNameBytesMax, " bytes of UTF-8, without spaces)");
      }
      *tags.Add() = tag;
    }
    return "";
  }

  // REQUIRES: all other needs are valid.
  std::string CheckTags() const {
    if (WhyInvalid(needs_) != nullptr) {
      return absl::StrCat(name_("--on"), " and ", name_("--not-on"), " can name at most ", kTagsMax,
                          " tags of ", kTagsBytesMax,
                          " bytes in all; give the workers a common tag (fanmill-worker --tag)");
    }
    const auto is_excluded = [this](const std::string& tag) {
      return std::ranges::count(needs_.not_on(), tag) > 0;
    };
    for (const pb::Tags& tags : needs_.on()) {
      if (!std::ranges::all_of(tags.any(), is_excluded)) continue;
      return absl::StrCat(name_("--not-on"), " excludes every worker of ",
                          Shown("--on", absl::StrJoin(tags.any(), ",")), "; change one of them");
    }
    return "";
  }

  // A tool of the workers outlives its batches, so it cannot hold their memory or items.
  std::string CheckHandler() const {
    const bool holds_more = needs_.memory_bytes() != 0 || !needs_.items().empty();
    if (!holds_more || !IsWorkersTool(spec_.handler())) return "";
    return absl::StrCat(
        name_(needs_.memory_bytes() != 0 ? "--memory" : "--need"), " does not work with ",
        Shown("--handler", spec_.handler()),
        ", which the workers start by themselves: remove it, or name the program with ",
        name_("--tool"));
  }

  std::string Shown(const char* option, const std::string& value) const {
    return absl::StrCat(name_(option), " '", Printable(value, kTypedBytesShown), "'");
  }

  pb::Spec& spec_;
  pb::Needs needs_;
  OptionName name_;
};

absl::Status RequireEarlierBatches(Cluster& cluster, const pb::Order& order, OptionName name) {
  std::set<uint32_t> asked;
  const std::pair<const char*, std::vector<uint32_t>> options[] = {
      {"--after", {order.after().begin(), order.after().end()}},
      {"--after-any", {order.after_any().begin(), order.after_any().end()}},
      {"--after-each", std::vector<uint32_t>(order.after_each() == 0 ? 0 : 1, order.after_each())}};
  for (const auto& [option, batches] : options) {
    for (const uint32_t batch : batches) {
      if (batch == 0) {
        return absl::InvalidArgumentError(name(option) + ": the numbers of batches start at 1");
      }
      if (!asked.insert(batch).second) continue;
      const absl::Status known = StatusOfNew(cluster, batch).status();
      if (!known.ok()) return {known.code(), absl::StrCat(name(option), ": ", known.message())};
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status WriteTerms(const BatchTerms& terms, pb::Spec& spec, OptionName name) {
  const std::string why = TermWriter(spec, name).Write(terms);
  if (!why.empty()) return absl::InvalidArgumentError(why);
  if (spec.no_rerun() && spec.needs().memory_max_bytes() > spec.needs().memory_bytes()) {
    return absl::InvalidArgumentError(absl::StrCat("with ", name("--no-rerun"),
                                                   ", no task runs again with more memory; give ",
                                                   name("--memory"), " one size"));
  }
  return absl::OkStatus();
}

absl::Status RequireTerms(Cluster& cluster, const pb::Spec& spec, OptionName name) {
  const char* const option = SharingOption(spec);
  if (option == nullptr) return absl::OkStatus();
  const pb::Order& order = spec.order();
  const int earlier = order.after_size() + order.after_any_size();
  if (static_cast<size_t>(earlier) > kEarlierBatchesMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        name("--after"), " and ", name("--after-any"), " name ", earlier, " batches; the limit is ",
        kEarlierBatchesMax, ". Let small batches follow parts of the list, and follow those"));
  }
  const absl::Status knows = cluster.Require(kRevisionSharing, name(option));
  return knows.ok() ? RequireEarlierBatches(cluster, order, name) : knows;
}

}  // namespace fanmill::client
