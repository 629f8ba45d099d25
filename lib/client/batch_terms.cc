#include "lib/client/batch_terms.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/client/await.h"
#include "lib/client/batch_writer.h"
#include "lib/client/own_secrets.h"
#include "lib/client/term_writer.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"
#include "lib/core/secrets.h"
#include "lib/core/status_macros.h"

namespace fanmill::client {
namespace {

// Returns why a term contradicts the gang, or "".
std::string WhyTermSplitsGang(const pb::Spec& spec) {
  const auto refuse = [](const std::string& option, const char* why) {
    return absl::StrCat(option, " does not work with --nodes, because ", why);
  };
  if (spec.retries() > 0) {
    return refuse("--retries", "a part never runs again alone; after a failure, use fanmill retry");
  }
  if (spec.needs().memory_max_bytes() > spec.needs().memory_bytes()) {
    return refuse("--memory with two sizes", "a part never runs again alone; give it one size");
  }
  if (const pb::Amount* share = FindShare(spec.needs())) {
    return refuse("--need " + TypedAmount(*share), "a part holds whole items; give a whole number");
  }
  if (spec.max_running() != 0) return refuse("--max-running", "all parts run at once; remove it");
  if (spec.gang().mpi() && !spec.software().image().empty()) {
    return "--mpi does not work with --container, because the ranks would start outside the image; "
           "use --software DIR";
  }
  const pb::Halt& halt = spec.halt();
  if (halt.count() == 1 && !halt.now() && !halt.on_ok()) return "";
  return refuse("--halt", "all parts stop at the first failure; remove it");
}

// Returns why terms that are valid by themselves do not fit together, or "".
std::string WhyTermsConflict(const pb::Spec& spec, OptionName name) {
  if (std::string why = spec.has_gang() ? WhyTermSplitsGang(spec) : ""; !why.empty()) return why;
  const pb::Needs& needs = spec.needs();
  const auto shown = [name](const char* option, const std::string& value) {
    return absl::StrCat(name(option), " '", Printable(value, kTypedBytesShown), "'");
  };
  for (const std::string& entry : spec.env()) {
    if (!SetsSecret(entry, spec)) continue;
    return absl::StrCat(entry.substr(0, entry.find('=')), " is a secret, but ", name("--env"),
                        " would store its value; remove it there");
  }
  if (WhyInvalid(needs) != nullptr) {
    return absl::StrCat(name("--on"), " and ", name("--not-on"), " can name at most ", kTagsMax,
                        " tags of ", kTagsBytesMax,
                        " bytes in all; give the workers a common tag (fanmill-worker --tag)");
  }
  const auto is_excluded = [&needs](const std::string& tag) {
    return std::ranges::count(needs.not_on(), tag) > 0;
  };
  for (const pb::Tags& tags : needs.on()) {
    if (!std::ranges::all_of(tags.any(), is_excluded)) continue;
    return absl::StrCat(name("--not-on"), " excludes every worker of ",
                        shown("--on", absl::StrJoin(tags.any(), ",")), "; change one of them");
  }
  if (spec.no_rerun() && needs.memory_max_bytes() > needs.memory_bytes()) {
    return absl::StrCat("with ", name("--no-rerun"), ", no task runs again with more memory; give ",
                        name("--memory"), " one size");
  }
  // A tool of the workers outlives its batches, so it cannot hold their memory or items.
  const bool holds_more = needs.memory_bytes() != 0 || !needs.items().empty();
  if (!holds_more || !IsWorkersTool(spec.handler())) return "";
  return absl::StrCat(
      name(needs.memory_bytes() != 0 ? "--memory" : "--need"), " does not work with ",
      shown("--handler", spec.handler()),
      ", which the workers start by themselves: remove it, or name the program with ",
      name("--tool"));
}

std::vector<std::pair<const char*, std::vector<uint32_t>>> OptionsOfOrder(const pb::Order& order) {
  return {
      {"--after-each", std::vector<uint32_t>(order.after_each() == 0 ? 0 : 1, order.after_each())},
      {"--after", {order.after().begin(), order.after().end()}},
      {"--after-any", {order.after_any().begin(), order.after_any().end()}}};
}

absl::Status RequireEarlierBatches(Cluster& cluster, const pb::Order& order, OptionName name) {
  std::set<uint32_t> asked;
  for (const auto& [option, batches] : OptionsOfOrder(order)) {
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

std::string Term::CheckRange(std::string& value) const {
  int64_t number = 0;
  if (!absl::SimpleAtoi(value, &number) || number < least || number > most) {
    return absl::StrCat("'", Printable(value, kTypedBytesShown), "' is not a number from ", least,
                        " to ", most);
  }
  value = absl::StrCat(number);
  return "";
}

std::string TypedTerm(const Term& term, const pb::Spec& spec) {
  if (term.print == nullptr) return "";
  const std::string value = term.print(spec);
  if (value == term.print(NewSpec(""))) return "";
  return term.value_name.empty() ? term.name : absl::StrCat(term.name, " ", value);
}

std::string TypedTerms(const pb::Spec& spec, bool (*selects)(const Term& term)) {
  std::vector<std::string> options;
  for (const Term& term : AllTerms()) {
    if (selects(term)) options.push_back(TypedTerm(term, spec));
  }
  std::erase(options, "");
  return absl::StrJoin(options, " ");
}

std::string SharingOptionsText(const pb::BatchProgress& batch) {
  pb::Spec spec;
  *spec.mutable_needs() = batch.needs();
  spec.set_priority(batch.priority());
  spec.set_max_running(batch.max_running());
  std::string text =
      TypedTerms(spec, [](const Term& term) { return term.line == Term::Line::kOptions; });
  if (batch.has_gang()) {
    text = absl::StrCat("--nodes ", batch.gang().parts(), batch.gang().mpi() ? " --mpi" : "",
                        text.empty() ? "" : " ", text);
  }
  for (const auto& [option, batches] : OptionsOfOrder(batch.order())) {
    if (batches.empty()) continue;
    absl::StrAppend(&text, text.empty() ? "" : " ", option, " ", absl::StrJoin(batches, ","));
  }
  return text;
}

absl::Status WriteTerms(const BatchTerms& terms, pb::Spec& spec, OptionName name) {
  for (const Term& term : AllTerms()) {
    const auto given = terms.find(term.name);
    if (given == terms.end()) continue;
    TermWriter writer(term, given->second, name);
    term.write(writer, spec);
    if (!writer.error().empty()) return absl::InvalidArgumentError(writer.error());
  }
  const std::string why = WhyTermsConflict(spec, name);
  return why.empty() ? absl::OkStatus() : absl::InvalidArgumentError(why);
}

absl::Status RequireTerms(Cluster& cluster, const pb::Spec& spec, OptionName name) {
  RETURN_IF_ERROR(ReadOwnSecrets(spec, name).status());  // A retry inherits the names.
  const pb::Order& order = spec.order();
  const int earlier = order.after_size() + order.after_any_size();
  if (static_cast<size_t>(earlier) > kEarlierBatchesMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        name("--after"), " and ", name("--after-any"), " name ", earlier, " batches; the limit is ",
        kEarlierBatchesMax, ". Let small batches follow parts of the list, and follow those"));
  }
  return RequireEarlierBatches(cluster, order, name);
}

}  // namespace fanmill::client
