// Finds the words by which a script may name the files, programs and modules that it uses. They are
// a guess, because a script can build further names. Pure.
#ifndef FANMILL_LIB_CLIENT_SCRIPT_WORDS_H_
#define FANMILL_LIB_CLIENT_SCRIPT_WORDS_H_

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace fanmill::client {

using WordSet = std::set<std::string>;

struct ScriptWords {
  WordSet all = {};      // also those of quoted commands, but not the outputs
  WordSet scripts = {};  // those of them that follow an interpreter
  WordSet sourced = {};  // those that follow . or source
  WordSet entered = {};  // those that follow cd or -C
  // Python's modules, as paths without an ending. A relative import starts with a dot.
  WordSet modules = {};
  WordSet module_path = {};  // the entries that the script gives to PYTHONPATH
  std::map<std::string, std::string> assigned = {};  // "": the variable has no single literal value
  bool is_shell = true;
};

ScriptWords WordsOfShellScript(std::string_view script);
// Takes the words of a command in their order.
ScriptWords WordsOfArguments(const std::vector<std::string>& arguments);
// The path and the #! line show the language. In another one than the shell's and make's, the first
// word of each quoted text counts.
ScriptWords WordsOfFile(std::string_view path, std::string_view text);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_SCRIPT_WORDS_H_
