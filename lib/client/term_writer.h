// TermWriter parses the values of one option for its row in term_table.cc. After an error, the
// results and the spec have no meaning.
#ifndef FANMILL_LIB_CLIENT_TERM_WRITER_H_
#define FANMILL_LIB_CLIENT_TERM_WRITER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "lib/client/batch_terms.h"

namespace fanmill::client {

// Returns true if the value of --container is a path from `folder`, and false if it is a name.
bool IsImagePath(const std::string& word, const std::string& folder);

class TermWriter {
 public:
  TermWriter(const Term& term, const std::vector<std::string>& values, OptionName name)
      : term_(term), values_(values), name_(name) {}

  const std::string& error() const { return error_; }

  int64_t Number();
  uint64_t DurationUs();
  uint64_t LimitUs();  // It refuses 0.

  void WriteTimeout(pb::Spec& spec);
  void WriteOkExit(pb::Spec& spec);
  void WriteRetryOn(pb::Spec& spec);
  void WriteRetryDelay(pb::Spec& spec);
  void WriteCheckpoints(pb::Spec& spec);
  void WriteCheckpointInterval(pb::Spec& spec);
  void WriteHalt(pb::Spec& spec);
  void WriteDirectory(pb::Spec& spec);
  void WriteSecrets(pb::Spec& spec);
  void WriteVariables(pb::Spec& spec);
  void WriteEnvironment(pb::Spec& spec);
  void WriteImage(pb::Spec& spec);
  void WriteMounts(pb::Spec& spec);
  void WriteName(pb::Spec& spec);
  void WriteMemory(pb::Needs& needs);
  void WriteItems(pb::Needs& needs);
  void WriteOn(pb::Needs& needs);
  void WriteNotOn(pb::Needs& needs);

 private:
  std::string AddItem(const std::string& text, pb::Needs& needs) const;
  std::string WhyNoResource(const std::string& name) const;
  void RequireCommand(const pb::Spec& spec);
  void DropNamedVariables(pb::Spec& spec) const;
  pb::Software& ReplaceSoftware(pb::Spec& spec);
  void AddTags(const std::string& list, google::protobuf::RepeatedPtrField<std::string>& tags);
  const std::string& value() const { return values_.front(); }
  std::string Shown(const std::string& text) const;
  template <typename... Parts>
  void Fail(const Parts&... parts);

  const Term& term_;
  const std::vector<std::string>& values_;
  OptionName name_;
  std::string error_;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_TERM_WRITER_H_
