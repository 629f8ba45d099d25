// LinePattern: a marked error line (error_line.h), cut into text, numbers and values, so that lines
// can be compared apart from the things that differ between tasks. Any bytes are a valid line.
#ifndef FANMILL_LIB_DETAILS_LINE_PATTERN_H_
#define FANMILL_LIB_DETAILS_LINE_PATTERN_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace fanmill {

class LinePattern {
 public:
  explicit LinePattern(std::string_view marked);

  // Lines that differ only in their values have the same key.
  std::string Key() const;
  // Lines that differ only in their values and numbers have the same loose key. A number is a word
  // that contains a digit, such as a process id, a time or an address.
  std::string LooseKey() const;
  // Opens each value and number that differs in `other`. REQUIRES: both have the same loose key.
  void Generalise(const LinePattern& other);
  // Returns true if each line of `other` is also a line of this pattern. An open number covers
  // any one word.
  bool Covers(const LinePattern& other) const;
  size_t OpenPieces() const;
  bool HasOpenNumber() const;

  std::string Marked() const;
  std::string Text() const;          // an open value appears as its placeholder, a number as {*}
  std::string Placeholders() const;  // every value appears as its placeholder

 private:
  enum class Kind { kText, kNumber, kValue };
  struct Part {
    Kind kind;
    std::string text;       // empty: it is open
    std::string name = {};  // of a value or a number
  };

  void AddText(std::string_view text);
  template <class IsHidden>
  std::string Flat(IsHidden is_hidden) const;

  std::vector<Part> parts_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_DETAILS_LINE_PATTERN_H_
