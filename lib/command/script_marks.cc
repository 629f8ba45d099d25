#include "lib/command/script_marks.h"

#include <algorithm>
#include <initializer_list>
#include <map>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "lib/command/shell_words.h"

namespace fanmill {
namespace {

using Text = std::string_view;
using Texts = std::initializer_list<Text>;

constexpr int kDepthMax = 100;  // It protects the stack.
// A case can set variables without a change of $?.
constexpr char kJobBegin[] = " ( case $((_fm_lost[BASH_SUBSHELL]=2)) in *) ";
constexpr char kKilledJobBegin[] = " ( case $((_fm_lost[BASH_SUBSHELL]=2, _fm_killed=143)) in *) ";
constexpr char kEvalEnd[] = R"sh($'\n\ncase $? in 0) ;; *) (exit $?) && :; esac')sh";

class Marker {
 public:
  Marker(Text script, bool is_sh) : script_(script), is_sh_(is_sh) {}

  MarkedScript Run() {
    ReadList("");
    if (is_lost_) return {std::string(script_)};
    for (const size_t at : job_ends_) marks_[at].insert(0, " :; ");
    for (const auto& [at, name, mark] : saved_codes_) {
      if (tested_names_.contains(name)) marks_[at] += mark;
    }
    MarkedScript marked{"", is_unfinished_};
    size_t copied = 0;
    for (const auto& [at, mark] : marks_) {
      marked.text.append(script_.substr(copied, at - copied)).append(mark);
      copied = at;
    }
    marked.text += script_.substr(copied);
    return marked;
  }

 private:
  struct Command {
    Text sign;      // before the command
    Text previous;  // the last word of the command that has set $?, unless it is tested already
    Text first{};
    Text last{};
    Text closer{};   // of a compound command
    Text call{};     // the first word behind the assignments
    Text program{};  // the first word behind env and command too
    Text second{};
    bool feeds_process = false;  // It has a >( ).
    bool has_redirection = false;
    bool has_substitution = false;
  };

  bool Mentions(Texts parts) const {
    return std::ranges::any_of(parts, [&](Text part) { return Has(script_, part); });
  }
  size_t Begin(Text token) const { return token.data() - script_.data(); }
  size_t End(Text token) const { return Begin(token) + token.size(); }
  bool AtEnd() const { return is_lost_ || at_ >= script_.size(); }
  void SkipTo(char end) { at_ = std::min(script_.find(end, at_), script_.size()); }
  bool Take(Text text) {
    if (AtEnd() || !script_.substr(at_).starts_with(text)) return false;
    at_ += text.size();
    return true;
  }

  // Reads commands, and returns the token that ends them.
  Text ReadList(Text end) {
    if (++depth_ > kDepthMax) is_lost_ = true;
    Command command{"", end == "esac" ? Text() : previous_};
    bool follows_test = false;
    Text pipe;  // from the start of the current pipe to the end of the command before its last |
    if (end == "esac") SkipPattern();
    while (true) {
      const Text token = Next();
      const bool takes_keyword = command.first.empty() || command.last == command.closer;
      const bool is_end = token.empty() || (token == end && (takes_keyword || end == ")"));
      if (is_end || IsIn(token, {"\n", ";", "&", "|", "|&", "&&", "||", ";;", ";&", ";;&"}) ||
          (takes_keyword && IsIn(token, {"then", "do", "else", "elif", "!"}))) {
        if (token == "\n" && command.first.empty()) continue;
        if (!command.first.empty()) {
          MarkCommand(command, pipe, token);
          MarkTestedCommand(command);
          ends_with_guard_ = follows_test && command.sign == "&&";
          follows_test = IsTestCommand(command.first);
        }
        // A mark on a loop would hide each failure inside it.
        const bool sets_code =
            IsIn(token, {";", "\n"}) && !IsIn(command.closer, {"done", "fi", "esac"});
        previous_ = sets_code ? command.last : token == "!" ? previous_ : Text();
        if (is_end) {
          is_unfinished_ = command.first.empty() && IsIn(command.sign, {"|", "|&", "&&", "||"});
          if (token != end) is_lost_ = true;
          --depth_;
          return token;
        }
        const bool goes_on = (token == "|" || token == "|&") && !command.first.empty();
        const size_t begin = goes_on ? Begin(pipe.empty() ? command.first : pipe) : 0;
        pipe = goes_on ? script_.substr(begin, End(command.last) - begin) : Text();
        if (IsIn(token, {";;", ";&", ";;&"})) SkipPattern();
        command = {token, previous_};
        continue;
      }
      if (token == ")" || (takes_keyword && IsIn(token, {"fi", "done", "esac", "}"})))
        is_lost_ = true;
      ReadArgument(token, command);
    }
  }

  void ReadArgument(Text token, Command& command) {
    const bool takes_keyword =
        command.first.empty() || command.last == ")" || IsIn(command.first, {"function", "time"});
    if (!command.first.empty() && command.second.empty()) command.second = token;
    if (command.first.empty()) command.first = token;
    if (command.program.empty() && !IsAssignment(token)) {
      if (command.call.empty()) command.call = token;
      if (!IsIn(token, {"env", "/usr/bin/env", "command"})) command.program = token;
    }
    if (token.starts_with(">(")) command.feeds_process = true;
    if (takes_keyword && !EndOfCompound(token).empty()) {
      if (IsIn(token, {"for", "select"})) Next();  // The variable is no command.
      token = command.closer = ReadList(EndOfCompound(token));
    } else if (token == "(" || (takes_keyword && token == "[[")) {  // an array, or a test
      const Text end = token == "(" ? ")" : "]]";
      while (!token.empty() && token != end) token = Next();
      command.closer = token;
    } else if (token == "<<" || token == "<<-") {
      const Text sign = std::exchange(token, Next());
      here_documents_.emplace_back(token, sign == "<<-");
      command.has_redirection = true;
    } else {
      if (token.find_first_of("<>") == 0 || token == "&>") command.has_redirection = true;
      if (token.find_first_of("(`") != Text::npos) command.has_substitution = true;
      MarkList(token);
      MarkCounter(token);
    }
    command.last = token;
  }

  // Stops behind the next pattern of a case, or before its end.
  void SkipPattern() {
    for (Text token = Next(); !token.empty() && token != ")"; token = Next()) {
      if (token != "esac") continue;
      at_ = Begin(token);
      return;
    }
  }

  bool MayBeFunctionBody(const Command& command) const {
    return command.sign == "\n" && command.first == "{" && has_functions_;
  }

  // `next` is the token behind the command.
  void MarkCommand(const Command& command, Text pipe, Text next) {
    const bool is_block = !IsIn(EndOfCompound(command.first), {"", ")"});
    if (is_block && (IsIn(next, {"&", "|", "|&"}) || (!pipe.empty() && !has_lastpipe_))) {
      marks_[Begin(command.first)] += " ( ";  // Other subshells may skip the EXIT trap.
      marks_[End(command.closer)] += " )";
    }
    if (command.feeds_process && MayAwait(command)) {
      if (!command.closer.empty()) marks_[End(command.closer)] += " 84>/dev/fd/85";
      marks_[End(command.last)] += " 84>&-";
      awaits_ = true;
    }
    if (awaits_ && has_traps_ && depth_ == 1 && IsIn(command.sign, {"\n", ";"}) &&
        command.first == "exit" && command.second == "0")
      marks_[Begin(command.first)] += "_fm_await; ";
    if (next == "&" && !pipe.empty()) {  // $! stays the last command, which the script may kill.
      marks_[Begin(pipe)].insert(0, kills_ ? kKilledJobBegin : kJobBegin);
      marks_[End(pipe)] += ";; esac )";
      if (command.closer.empty()) marks_[End(command.last)] += " 86>&-";
    }
    if (next == "&" && waits_) job_ends_.push_back(End(next));
    if (command.first == "in" && command.has_substitution) {
      marks_[End(command.first)] += " ${_fm_none[_fm_lost[BASH_SUBSHELL+1]=1]-}";
      marks_[End(command.last)] += " ${_fm_none[_fm_lost[BASH_SUBSHELL+1]=0]-}";
    }
    if (command.first == "time" && command.closer.empty() && is_sh_)
      marks_[Begin(command.first)] += "_fm_";
    if (command.first == "eval") {
      // A blank would spoil the last line of a here-document in the text.
      const bool is_joined =
          !command.has_redirection && Text("'\"").find(command.last.back()) != Text::npos;
      marks_[End(command.last)].insert(0, std::string(is_joined ? "" : " ") + kEvalEnd);
    }
    if (reads_pipe_codes_) return;
    if (is_block && command.has_redirection && !reads_code_ && !MayBeFunctionBody(command) &&
        IsIn(command.sign, {"", "\n", ";", "then", "do", "else"}) && IsIn(next, {"", "\n", ";"}))
      marks_[Begin(command.first)].insert(0, ": _fm_redirect; ");
    if (command.sign == "||" && IsIn(command.first, {"true", ":"}) &&
        command.first.data() == command.last.data() && next != "|" && next != "&") {
      marks_[Begin(command.sign)] += " && : _fm_allowed ";
      marks_[End(command.last)] += " _fm_allowed";
    }
    const bool feeds_pipe = next == "|" && !has_pipefail_;
    const bool is_filter = depth_ == 1 && !pipe.empty() && ends_with_guard_ && !reads_code_ &&
                           IsIn(next, {"", "\n", ";"});
    if (command.closer == "done" && (feeds_pipe || is_filter)) {
      const char before = script_[script_.find_last_not_of(" \t", Begin(command.closer) - 1)];
      if (before == ';' || before == '\n') marks_[Begin(command.closer)] += ":; ";
    }
    if (feeds_pipe && AnswersWithOne(command.program) && !exports_functions_ && !has_aliases_)
      marks_[Begin(command.call)] += "_fm_answer ";
  }

  // Returns false if the end of the script must not wait for the command's >( ). Any daemon may
  // inherit the stdout of an exec, and a trap may use its other descriptors.
  bool MayAwait(const Command& command) const {
    if (command.first == "exec")
      return !has_traps_ && command.second.find_first_of("3456789{") == 0;
    return command.first != "in" && (command.closer.empty() || !exports_functions_);
  }

  // Marks the command before `reader`, if `reader` tests its code or saves it for a test.
  void MarkTestedCommand(const Command& reader) {
    Text text = script_.substr(Begin(reader.first), End(reader.last) - Begin(reader.first));
    if (reader.first == "case") text = text.substr(0, text.find(" in"));
    const bool is_test = IsTestCommand(reader.first) || IsIn(reader.first, {"case", "in"});
    for (Text rest = text; is_test && !rest.empty();) {
      const Text name = rest.substr(0, rest.find_first_not_of(kNameLetters));
      tested_names_.insert(name);
      rest.remove_prefix(std::min(name.size() + 1, rest.size()));
    }
    if (reader.previous.empty() || stops_itself_) return;
    const bool reads_all = Has(text, "PIPESTATUS");
    if (!reads_all && !Has(text, "$?")) return;
    const Text mark = reads_all ? " 82>&-" : " && :";
    const Text word = IsIn(reader.first, {"local", "declare", "export", "readonly"}) ? reader.second
                                                                                     : reader.first;
    if (is_test) {
      marks_[End(reader.previous)] += mark;
    } else if (IsAssignment(word)) {
      saved_codes_.emplace_back(End(reader.previous), word.substr(0, word.find('=')), mark);
    }
  }

  // Lets the element of ((n[$key]++)) or ((n[$key] += 2)) start at 0.
  void MarkCounter(Text word) {
    const size_t end = word.find(']');
    if (!word.starts_with("((") || end == Text::npos) return;
    const std::string element(word.substr(2, end - 1));
    const Text rest = word.substr(std::min(word.find_first_not_of(' ', end + 1), word.size()));
    const size_t begin = element.find_first_not_of(' ');
    const size_t key = element.find_first_not_of(kNameLetters, begin);
    if ((rest.starts_with("++") || rest.starts_with("+=")) && key != begin && element[key] == '[' &&
        element.find_first_not_of(std::string(kNameLetters) + "$", key + 1) == end - 2)
      marks_[Begin(word) + 2] += element + "=${" + element.substr(begin) + ":-0}, ";
  }

  void MarkList(Text word) {
    const std::string name(word.substr(0, word.find_first_not_of(kNameLetters)));
    if (name.empty() || !word.substr(name.size()).starts_with('=') ||
        word.find_first_of("'\\`(") != Text::npos || word.find(':') == Text::npos)
      return;
    for (const std::string& use : {"$" + name, "${" + name + "}"}) {
      const size_t at = word.find(use);
      if (at == Text::npos) continue;
      const Text rest = word.substr(at + use.size());
      const bool is_last = IsIn(rest, {"", "\""}) && word.substr(0, at).find(':') != Text::npos;
      if (!is_last && !rest.starts_with(':') && !rest.starts_with("\":")) continue;
      const size_t begin = Begin(word) + at;
      if (use.ends_with('}')) {
        marks_[begin + use.size() - 1] += "-";
      } else {
        marks_[begin + 1] += "{";
        marks_[begin + use.size()] += "-}";
      }
    }
  }

  // Returns the next word or sign, or "" at the end.
  Text Next() {
    while (Take(" ") || Take("\t") || Take("\\\n")) continue;
    if (Take("#")) SkipTo('\n');
    if (AtEnd()) return script_.substr(script_.size());
    const size_t begin = at_;
    if (Take("\n")) {
      SkipHereDocuments();
      return script_.substr(begin, 1);
    }
    if (Take("((")) {
      SkipInside(')');
      SkipInside(')');
    } else if (Take("<(") || Take(">(")) {
      ReadList(")");
    } else if (!std::ranges::any_of(
                   Texts{";;&", ";;",  ";&", ";",  "&&", "&>", "&",  "||", "|&", "|",
                         "<<<", "<<-", "<<", "<&", "<",  ">&", ">|", ">",  "(",  ")"},
                   [this](Text sign) { return Take(sign); })) {
      while (!AtEnd() && Text(" \t\n;&|<>()").find(script_[at_]) == Text::npos) SkipPart(false);
    }
    return script_.substr(begin, std::min(at_, script_.size()) - begin);
  }

  // Skips one character of a word, or one quotation or substitution.
  void SkipPart(bool is_quoted) {
    if (Take("$((")) {
      SkipInside(')');
      SkipInside(')');
    } else if (Take("$(")) {
      ReadList(")");
    } else if (Take("${")) {
      SkipInside('}', is_quoted);
    } else if (Take("\"")) {
      SkipInside('"', true);
    } else if (Take("`") || (!is_quoted && Take("$'"))) {
      const Text end = script_.substr(at_ - 1, 1);
      while (!AtEnd() && script_[at_] != end[0]) at_ += script_[at_] == '\\' ? 2 : 1;
      if (!Take(end)) is_lost_ = true;
    } else if (!is_quoted && Take("'")) {
      SkipTo('\'');
      if (!Take("'")) is_lost_ = true;
    } else if (!Take("$$")) {
      at_ += script_[at_] == '\\' ? 2 : 1;
    }
  }

  void SkipInside(char end, bool is_quoted = false) {
    if (++depth_ > kDepthMax) is_lost_ = true;
    while (!AtEnd() && script_[at_] != end) {
      if (end == ')' && Take("(")) {
        SkipInside(')');
      } else {
        SkipPart(is_quoted);
      }
    }
    if (!Take({&end, 1})) is_lost_ = true;
    --depth_;
  }

  void SkipHereDocuments() {
    for (auto& [end, drops_tabs] : std::exchange(here_documents_, {})) {
      std::erase_if(end, [](char c) { return c == '\'' || c == '"' || c == '\\'; });
      while (!AtEnd()) {
        while (drops_tabs && Take("\t")) continue;
        const size_t begin = at_;
        SkipTo('\n');
        const Text line = script_.substr(begin, at_ - begin);
        Take("\n");
        if (line == end) break;
      }
    }
  }

  const Text script_;
  const bool is_sh_;
  const bool kills_ = Mentions({"kill"});
  const bool waits_ = Mentions({"wait"});
  const bool has_traps_ = Mentions({"trap"});
  const bool stops_itself_ = Mentions({"set -e", "set -ue", "set -xe", "errexit", "' ERR"});
  // A mark would change what these scripts observe.
  const bool has_functions_ = Mentions({"()", "( )", "function "});
  const bool reads_code_ = Mentions({"$?"});
  const bool reads_pipe_codes_ = Mentions({"PIPESTATUS"});
  const bool has_aliases_ = Mentions({"alias "});
  const bool has_pipefail_ = Mentions({"pipefail"});
  const bool has_lastpipe_ = Mentions({"lastpipe"});
  const bool exports_functions_ = Mentions({"export -f", "declare -f", "typeset -f"});

  size_t at_ = 0;
  int depth_ = 0;
  bool is_lost_ = false;
  bool awaits_ = false;
  bool is_unfinished_ = false;
  bool ends_with_guard_ = false;  // The newest command has the form [ a ] && b.
  Text previous_;                 // for the first command of the next list
  std::set<Text> tested_names_;
  std::vector<std::tuple<size_t, Text, Text>> saved_codes_;   // the place, variable and mark
  std::vector<std::pair<std::string, bool>> here_documents_;  // They begin on the next line.
  std::vector<size_t> job_ends_;         // Their marks precede those of the next command.
  std::map<size_t, std::string> marks_;  // by their place in the script
};

}  // namespace

MarkedScript MarkScript(std::string_view script, bool is_sh) { return Marker(script, is_sh).Run(); }

}  // namespace fanmill
