#include "worker/gang/part_command.h"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <string_view>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "lib/core/gang.h"
#include "worker/gang/interfaces.h"

namespace fanmill {
namespace {

constexpr std::string_view kHiddenPrefix = "FANMILL_GANG_HIDDEN_";

bool IsForLoader(const std::string& entry) { return entry.starts_with("LD_"); }

}  // namespace

Variables VariablesOfPart(const v1::GangPlace& place, uint32_t number, const Variables& task) {
  Variables entries;
  const auto add = [&entries](const char* ours, const char* of_torchrun, const auto& value) {
    for (const char* name : {ours, of_torchrun}) entries.push_back(absl::StrCat(name, "=", value));
  };
  add("FANMILL_NODE", "PET_NODE_RANK", number);
  add("FANMILL_NODES", "PET_NNODES", place.addresses_size());
  add("FANMILL_HEAD", "PET_MASTER_ADDR", place.addresses(0));
  add("FANMILL_PORT", "PET_MASTER_PORT", place.port());
  const std::vector<NetworkInterface> all = NetworkInterfaces();
  const auto own =
      std::ranges::find(all, place.addresses(static_cast<int>(number)), &NetworkInterface::address);
  if (own == all.end()) return entries;
  for (const char* name : {"FANMILL_INTERFACE", "GLOO_SOCKET_IFNAME", "NCCL_SOCKET_IFNAME"})
    entries.push_back(absl::StrCat(name, "=", FindVariable(task, name).value_or(own->name)));
  return entries;
}

Command WrapPart(GangPart part, const Variables& worker) {
  Command& command = part.command;
  for (std::string& entry : command.env) {
    if (IsForLoader(entry)) entry.insert(0, kHiddenPrefix);
  }
  std::ranges::copy_if(worker, std::back_inserter(command.env), IsForLoader);
  SetVariable(command.env, kPlaceVariable, absl::Base64Escape(part.place.SerializeAsString()));
  std::vector<std::string> words = LoaderArguments();
  words.insert(words.begin(), "fanmill-worker");
  words.insert(words.end(), {kPartMode, std::to_string(part.number), std::to_string(part.mpi_slots),
                             command.program});
  command.argv.insert(command.argv.begin(), words.begin(), words.end());
  command.program = "/proc/self/exe";  // It outlasts a replacement of the file.
  return std::move(command);
}

std::optional<GangPart> UnwrapPart(const std::vector<std::string>& words, const Variables& env) {
  GangPart part{PlaceIn(env).value_or(v1::GangPlace())};
  if (words.size() < 4 || !absl::SimpleAtoi(words[0], &part.number) ||
      !absl::SimpleAtoi(words[1], &part.mpi_slots) || !IsPlaceOf(part.place, part.number)) {
    return std::nullopt;
  }
  part.command.program = words[2];
  part.command.argv.assign(words.begin() + 3, words.end());
  for (const std::string& entry : env) {
    if (IsForLoader(entry) || SetsVariable(entry, kPlaceVariable)) continue;
    part.command.env.push_back(
        entry.substr(entry.starts_with(kHiddenPrefix) ? kHiddenPrefix.size() : 0));
  }
  return part;
}

std::optional<v1::GangPlace> PlaceIn(const Variables& env) {
  std::string bytes;
  v1::GangPlace place;
  const bool is_valid =
      absl::Base64Unescape(FindVariable(env, kPlaceVariable).value_or(""), &bytes) &&
      place.ParseFromString(bytes) && IsPlaceOf(place, 0);
  return is_valid ? std::optional(place) : std::nullopt;
}

// The loader removes its own words from the arguments of main, but /proc still shows them.
std::vector<std::string> LoaderArguments() {
  std::vector<std::string> words;
  std::ifstream file("/proc/self/cmdline");
  for (std::string word; std::getline(file, word, '\0');) words.push_back(word);
  const auto program = std::ranges::find(words, program_invocation_name);
  if (program == words.begin() || program == words.end()) return {};
  std::error_code error;
  *program = std::filesystem::absolute(*program, error);
  return {words.begin() + 1, program + 1};
}

}  // namespace fanmill
