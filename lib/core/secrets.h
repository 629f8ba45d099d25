// The rules for the secrets of a batch: variables whose names are in its spec, and whose values
// travel beside it. No text that these functions return contains a value. R237
#ifndef FANMILL_LIB_CORE_SECRETS_H_
#define FANMILL_LIB_CORE_SECRETS_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "proto/fanmill.pb.h"

namespace fanmill {

inline constexpr int kSecretsMax = 64;               // of one batch
inline constexpr size_t kSecretBytesMax = 32 << 10;  // of all their values

// Returns true for letters, digits and _ that do not start with a digit.
bool IsNameOfVariable(std::string_view name);

// Returns why a secret cannot have this name, or "". A user may have typed a value in its place.
std::string WhyNoSecretName(std::string_view name);

// Returns why the values do not fit the secrets that the spec names, or "".
std::string WhyBadSecrets(const v1::Spec& spec,
                          const google::protobuf::RepeatedPtrField<std::string>& values);

// Returns true if the entry NAME=VALUE sets a secret of the spec.
bool SetsSecret(std::string_view entry, const v1::Spec& spec);

// Returns why OpenBatch.caller_env is not valid, or "". The text has no value. R200
std::string WhyBadVariables(const google::protobuf::RepeatedPtrField<std::string>& entries);

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_SECRETS_H_
