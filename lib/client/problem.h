// Problem: something that is wrong, in the form in which the commands report it. Code decides by
// the cause and the name. The text and the advice are for people, and no code searches them.
#ifndef FANMILL_LIB_CLIENT_PROBLEM_H_
#define FANMILL_LIB_CLIENT_PROBLEM_H_

#include <string>

namespace fanmill {

struct Problem {
  std::string cause;  // a fixed word for programs, such as "part_ended"
  std::string text;
  std::string advice = {};  // what the user can do; JSON calls it "fix"
  std::string name = {};    // of the part, host or worker, if the problem concerns one

  bool operator==(const Problem&) const = default;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_CLIENT_PROBLEM_H_
