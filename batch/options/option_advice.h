// Advice that the user can copy, either to a command line or to the file of a pipeline. A way
// to run that lacks an option has an empty name for it.
#ifndef FANMILL_BATCH_OPTIONS_OPTION_ADVICE_H_
#define FANMILL_BATCH_OPTIONS_OPTION_ADVICE_H_

#include <string>

#include "lib/command/option_name.h"

namespace fanmill::cli {

inline bool NamesKeys(OptionName name_of) { return name_of("--csv") == "csv"; }

// Returns "--colsep ';'" or "colsep = ';'". A flag has no value.
inline std::string OptionToAdd(OptionName name_of, const char* option,
                               const std::string& value = "") {
  if (NamesKeys(name_of)) return name_of(option) + " = " + (value.empty() ? "true" : value);
  return name_of(option) + (value.empty() ? "" : " " + value);
}

// Returns "--env PATH" or `env = "PATH"`. REQUIRES: the text needs no escapes.
inline std::string TextToAdd(OptionName name_of, const char* option, const std::string& text) {
  return OptionToAdd(name_of, option, NamesKeys(name_of) ? '"' + text + '"' : text);
}

// Returns the text for --csv, which a further option follows.
inline std::string CsvAnd(OptionName name_of) {
  return OptionToAdd(name_of, "--csv") + (NamesKeys(name_of) ? " and " : " ");
}

inline const char* HowToUseBash(OptionName name_of) {
  return NamesKeys(name_of) ? "start 'run' with the line #!/bin/bash" : "bash -c '...' bash";
}

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OPTIONS_OPTION_ADVICE_H_
