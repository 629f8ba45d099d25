#include "lib/client/own_variables.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "lib/client/connection.h"
#include "lib/client/name_lookup.h"
#include "lib/client/named_variables.h"
#include "lib/command/caller_variables.h"
#include "lib/command/values.h"
#include "lib/core/secrets.h"
#include "lib/files/paths.h"
#include "lib/os/subprocess.h"
#include "lib/os/variables_file.h"
#include "lib/software/members.h"

namespace fanmill::client {

std::set<std::string> NamesInCommand(const pb::Spec& spec, const std::string& more) {
  std::vector<std::string> texts(spec.argv().begin(), spec.argv().end());
  const auto values = spec.packed() ? UnpackValues(more) : std::nullopt;
  for (const std::string_view text : values.value_or(std::vector<std::string_view>{more}))
    texts.emplace_back(text);
  std::vector<std::string> files;
  for (const auto* sent : {&spec.files().common_paths(), &spec.files().sent()})
    files.insert(files.end(), sent->begin(), sent->end());
  files.push_back(spec.files().script_path());
  std::erase(files, "");
  // A sent script uses what it uses here, so the lookup sees the directory in any case.
  const std::filesystem::path folder = fanmill::RealPath(JoinPath(spec.cwd(), "."));
  NameLookup lookup(spec, {folder});
  Names used = lookup.OfCommand(WordsOfArguments(texts));
  for (const std::string& path : files) {
    if (IsCodeFile(folder / path)) used.Add(lookup.OfScript(path));
  }
  for (const auto& [name, named] : used.paths) {
    if (named.kind <= NamedPath::Kind::kCode) files.push_back(named.path);
  }
  for (std::string& path : files) path = folder / path;
  used.variables.merge(NamedVariables(texts, files));
  return std::move(used.variables);
}

std::vector<std::string> VariablesToSend(Cluster& cluster, const pb::Spec& spec,
                                         const std::string& more,
                                         std::vector<std::string> variables) {
  if (!cluster.connection().HasTicket()) return variables;
  std::set<std::string> names = NamesInCommand(spec, more);
  names.erase("PATH");
  std::erase_if(variables, [&names](const std::string& entry) {
    return !names.contains(std::string(VariableName(entry))) || !VariableForTask(entry).has_value();
  });
  return variables;
}

void AddVariables(const std::vector<std::string>& variables, pb::OpenBatch& open) {
  const pb::Spec& spec = open.spec();
  if (!spec.inherits()) return;
  for (const std::string& entry : variables) {
    const bool is_entry = entry.find('=') != std::string::npos && entry[0] != '=';
    const bool is_key_of_store = spec.files().has_remote() && IsRemoteSecret(entry);
    if (is_entry && !is_key_of_store && !SetsSecret(entry, spec)) open.add_caller_env(entry);
  }
}

uint32_t OwnUmask() {
  std::ifstream status("/proc/self/status");
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("Umask:")) return std::strtoul(line.c_str() + 6, nullptr, 8);
  }
  return 077;
}

}  // namespace fanmill::client
