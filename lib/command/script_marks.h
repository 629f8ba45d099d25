// Prepares a script for the traps of the strict shell, which cannot see how its commands are
// joined. No line moves. Pure.
//
//   a | b &              ( MARK a ) | b MARK &            A subshell checks the left of the pipe.
//   a & (b) &            a & :; (b) & :;                  The traps see each job.
//   if ...; fi | b       ( if ...; fi ) | b               The traps see a pipe that ends the block.
//   eval TEXT            eval TEXT + a last command       The traps see a pipe that ends TEXT.
//   for x in $(a)        for x in MARK $(a) MARK          The traps see that the code is lost.
//   time a               _fm_time a                       An alias chooses the program or keyword.
//   a | b || true        a | b && : MARK || : MARK        The script allows each failure.
//   grep x | b           _fm_answer grep x | b            The code 1 is an answer.
//   for ...; done | b    for ...; :; done | b             The last turn counts like the others.
//   { a; } <f            : MARK; { a; } <f                No command is to blame for a missing f.
//   a; [ $? = 0 ]        a && :; [ $? = 0 ]               The script tests the command.
//   a | b; TEST          a | b MARK; TEST                 The same, if TEST reads PIPESTATUS.
//   a >(b)               a >(b) MARK                      The end of the script waits for b.
//   ((n[$k]++))          ((n[$k]=${n[$k]:-0}, n[$k]++))   A counter starts at 0.
//   P=/x:$P              P=/x:${P-}                       A list may be empty.
#ifndef FANMILL_LIB_COMMAND_SCRIPT_MARKS_H_
#define FANMILL_LIB_COMMAND_SCRIPT_MARKS_H_

#include <string>
#include <string_view>

namespace fanmill {

struct MarkedScript {
  std::string text;
  bool is_unfinished = false;  // It ends with |, && or ||.
};

// The text stays as it is if its quotes, brackets or keywords do not match. `is_sh`: the script
// runs behind LikeDash.
MarkedScript MarkScript(std::string_view script, bool is_sh);

}  // namespace fanmill

#endif  // FANMILL_LIB_COMMAND_SCRIPT_MARKS_H_
