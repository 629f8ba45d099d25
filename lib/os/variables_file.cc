#include "lib/os/variables_file.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "lib/core/byte_order_mark.h"
#include "lib/core/secrets.h"
#include "lib/os/file.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

constexpr char kVariableBlanks[] = " \t";

std::string_view WithoutOuterBlanks(std::string_view text) {
  const size_t first = text.find_first_not_of(kVariableBlanks);
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(kVariableBlanks) + 1 - first);
}

// Returns true if text[at] starts a substitution. A lone $ inside a password does not.
bool StartsSubstitution(std::string_view text, size_t at) {
  const std::string_view rest = text.substr(at);
  return rest.starts_with("$(") || rest.starts_with("${") ||
         (at == 0 && (rest[0] == '`' || (rest[0] == '$' && IsNameOfVariable(rest.substr(1, 1)))));
}

// `text` is all that follows the equals sign.
absl::StatusOr<std::string> ValueOfVariable(std::string_view text) {
  const std::string_view trimmed = WithoutOuterBlanks(text);
  const char quote = trimmed.starts_with('"') || trimmed.starts_with('\'') ? trimmed[0] : '\0';
  text = quote != '\0'
             ? trimmed.substr(1)
             : WithoutOuterBlanks(text.substr(0, std::min(text.find(" #"), text.find("\t#"))));
  std::string value;
  size_t at = 0;
  for (; at < text.size() && text[at] != quote; ++at) {
    if (quote != '\'' && StartsSubstitution(text, at)) {
      return absl::InvalidArgumentError(
          "no shell reads this file, so $(...) and $NAME are not replaced; write the value itself, "
          "in single quotes if it has a $");
    }
    if (quote == '"' && text[at] == '\\' && text.find_first_of("\"\\$`", at + 1) == at + 1) ++at;
    value += text[at];
  }
  if (quote == '\0') return value;
  if (at == text.size()) {
    return absl::InvalidArgumentError("the closing quote is missing; write the value on one line");
  }
  const std::string_view rest = WithoutOuterBlanks(text.substr(at + 1));
  if (rest.empty() || rest[0] == '#') return value;
  return absl::InvalidArgumentError(
      "text follows the closing quote; put the whole value into one pair of quotes");
}

absl::Status AddVariableOfLine(std::string_view line, std::vector<std::string>& entries) {
  line = WithoutOuterBlanks(line);
  if (line.empty() || line[0] == '#') return absl::OkStatus();
  if (line[0] == '[' || line.starts_with("aws_")) {
    return absl::InvalidArgumentError(
        "this looks like a [profile] of AWS or rclone; write variables instead, such as "
        "AWS_ACCESS_KEY_ID=..., or use the output of `aws configure export-credentials --format "
        "env`");
  }
  if (line.starts_with("export ") || line.starts_with("export\t")) {
    line.remove_prefix(line.find_first_of(kVariableBlanks));
  }
  const size_t equals = line.find('=');
  const std::string_view name = WithoutOuterBlanks(line.substr(0, equals));
  if (equals == std::string_view::npos || !IsNameOfVariable(name)) {
    return absl::InvalidArgumentError("expected NAME=VALUE, with a name of letters, digits and _");
  }
  const absl::StatusOr<std::string> value = ValueOfVariable(line.substr(equals + 1));
  if (!value.ok()) return value.status();
  const std::string start = std::string(name) + "=";
  std::erase_if(entries, [&start](const std::string& entry) { return entry.starts_with(start); });
  entries.push_back(start + *value);
  return absl::OkStatus();
}

}  // namespace

std::string OwnVariable(const std::string& name) {
  const char* const value = std::getenv(name.c_str());
  return value == nullptr ? "" : value;
}

void SetOwnVariable(const std::string& entry) {
  const size_t equals = entry.find('=');
  setenv(entry.substr(0, equals).c_str(), entry.substr(equals + 1).c_str(), 1);
}

// Variables such as LD_PRELOAD run code, and the path file may be in a folder such as /tmp.
absl::StatusOr<std::string> FollowPathFile(const std::string& path) {
  struct stat status {};
  if (!path.ends_with(kVariablesPathFile)) return path;
  if (lstat(path.c_str(), &status) != 0) return absl::NotFoundError("there is no " + path);
  if (status.st_uid != geteuid() && status.st_uid != 0) {
    return absl::InvalidArgumentError(
        path + " belongs to another user; move the key to a folder of your own");
  }
  const absl::StatusOr<std::string> text = ReadVariablesText(path);
  if (!text.ok()) return text.status();
  if (text->starts_with('/')) return text->substr(0, text->find('\n'));
  return absl::InvalidArgumentError(path + " must hold the absolute path of a file of variables");
}

bool IsRemoteSecret(std::string_view entry) {
  constexpr std::string_view kStarts[] = {"AWS_ACCESS_KEY",
                                          "AWS_SECRET_",
                                          "AWS_SESSION_TOKEN=",
                                          "AWS_SECURITY_TOKEN=",
                                          "AWS_CONTAINER_AUTHORIZATION_TOKEN=",
                                          "RCLONE_"};
  return std::ranges::any_of(kStarts,
                             [entry](std::string_view start) { return entry.starts_with(start); });
}

std::string VariablesPathFileBeside(const std::string& key_file) {
  if (key_file.empty()) return "";
  std::error_code error;
  return std::filesystem::absolute(key_file, error).parent_path().string() + kVariablesPathFile;
}

absl::StatusOr<std::vector<std::string>> ReadVariablesFile(const std::string& path) {
  const absl::StatusOr<std::string> file = FollowPathFile(path);
  const absl::StatusOr<std::string> text = file.ok() ? ReadVariablesText(*file) : file;
  if (!text.ok()) return text.status();
  return ParseVariables(*text, *file);
}

absl::StatusOr<std::string> ReadVariablesText(const std::string& path) {
  const auto unreadable = [&path](int error) {
    return absl::Status(
        error == ENOENT ? absl::StatusCode::kNotFound : absl::StatusCode::kInvalidArgument,
        absl::StrCat("cannot read ", path, ": ", ErrorText(error)));
  };
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
  struct stat status {};
  if (file.get() < 0 || fstat(file.get(), &status) != 0) return unreadable(errno);
  if (!S_ISREG(status.st_mode)) {
    return absl::InvalidArgumentError(absl::StrCat(
        path, " is not a regular file; save the variables in one, because they are read again"));
  }
  const std::optional<std::string> text = ReadToEnd(file.get(), kVariablesFileBytesMax);
  if (!text.has_value()) return unreadable(errno);
  if (text->size() <= kVariablesFileBytesMax) return *text;
  return absl::InvalidArgumentError(absl::StrCat(path, " is larger than ",
                                                 kVariablesFileBytesMax >> 10,
                                                 " KiB; keep only the variables of the store"));
}

absl::StatusOr<std::vector<std::string>> ParseVariables(std::string_view text,
                                                        const std::string& path) {
  if (text.find('\0') != std::string_view::npos) {
    return absl::InvalidArgumentError(path + " is UTF-16 or binary; save it as UTF-8 text");
  }
  std::vector<std::string> entries;
  for (int number = 1; !text.empty(); ++number) {
    // Files that were joined have a byte order mark each.
    text = WithoutByteOrderMark(text);
    const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
    if (const absl::Status added = AddVariableOfLine(line, entries); !added.ok()) {
      return absl::InvalidArgumentError(absl::StrCat(path, ":", number, ": ", added.message()));
    }
    text.remove_prefix(line.size());
    if (text.starts_with('\r')) text.remove_prefix(1);
    if (text.starts_with('\n')) text.remove_prefix(1);
  }
  return entries;
}

}  // namespace fanmill
