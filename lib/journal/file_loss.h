// FileLoss: stored data of a server that has been deleted or replaced.
#ifndef FANMILL_LIB_JOURNAL_FILE_LOSS_H_
#define FANMILL_LIB_JOURNAL_FILE_LOSS_H_

#include <string>

namespace fanmill {

struct FileLoss {
  enum class Kind : char {
    kNone = '-',
    kPart = 'p',     // The server works without some rows.
    kOpen = 'o',     // The server still has the file open, so the data lasts until it stops.
    kJournal = 'j',  // The server refuses to start.
  };
  Kind kind = Kind::kNone;
  std::string text = {};

  bool exists() const { return kind != Kind::kNone; }
  bool operator==(const FileLoss&) const = default;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_JOURNAL_FILE_LOSS_H_
