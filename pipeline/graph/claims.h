// Claims: the settings that return each product. A setting is the values of all parameters in one
// run. Two settings agree for a stage unless a parameter that both have can change its products.
// A setting from before a parameter counts as having the file's value, and not that of a --set.
#ifndef FANMILL_PIPELINE_GRAPH_CLAIMS_H_
#define FANMILL_PIPELINE_GRAPH_CLAIMS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "pipeline/file/definition.h"
#include "proto/pipeline.pb.h"

namespace fanmill::pipeline {

namespace rows = ::fanmill::v1::pipeline;

// A negative stage is a removed one, for which all parameters count.
class Claims {
 public:
  using Id = uint32_t;  // of a list of settings
  static constexpr Id kNone = 0;
  static constexpr Id kUnknown = 1;  // An older version has recorded the product.
  static constexpr Id kWithoutParameters = 2;

  void Take(const rows::Setting& setting);
  Id Take(const rows::Claim& claim);
  // Returns the present setting if the record needs a row for it.
  std::optional<rows::Setting> SetPresent(const Definition& pipeline);

  // These two return the list with and without the present setting.
  Id With(Id claim, int stage);
  Id Without(Id claim, int stage);
  // Returns true if another setting may return the product.
  bool HasOther(Id claim, int stage) const;
  // Returns true if only other settings are known to return it.
  bool HasOnlyOthers(Id claim, int stage) const;
  // Does the same, but compares only these parameters.
  bool HasOnlyOthers(Id claim, const std::set<std::string>& names) const;

  rows::Claim RowOf(Id claim) const;
  std::vector<rows::Setting> SettingsIn(const std::set<Id>& claims) const;

 private:
  using List = std::vector<uint64_t>;
  using Values = std::map<std::string, std::string>;  // the digest of each parameter

  Id IdOf(const List& list);
  const std::set<std::string>& NamesFor(int stage) const;
  bool HasAssigned(const std::set<std::string>& names) const;
  bool Agrees(uint64_t setting, const std::set<std::string>& names) const;

  std::map<uint64_t, Values> settings_;
  uint64_t present_ = 0;
  std::set<std::string> assigned_;  // by --set
  // The parameters of each stage and of those above it. The last entry has all.
  std::vector<std::set<std::string>> names_ = {{}};
  std::vector<List> lists_ = {{}, {}, {}};
  std::map<List, Id> ids_ = {{{}, kNone}};
  std::map<std::pair<Id, int>, Id> with_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_CLAIMS_H_
