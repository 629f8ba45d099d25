// DetailsFold: the details of one batch in the sink. They are either open for more attempts, or
// packed into their serialised form, which takes about a third of the memory and is ready for a
// checkpoint. Each function works on both forms. R142
#ifndef FANMILL_LIB_DETAILS_DETAILS_FOLD_H_
#define FANMILL_LIB_DETAILS_DETAILS_FOLD_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "lib/details/attempt_fold.h"
#include "lib/details/failure_groups.h"

namespace fanmill {

class DetailsFold {
 public:
  AttemptFold& attempts() { return Open().attempts; }
  FailureGroups& failures() { return Open().failures; }

  // Packs them, because no more attempts are expected.
  void Close();
  // Closes them, and deletes all but the failures.
  void KeepOnlyFailures();
  // Does the same, and deletes the error lines that tasks have printed. Returns true if it had any.
  bool DropErrorLines();
  uint64_t closed_bytes() const { return packed_.size(); }  // 0 while they are open

  // Returns them without the summary. `ok_tasks`: of the batch. If the details know fewer, they do
  // not claim to have every attempt.
  pb::BatchDetails Read(pb::DetailsRequest::Extent extent, uint64_t ok_tasks) const;

  std::string Save() const;
  // Appends a part of what Save returned. Bytes that cannot be parsed count as no details.
  void Load(std::string_view part);

 private:
  struct Folds {
    AttemptFold attempts;
    FailureGroups failures;
  };

  static std::unique_ptr<Folds> Unpack(const std::string& packed);
  Folds& Open();

  std::unique_ptr<Folds> open_;  // null: they are in `packed_`
  std::string packed_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_DETAILS_DETAILS_FOLD_H_
