// Reads the values of a batch's secrets from the variables of this process. R237
#ifndef FANMILL_LIB_CLIENT_OWN_SECRETS_H_
#define FANMILL_LIB_CLIENT_OWN_SECRETS_H_

#include <string>

#include "absl/status/statusor.h"
#include "lib/command/option_name.h"
#include "proto/fanmill.pb.h"

namespace fanmill::client {

// Returns OpenBatch.secret_values. The error is kInvalidArgument, and contains no value.
absl::StatusOr<google::protobuf::RepeatedPtrField<std::string>> ReadOwnSecrets(
    const v1::Spec& spec, OptionName name = AsTyped);

// The secrets of a task stay secret if that task submits a command.
void AddCallerSecrets(v1::Spec& spec);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_OWN_SECRETS_H_
