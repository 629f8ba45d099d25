// The table of a batch's settings, which are called terms. It gives the commands their options,
// pipelines their keys, and `status` its texts. All of them and the C++ library check and write the
// values through it, because a server drops an invalid spec without a reply. The order between
// batches needs a cluster, and has no rows.
#ifndef FANMILL_LIB_CLIENT_BATCH_TERMS_H_
#define FANMILL_LIB_CLIENT_BATCH_TERMS_H_

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "lib/client/cluster.h"
#include "lib/command/option_name.h"

namespace fanmill::client {

// The given options with their values as a user types them, such as {"--memory", {"8G,32G"}}.
using BatchTerms = std::map<std::string, std::vector<std::string>>;

class TermWriter;

struct Term {
  enum class Scope { kAnyBatch, kManyTasks, kCluster };
  // The term's line in `fanmill status`.
  enum class Line {
    kLimits,
    kFiles,
    kOptions,  // Lists show it too. REQUIRES: SharingOptionsText finds the term in a BatchProgress.
    kOwn,
  };
  // States whether a stage of a pipeline has the key, and what a new value does to finished tasks.
  enum class InStage {
    kNoKey = 1,
    kKeepsResults,
    // Records keep a digest of the term's text, so that text must never change. REQUIRES: `print`.
    kRepeatsTasks,
    kRepeatsByContent,  // The record compares the variables or the software that the term names.
  };

  // Returns why the value is outside the range of a number, or "". It normalises the digits.
  std::string CheckRange(std::string& value) const;

  const char* name = "";
  std::string_view value_name = {};  // A flag has none.
  const char* group = "";
  const char* help = "";
  const char* default_text = "";  // for the help; NewSpec sets the defaults
  bool is_list = false;           // The option may be repeated.
  bool is_path = false;           // In a stage, it starts at the pipeline's folder or at ~.
  bool may_be_empty = false;
  int64_t least = 0;
  int64_t most = 0;                // 0: the value is not a number
  const char* needs = nullptr;     // the name of an earlier row
  const char* excludes = nullptr;  // the name of an earlier row
  Scope scope = Scope::kAnyBatch;
  Line line = Line::kLimits;
  InStage in_stage;  // It has no default, because a wrong choice reuses stale results.
  // Replaces the term's part of the spec. The writer keeps the first error.
  void (*write)(TermWriter& in, pb::Spec& spec) = nullptr;
  // Returns the value as a user types it. It is null if no list of options may show the term.
  std::string (*print)(const pb::Spec& spec) = nullptr;
};

std::span<const Term> AllTerms();

// Returns a text such as "--retries 2", or "" if the spec has the term's default.
std::string TypedTerm(const Term& term, const pb::Spec& spec);
// Joins these texts for all terms that the function selects.
std::string TypedTerms(const pb::Spec& spec, bool (*selects)(const Term& term));
// Returns "--cpus 4 --memory 8G,32G --priority 2 --after 12", or "". The caller escapes it.
std::string SharingOptionsText(const pb::BatchProgress& batch);

// Each option that is present replaces its part of the spec. The spec keeps its other parts.
// REQUIRES: the spec has its handler.
absl::Status WriteTerms(const BatchTerms& terms, pb::Spec& spec, OptionName name = AsTyped);

// Returns an error if a secret of the spec has no value, or if an earlier batch does not
// exist (kNotFound). The work does not depend on the number of batches in the cluster.
absl::Status RequireTerms(Cluster& cluster, const pb::Spec& spec, OptionName name = AsTyped);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_BATCH_TERMS_H_
