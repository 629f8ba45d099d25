// The users of this machine, as its user database names them.
#ifndef FANMILL_LIB_OS_USER_H_
#define FANMILL_LIB_OS_USER_H_

#include <sys/types.h>

#include <string>

namespace fanmill {

// "alice", or "user 1000" if the database has no such user.
std::string UserName(uid_t user);
// Returns the name of the user of this process: from the database, from $USER, or else as a number.
std::string LoginName();
// The home directory of the user of this process. Empty if the database has none.
std::string HomeInDatabase();
// The default state directory of that user. Empty if the environment names no home.
std::string DefaultState();

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_USER_H_
