// fanmill pack: checks and packs the software of a batch for the Python package. R209
#ifndef FANMILL_CLI_BATCH_PACK_H_
#define FANMILL_CLI_BATCH_PACK_H_

#include "lib/flags/command_spec.h"

namespace fanmill::cli {

// Each line of its output has a kind, and then fields as hexadecimal bytes:
//   software MESSAGE | editable PATH | variable ENTRY | item SIZE NAMES PATH TEXT | error TEXT
// With --sent-by, it reads such lines too:
//   sent NAME PATH | env NAME
// A reader ignores other kinds.
void AddPack(CommandSpec& app);

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_PACK_H_
