// What ssh reports when a login fails, as one sentence that names what to do.
#ifndef FANMILL_FLEET_HOSTS_SSH_ERROR_H_
#define FANMILL_FLEET_HOSTS_SSH_ERROR_H_

#include <string>

namespace fanmill::fleet {

// In the errors of ssh, this text precedes a question that the login to a jump host has asked.
inline constexpr char kSshQuestion[] = "ssh asks: ";

// `errors`: what ssh wrote to stderr.
std::string ExplainSshError(const std::string& host, int exit_code, const std::string& errors);

// Returns true if the login has failed because of a key or a password, also at a jump host.
bool IsRefusedLogin(const std::string& errors);

// Returns whether the server closed the connection without a reason, as sshd does when too many
// logins are under way. Another attempt may then succeed.
bool IsCutOff(const std::string& errors);

// Returns whether this ssh is too old for a setting of its command line, such as "StdinNull=no".
bool IsUnknownSetting(const std::string& setting, const std::string& errors);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_HOSTS_SSH_ERROR_H_
