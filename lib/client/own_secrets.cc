#include "lib/client/own_secrets.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/core/secrets.h"
#include "lib/os/subprocess.h"
#include "lib/os/variables_file.h"

namespace fanmill::client {
namespace {

// A user who types --secret $TOKEN passes the value, which may look like a name.
std::string WhySecretIsUnset(const std::string& secret) {
  const auto has_it = [&secret](const std::string& entry) {
    return entry.substr(entry.find('=') + 1) == secret;
  };
  if (std::ranges::any_of(ProcessVariables(), has_it))
    return "this is the value of a variable; pass its name, without $";
  if (std::ranges::any_of(secret, absl::ascii_islower))
    return "the variable is not set or empty; export it first, and pass its name without $";
  return "the variable " + secret + " is not set or empty; export it first";
}

}  // namespace

absl::StatusOr<google::protobuf::RepeatedPtrField<std::string>> ReadOwnSecrets(const v1::Spec& spec,
                                                                               OptionName name) {
  const auto wrong = [name](const std::string& why) {
    return absl::InvalidArgumentError(absl::StrCat(name("--secret"), ": ", why));
  };
  google::protobuf::RepeatedPtrField<std::string> values;
  for (const std::string& secret : spec.secrets()) {
    if (const std::string why = WhyNoSecretName(secret); !why.empty()) return wrong(why);
    const std::string& value = *values.Add() = OwnVariable(secret);
    if (value.empty()) return wrong(WhySecretIsUnset(secret));
  }
  if (const std::string why = WhyBadSecrets(spec, values); !why.empty()) return wrong(why);
  return values;
}

void AddCallerSecrets(v1::Spec& spec) {
  const std::vector<std::string> names =
      absl::StrSplit(OwnVariable("FANMILL_SECRETS"), ' ', absl::SkipEmpty());
  for (const std::string& name : names) {
    const auto sets_it = [&name](const std::string& typed) {
      return typed.starts_with(name + "=");
    };
    if (!OwnVariable(name).empty() && !SetsSecret(name, spec) &&
        std::ranges::none_of(spec.env(), sets_it))
      spec.add_secrets(name);
  }
}

}  // namespace fanmill::client
