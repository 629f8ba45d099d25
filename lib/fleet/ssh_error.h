// What ssh reports when a login fails, as one sentence that names what to do.
#ifndef FANMILL_LIB_FLEET_SSH_ERROR_H_
#define FANMILL_LIB_FLEET_SSH_ERROR_H_

#include <string>

namespace fanmill::fleet {

// `errors`: what ssh wrote to stderr.
std::string ExplainSshError(const std::string& host, int exit_code, const std::string& errors);

// Returns whether the login failed for sure, so that nothing ran on the host.
bool IsLoginFailure(const std::string& errors);

// Returns whether the server closed the connection before the login, as sshd does when too many
// logins are under way. Another attempt may then succeed.
bool IsCutOff(const std::string& errors);

}  // namespace fanmill::fleet

#endif  // FANMILL_LIB_FLEET_SSH_ERROR_H_
