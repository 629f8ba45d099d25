// Fanmill may bring its own glibc, which cannot load the name services of a host with another
// version, such as mDNS or LDAP. The host's getent can.
#ifndef FANMILL_LIB_OS_NAME_SERVICE_H_
#define FANMILL_LIB_OS_NAME_SERVICE_H_

#include <string>

namespace fanmill {

// Returns the output of `getent DATABASE KEY`, or "" after any failure. It blocks like a look-up.
// If this process uses the host's glibc, it returns "" at once, because getent knows no more.
std::string AskNameService(const char* database, const std::string& key);

}  // namespace fanmill

#endif  // FANMILL_LIB_OS_NAME_SERVICE_H_
