#include "lib/command/shell_context.h"

#include <utility>

namespace fanmill {
namespace {

constexpr char kAssign[] = "Assign it first: v={}; and use \"$v\" there";
constexpr char kUseDollar[] = "Write $( ) instead of the backquotes: Fanmill quotes values there";

constexpr CodePlace kBackslash = {"after a backslash",
                                  "Remove the backslash: Fanmill quotes the value"};
constexpr CodePlace kDollar = {"after a $", kAssign};
constexpr CodePlace kBackquotes = {"inside backquotes", kUseDollar};
constexpr CodePlace kBraces = {"inside ${ }", kAssign};
constexpr CodePlace kDollarQuotes = {"inside $''", "Close the quotes before {}"};
constexpr CodePlace kArithmetic = {"inside quotes or behind a $ in $(( ))",
                                   "Use {} alone, as in $(( {} + 1 ))"};
constexpr CodePlace kHereDocument = {"in or after a here-document",
                                     "Assign it first: v={}; and use $v in the here-document (with "
                                     "<<E, not <<'E'), \"$v\" after it"};
constexpr CodePlace kPastBackquotes = {"in or after backquotes that contain quotes or a comment",
                                       kUseDollar};
constexpr CodePlace kPastBraces = {"in or after ${ } that contains quotes or brackets", kAssign};
constexpr CodePlace kPastDollarQuotes = {"in or after $'' that contains \\'", kAssign};
constexpr CodePlace kPastArithmetic = {"in or after $[ ]", "Write $(( )) instead of $[ ]"};
constexpr CodePlace kPastCase = {"after case inside ( )", kAssign};

// Whether a shell reads a redirection at this place, though a value there is not safe.
bool TakesRedirection(const CodePlace* place) {
  return place == nullptr || place == &kBackquotes || place == &kPastBackquotes ||
         place == &kPastBraces || place == &kPastArithmetic;
}

bool IsNameStart(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_'; }

}  // namespace

void ShellContext::Read(std::string_view text) {
  for (const char next : text) {
    if (!std::exchange(escaped_, false)) {
      last_ = ReadOne(next);
    } else if (next != '\n') {  // which goes together with its backslash, as if neither were there
      last_ = kInWord;
      in_variable_ = false;
    }
  }
}

const CodePlace* ShellContext::RunsValue() const {
  if (lost_ != nullptr) return lost_;
  if (less_ == 2) return &kHereDocument;
  if (dollar_quotes_ && open_.ends_with('\'')) return &kDollarQuotes;
  if (IsComment()) return nullptr;
  if (escaped_) return &kBackslash;
  if (const char expression = InnerExpression(); expression != '\0') {
    return expression == '{' ? &kBraces : &kArithmetic;
  }
  if (open_.find('`') != std::string::npos) return &kBackquotes;
  return last_ == '$' && !open_.ends_with('\'') ? &kDollar : nullptr;
}

bool ShellContext::TakesNumber() const {
  const bool is_plain = lost_ == nullptr && !escaped_ && !in_variable_ && last_ != '$';
  return is_plain && InnerExpression() == '+' && (open_.ends_with('+') || open_.ends_with('('));
}

// The innermost { or + since the last $(, or NUL if there is none.
char ShellContext::InnerExpression() const {
  const size_t commands = open_.rfind('$') + 1;  // npos + 1: from the start
  const size_t at = open_.find_last_of("{+");
  return at != std::string::npos && at >= commands ? open_[at] : '\0';
}

void ShellContext::LoseIf(bool lost, const CodePlace& place) {
  if (lost && lost_ == nullptr) lost_ = &place;
}

char ShellContext::ReadOne(char next) {
  const char inside = open_.empty() ? '\0' : open_.back();
  if (inside == '\'' || inside == '#' || inside == '{') {
    ReadLiteral(next);
    return next;
  }
  const bool in_double = inside == '"';
  if (!in_double) ReadWord(next);
  if (next == '\\') {
    escaped_ = true;
    return last_;
  }
  in_variable_ = (IsNameStart(next) && (in_variable_ || last_ == '$')) ||
                 (next >= '0' && next <= '9' && in_variable_);
  if (next == '$' && last_ == '$') return kInWord;       // $$ is a number
  LoseIf(next == '[' && last_ == '$', kPastArithmetic);  // to bash an expression, as $((
  if (next == '"' || next == '`') {
    if (inside == next) {
      open_.pop_back();
      return kInWord;
    }
    open_.push_back(next);
  } else if (next == '{' && last_ == '$') {
    open_.push_back(next);
  } else if (next == '(' && (!in_double || last_ == '$')) {
    open_.push_back(last_ == '(' ? '+' : last_ == '$' ? '$' : '(');
  } else if (next == ')' && (inside == '(' || inside == '+' || inside == '$')) {
    open_.pop_back();
    if (inside == '$') return kInWord;
  } else if (next == '\'' && !in_double) {
    dollar_quotes_ = last_ == '$';
    open_.push_back(next);
  } else if (next == '#' && !in_double &&
             std::string_view(" \t\n;&|()<>`").find(last_) != std::string_view::npos) {
    open_.push_back(next);
  }
  return next;
}

// Where most characters mean themselves.
void ShellContext::ReadLiteral(char next) {
  switch (open_.back()) {
    case '\'':
      if (next == '\'') open_.pop_back();
      // To bash it goes on.
      LoseIf(next == '\'' && last_ == '\\' && dollar_quotes_, kPastDollarQuotes);
      break;
    case '#':
      if (next == '\n') open_.pop_back();
      break;
    default:  // quotes within ${} have rules of their own
      if (next == '}') open_.pop_back();
      LoseIf(std::string_view("'\"\\`({").find(next) != std::string_view::npos, kPastBraces);
  }
  // It ends there all the same.
  LoseIf(next == '`' && open_.find('`') != std::string::npos, kPastBackquotes);
}

// A pattern of case may have a parenthesis that nothing opened.
void ShellContext::ReadWord(char next) {
  if (next >= 'a' && next <= 'z' && less_ != 2) {
    less_ = 0;
    word_ += next;
    return;
  }
  LoseIf(word_ == "case" && open_.find_first_of("($") != std::string::npos, kPastCase);
  LoseIf(less_ == 2 && next != '<', kHereDocument);  // <<< takes a word
  less_ = next == '<' && !open_.ends_with('+') ? less_ + 1 : 0;
  word_.clear();
}

std::string_view FindBashRedirection(std::string_view script) {
  ShellContext context;
  size_t read = 0;
  for (size_t at = script.find("&>"); at != script.npos; at = script.find("&>", at + 1)) {
    context.Read(script.substr(read, at - read));
    read = at;
    const bool is_text =
        context.IsQuoted() || context.IsComment() || !TakesRedirection(context.RunsValue());
    const bool is_and = at > 0 && script[at - 1] == '&';  // && >FILE
    if (!is_text && !is_and) return script.substr(at, script.substr(at).starts_with("&>>") ? 3 : 2);
  }
  return {};
}

bool HasPipe(std::string_view script) {
  ShellContext context;
  size_t read = 0;
  for (size_t at = script.find('|', 1); at != script.npos; at = script.find('|', at + 1)) {
    context.Read(script.substr(read, at - read));
    read = at;
    const std::string_view rest = script.substr(at + 1);
    if (context.IsQuoted() || context.IsComment() || rest.starts_with('|') ||
        script[at - 1] == '|' || script[at - 1] == '>')
      continue;
    if (context.RunsValue() == &kHereDocument) return script.find('\n', script.find("<<")) > at;
    if (!TakesRedirection(context.RunsValue())) continue;
    // A pattern of case, such as a|b), closes a parenthesis that nothing has opened.
    const size_t end = rest.find_first_of("();\n'\"#\\");
    if (!context.IsWhole() || end == rest.npos || rest[end] != ')') return true;
  }
  return false;
}

}  // namespace fanmill
