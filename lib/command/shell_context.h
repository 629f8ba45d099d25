// ShellContext: how a place in a script for /bin/sh is quoted, so that a value can be put there as
// one word or part of one, whatever is in it. Reads what POSIX calls quoting (XCU 2.2), comments,
// and substitutions, which begin anew. It is no shell: where it cannot be sure that a value stays
// text, it says so. Pure.
#ifndef FANMILL_LIB_COMMAND_SHELL_CONTEXT_H_
#define FANMILL_LIB_COMMAND_SHELL_CONTEXT_H_

#include <string>
#include <string_view>

namespace fanmill {

// A place in a script where the shell may run part of a value as code.
struct CodePlace {
  const char* name;    // "inside ${ }"
  const char* advice;  // how to use the value safely
};

class ShellContext {
 public:
  // The script goes on with this.
  void Read(std::string_view text);
  // Returns nullptr if a value at this place stays text. A shell may read it as code after a
  // backslash or a $; inside ``, ${} or $(()), except in a $() there; and after the start of a
  // here-document, or of a case inside ().
  const CodePlace* RunsValue() const;
  // Whether this place is inside $(( )), where a plain number stays a number. RunsValue() returns a
  // place there, because any other value may become code.
  bool TakesNumber() const;
  // Whether this place is inside '' or "".
  bool IsQuoted() const { return open_.ends_with('\'') || open_.ends_with('"'); }
  // Returns true if this place is certainly inside '', where no character has an effect.
  bool IsLiteral() const { return lost_ == nullptr && open_.ends_with('\''); }
  bool IsComment() const { return open_.ends_with('#'); }
  // Whether this place follows a $ that a shell would replace, together with what is behind it.
  bool IsBehindDollar() const {
    return last_ == '$' && !escaped_ && !IsComment() && !open_.ends_with('\'');
  }
  // Whether this place follows the name of a $variable, which a letter or digit would continue.
  bool IsInVariable() const { return in_variable_ && !escaped_; }
  // Whether nothing is open here: the script may end.
  bool IsWhole() const { return open_.empty(); }
  // Whether this place follows the ) that ends a (subshell).
  bool IsBehindSubshell() const { return last_ == ')' && !escaped_; }
  // A text in quotes of its own, as it has to stand here: these quotes end, and go on behind it.
  // REQUIRES: IsQuoted().
  std::string Place(const std::string& quoted) const {
    return open_.back() + quoted + open_.back();
  }

 private:
  static constexpr char kInWord = 'v';  // the last character, if it was part of a word
  char ReadOne(char next);              // what it was to the one after it
  void ReadLiteral(char next);
  void ReadWord(char next);
  void LoseIf(bool lost, const CodePlace& place);
  char InnerExpression() const;

  // Of what is open, the innermost last: ' " ( ` and a comment's #, $ of $(, { of ${, and + of $((.
  std::string open_;
  std::string word_;  // so far, of small letters
  bool escaped_ = false;
  bool dollar_quotes_ = false;  // the last '' that began were $''
  // Why a shell may read the rest in another way than this class; nullptr: it does not.
  const CodePlace* lost_ = nullptr;
  bool in_variable_ = false;
  int less_ = 0;  // so many < in a row
  char last_ = '\n';
};

// Returns the first &> or &>> of the script that is not quoted; empty: there is none. There bash
// redirects stdout and stderr, but other shells run the command in the background.
std::string_view FindBashRedirection(std::string_view script);

// Returns true if a | joins two commands. It finds none behind the first line of a here-document.
bool HasPipe(std::string_view script);

}  // namespace fanmill

#endif  // FANMILL_LIB_COMMAND_SHELL_CONTEXT_H_
