// Checks of the values of options, with their error texts.
#ifndef FANMILL_LIB_FLAGS_CHECKS_H_
#define FANMILL_LIB_FLAGS_CHECKS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "lib/core/instant.h"
#include "lib/flags/command_spec.h"

namespace fanmill {

// Lets the option accept only these words. Its help lists them.
Option* OneOf(Option* option, const std::vector<std::string>& words);

// A check of options: no empty text, which most often is a variable of the shell that is not set.
std::string NotEmpty(const std::string& text);
std::string NamesFile(const std::string& text);  // likewise, and no "-"
// A check of names that the messages of the cluster carry: UTF-8, and no more than kNameBytesMax.
std::string FitsName(const std::string& text);

// Writes the decimal number in `text` to `text` again, without zeros in front. Returns false if
// there is none from `least` to `most`.
bool ReadNumber(std::string& text, uint64_t least, uint64_t most);

// Reads how many bytes: 100000000, 64M or 2G (steps of 1024), no fewer and no more than these.
ValueCheck Bytes(uint64_t least, uint64_t most);

// Adds an option that takes a duration of at least `least`, and writes it to `to`.
Option* AddDuration(CommandSpec& app, const std::string& name, Duration& to, Duration least,
                    const std::string& text);

}  // namespace fanmill

#endif  // FANMILL_LIB_FLAGS_CHECKS_H_
