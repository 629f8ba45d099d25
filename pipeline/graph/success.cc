#include "pipeline/graph/success.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "pipeline/graph/software_versions.h"

namespace fanmill::pipeline {
namespace {

using Implied = rows::Implied;

constexpr char kKeyFormat[] = "1";

bool AreSame(const Implied::Input& one, const Implied::Input& other) {
  return one.name() == other.name() && one.state() == other.state() &&
         one.digest() == other.digest();
}

std::string HashedName(const Implied::Input& input) {
  return absl::StrCat(absl::Hex(MarkOf(Digest::Of({input.name()}))));
}

}  // namespace

void AddHashed(HashedList& list, const std::string& name, const Digest& digest) {
  rows::Hashed& added = *list.Add();
  added.set_name(name);
  added.set_digest(digest.bytes.data(), digest.bytes.size());
}

std::optional<std::pair<rows::Hashed, rows::Hashed>> FirstDifference(const HashedList& last,
                                                                     const HashedList& now) {
  std::map<std::string_view, std::pair<rows::Hashed, rows::Hashed>> pairs;
  for (const rows::Hashed& each : last) pairs[each.name()].first = each;
  for (const rows::Hashed& each : now) pairs[each.name()].second = each;
  for (auto& [name, pair] : pairs) {
    pair.second.set_name(std::string(name));
    if (pair.first.digest() != pair.second.digest()) return pair;
  }
  return std::nullopt;
}

bool HasOtherSoftware(const rows::Success& last, const Settings& settings) {
  const bool had_software = !last.inputs().empty() && last.inputs(0).name() == kSoftwareInput;
  return had_software ? last.inputs(0).digest() != SoftwareDigest(settings).view()
                      : settings.spec.has_software();
}

// The order of the parts and their names do not count, but each digest covers its paths.
void SetKey(rows::Success& success) {
  std::vector<std::string_view> parts = {kKeyFormat, success.command()};
  for (const HashedList* list : {&success.variables(), &success.inputs(), &success.after()}) {
    const size_t begin = parts.size();
    for (const rows::Hashed& each : *list) parts.emplace_back(each.digest());
    std::sort(parts.begin() + begin, parts.end());
    parts.emplace_back();
  }
  success.set_key(Digest::Of(parts).text());
}

void DropPath(rows::Success& success) {
  HashedList& variables = *success.mutable_variables();
  const auto path = std::ranges::find(variables, std::string("PATH"), &rows::Hashed::name);
  if (path == variables.end()) return;
  variables.erase(path);
  SetKey(success);
}

void AddProducts(const FileSet& products, rows::Success& success) {
  for (const FileAt& product : products) {
    AddHashed(*success.mutable_products(), product.path, product.version.digest);
    if (!product.link.empty()) success.mutable_products()->rbegin()->set_link(product.link);
  }
}

uint64_t MarkOfValues(const Definition& pipeline, const rows::Success& success) {
  const std::string values = pipeline.is_plain() ? "" : ValuesIn(success.id());
  std::vector<std::string_view> parts = {values};
  for (const rows::Hashed& variable : success.variables()) parts.emplace_back(variable.digest());
  return MarkOf(Digest::Of(parts));
}

uint64_t IdentityOf(const rows::Success& success) {
  return success.identity() != 0 ? success.identity() : success.run() + success.ready_unix_us();
}

std::optional<Reason> CompareImplied(const Implied& last, const Implied& now,
                                     absl::FunctionRef<bool(const Implied::Input&)> counts) {
  if (std::ranges::equal(last.inputs(), now.inputs(), AreSame)) return std::nullopt;
  using Both = std::pair<const Implied::Input*, const Implied::Input*>;
  const auto key_of = [](const Implied::Input& input) {
    return std::pair<bool, std::string_view>(input.kind() >= Implied::MODULES, input.name());
  };
  std::map<std::pair<bool, std::string_view>, Both> all;
  for (const Implied::Input& input : last.inputs()) all[key_of(input)].first = &input;
  for (const Implied::Input& input : now.inputs()) all[key_of(input)].second = &input;
  for (const auto& [key, both] : all) {
    const Implied::Input& old = both.first != nullptr ? *both.first : *both.second;
    const Implied::Input& present = both.second != nullptr ? *both.second : old;
    if (old.state() == Implied::IGNORED || present.state() == Implied::IGNORED || !counts(old) ||
        (&old != &present && old.state() == Implied::KNOWN && old.digest() == present.digest()))
      continue;
    return Reason{old.kind() == Implied::VARIABLE  ? "variable"
                  : old.kind() == Implied::MODULES ? "software"
                                                   : "input",
                  old.name()};
  }
  return std::nullopt;
}

Implied WithHashedNames(Implied implied) {
  for (Implied::Input& input : *implied.mutable_inputs()) input.set_name(HashedName(input));
  return implied;
}

Implied WithNamesOf(const Implied& known, Implied hashed) {
  std::map<std::string, std::string> names;
  for (const Implied::Input& input : known.inputs()) names[HashedName(input)] = input.name();
  for (Implied::Input& input : *hashed.mutable_inputs()) {
    if (names.contains(input.name())) input.set_name(names[input.name()]);
  }
  return hashed;
}

}  // namespace fanmill::pipeline
