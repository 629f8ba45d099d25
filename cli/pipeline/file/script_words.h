// Finds the words by which a script may name the files and programs that it uses. They are a guess,
// because a script can build further names. Pure.
#ifndef FANMILL_CLI_PIPELINE_FILE_SCRIPT_WORDS_H_
#define FANMILL_CLI_PIPELINE_FILE_SCRIPT_WORDS_H_

#include <set>
#include <string>
#include <string_view>

namespace fanmill::pipeline {

using WordSet = std::set<std::string>;

struct ShellWords {
  WordSet all;      // also those of quoted commands, but not the targets of redirections
  WordSet scripts;  // those of them that follow an interpreter
};

ShellWords WordsOfShellScript(std::string_view script);
// Returns the first word of each quoted text, for a script in any other language.
WordSet QuotedWords(std::string_view script);
// Returns the names in the import statements of a Python script.
WordSet ImportedNames(std::string_view script);

}  // namespace fanmill::pipeline

#endif  // FANMILL_CLI_PIPELINE_FILE_SCRIPT_WORDS_H_
