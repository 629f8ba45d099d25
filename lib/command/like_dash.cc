#include "lib/command/like_dash.h"

#include <algorithm>
#include <cctype>
#include <initializer_list>

namespace fanmill {
namespace {

// Bash makes these variables read-only, unless its environment has them.
constexpr const char* kReservedNames[] = {"UID", "EUID"};
// Bash gives these variables values of its own, until they are unset.
constexpr const char* kMagicNames[] = {"DIRSTACK", "EPOCHSECONDS", "GROUPS", "HOSTNAME", "HOSTTYPE",
                                       "LINENO",   "OSTYPE",       "RANDOM", "SECONDS"};

constexpr char kEchoOfDash[] = R"sh(
echo() {
  case ${1-}/$* in
    -e/* | -[en][en]/*) builtin echo "$@";;
    -E* | *\\[1-7eEuUx]*) /bin/sh -c 'echo "$@"' sh "$@";;
    *) builtin echo -e "$@";;
  esac || return
})sh";

// Dash knows no locale.
constexpr char kWithoutLocale[] = R"sh(
[[ ${LC_ALL=C} = C || $_fm_script = *LC_ALL* ]] ||
  _fm_main='_in_c() { local +x LC_ALL=C; eval "$_fm_script"; }; _in_c "$@"')sh";
constexpr char kWithLocale[] = "\n[[ -z ${_fm_locale-} ]] || unset LC_ALL";

bool HasAny(std::string_view script, std::initializer_list<std::string_view> parts) {
  return std::ranges::any_of(parts, [script](auto part) { return script.find(part) != part.npos; });
}

// Returns true if the script gives the variable a value or a default.
bool Assigns(std::string_view script, std::string_view name) {
  constexpr size_t kCommandBytesMax = 200;
  for (size_t at = script.find(name); at != script.npos; at = script.find(name, at + 1)) {
    const size_t begin = at - std::min(at, kCommandBytesMax);
    std::string_view before = script.substr(begin, at - begin);
    before.remove_prefix(before.find_last_of(";|&\n") + 1);  // npos + 1: nothing
    const unsigned char last = before.empty() ? ' ' : before.back();
    if (std::isalnum(last) != 0 || last == '_' || last == '$') continue;
    const std::string_view rest = script.substr(at + name.size());
    if (rest.starts_with('=') || rest.starts_with(":=") || rest.starts_with(":-") ||
        (last == ' ' && HasAny(before, {"for ", "read "})))
      return true;
  }
  return false;
}

}  // namespace

// Each part costs time, so a script gets only those that it may need.
std::string LikeDash(std::string_view script) {
  const bool runs_more = HasAny(script, {". ", "source ", "eval "});
  std::string code = "\nexport -n _fm_locale ${_fm_locale+LC_ALL}";
  if (HasAny(script, {"time"})) code += "\nalias _fm_time=time";
  for (const std::string name : kReservedNames) {
    if (Assigns(script, name)) code.append("\n[[ $" + name + " ]] || unset ").append(name);
  }
  code += "\nif [[ /bin/sh -ef /bin/dash ]]; then set +B";
  if (runs_more || HasAny(script, {"echo"})) code += kEchoOfDash;
  if (runs_more || HasAny(script, {"local "})) code += "\nshopt -s localvar_inherit 2>&-";
  if (HasAny(script, {"time"})) code += "\n! type -P time >/dev/null || alias _fm_time='\\time'";
  for (const std::string name : kMagicNames) {
    // A file of settings may well have GROUPS, which bash would ignore there.
    if (Assigns(script, name) || (runs_more && name == "GROUPS"))
      code.append("\ncompgen -e -X '!" + name + "' &>/dev/null || unset ").append(name);
  }
  code += HasAny(script, {"$LC_ALL", "${LC_ALL"}) ? kWithLocale : kWithoutLocale;
  return code + "\nelse" + kWithLocale + "\nfi";
}

std::string ReservedVariables(std::string_view script) {
  std::string words;
  for (const std::string name : kReservedNames) {
    if (Assigns(script, name)) words.append(name).append("=\"${").append(name).append("-}\" ");
  }
  return words;
}

}  // namespace fanmill
