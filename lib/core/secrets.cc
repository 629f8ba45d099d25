#include "lib/core/secrets.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill {

bool IsNameOfVariable(std::string_view name) {
  return !name.empty() && !absl::ascii_isdigit(static_cast<unsigned char>(name[0])) &&
         std::all_of(name.begin(), name.end(),
                     [](unsigned char c) { return absl::ascii_isalnum(c) || c == '_'; });
}

std::string WhyNoSecretName(std::string_view name) {
  if (!IsNameOfVariable(name) || name.size() > kNameBytesMax) {
    return "expected only the name of a variable (letters, digits and _); export the value first, "
           "and pass the name without $ or =";
  }
  const bool is_reserved = name.starts_with("FANMILL_") || name == "PATH" || name == "HOME" ||
                           name == "PWD" || name == "TMPDIR";
  if (!is_reserved) return "";
  return "Fanmill itself uses " + std::string(name) + ", and may print it; choose another name";
}

std::string WhyBadSecrets(const v1::Spec& spec,
                          const google::protobuf::RepeatedPtrField<std::string>& values) {
  if (values.size() != spec.secrets_size())
    return "the values of its secrets are missing; update Fanmill on the submitter's machine";
  size_t bytes = 0;
  for (int i = 0; i < values.size(); ++i) {
    if (const std::string why = WhyNoSecretName(spec.secrets(i)); !why.empty())
      return "invalid secret: " + why;
    if (values[i].find('\0') != std::string::npos)
      return "the secret " + spec.secrets(i) + " contains a NUL byte; encode it as text";
    bytes += values[i].size();
  }
  if (values.size() <= kSecretsMax && bytes <= kSecretBytesMax) return "";
  return absl::StrCat("a batch can have at most ", kSecretsMax, " secrets of ",
                      kSecretBytesMax >> 10, " KiB in all; put more into a file on the hosts");
}

std::string WhyBadVariables(const google::protobuf::RepeatedPtrField<std::string>& entries) {
  size_t bytes = 0;
  for (const std::string& entry : entries) {
    const size_t equals = entry.find('=');
    if (equals == 0 || equals == std::string::npos || entry.find('\0') != std::string::npos)
      return "a variable of the submitter is not NAME=VALUE without NUL bytes";
    bytes += entry.size();
  }
  if (bytes <= kSpecBytesMax) return "";
  const std::string& largest = *std::ranges::max_element(entries, {}, &std::string::size);
  return absl::StrCat("the variables have ", bytes, " bytes; the limit is ", kSpecBytesMax,
                      ". Unset ", Printable(largest.substr(0, largest.find('=')), kTypedBytesShown),
                      " (", largest.size(),
                      " bytes), or use --clean-env and name the needed variables with --env");
}

bool SetsSecret(std::string_view entry, const v1::Spec& spec) {
  const std::string_view name = entry.substr(0, entry.find('='));
  return std::find(spec.secrets().begin(), spec.secrets().end(), name) != spec.secrets().end();
}

}  // namespace fanmill
