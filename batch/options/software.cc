#include "batch/options/software.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>

#include "batch/options/input_files.h"
#include "lib/client/earlier_outputs.h"
#include "lib/command/shell_quote.h"
#include "lib/files/paths.h"
#include "lib/terminal/command.h"
#include "lib/terminal/transfer_line.h"

namespace fanmill::cli {
namespace {

std::string LexicalPath(const std::string& cwd, const std::string& path) {
  return (std::filesystem::path(cwd) / path / "").lexically_normal().parent_path();
}

}  // namespace

const std::string& SoftwareOf(const pb::Spec& spec) {
  return spec.software().folder().empty() ? spec.software().image() : spec.software().folder();
}

bool IsInSoftware(const std::string& folder, const std::string& cwd, const std::string& path) {
  return !folder.empty() && IsWithin(LexicalPath(cwd, path), LexicalPath(cwd, folder));
}

void PointProgramAtSoftware(const std::string& folder, const std::string& cwd,
                            std::string& script) {
  const size_t begin = std::min(script.find_first_not_of(" \t\n("), script.size());
  const std::string word = script.substr(begin, script.find_first_of(" \t\n;&|<>)", begin) - begin);
  if (word.find('/') == word.npos || word.find_first_of("$=~{*?[\\'\"`#") != word.npos ||
      !IsInSoftware(folder, cwd, word))
    return;
  const std::string below = LexicalPath(cwd, word).substr(LexicalPath(cwd, folder).size());
  script.replace(begin, word.size(), "\"$FANMILL_SOFTWARE\"" + ShellQuote(below));
}

std::vector<std::string> SoftwareBelowDirectory(const pb::Spec& spec) {
  const std::string& whole = SoftwareOf(spec);
  if (!whole.starts_with('/')) return {};
  const std::string start = client::RealPath(spec.cwd(), ".") + "/";
  const std::string folder(FolderOf(whole));
  std::vector<std::string> paths;
  for (const std::string& path :
       {whole, client::RealPath("/", folder) + whole.substr(folder.size()),
        client::RealPath("/", whole)}) {
    if (path.starts_with(start) && std::ranges::count(paths, path.substr(start.size())) == 0)
      paths.push_back(path.substr(start.size()));
  }
  return paths;
}

void ExcludeSoftware(pb::Spec& spec) {
  if (!spec.files().scratch()) return;
  for (const std::string& path : SoftwareBelowDirectory(spec))
    spec.mutable_files()->add_excluded("/" + WithEscapes(path));
}

PackWatch WithProgress(PackWatch watch) {
  const auto line = std::make_shared<std::optional<TransferLine>>();
  watch.on_start = [line](uint64_t bytes) { line->emplace(TransferLine::Work::kPacking, bytes); };
  watch.on_news = [line](const TransferNews& news) {
    if (line->has_value()) (*line)->Add(news);
    return SignalSeen() == 0 ? absl::OkStatus() : absl::CancelledError("interrupted");
  };
  watch.on_notice = [line](const std::string& notice) {
    line->reset();
    Say(notice);
  };
  return watch;
}

absl::Status PackWithProgress(pb::Spec& spec, Parcel& parcel) {
  if (!spec.has_software()) return absl::OkStatus();
  const auto& paths = spec.files().common_paths();
  const pb::FileList list = ListInputs(spec, {paths.begin(), paths.end()}).value_or(pb::FileList());
  NamedFiles sent;
  for (const pb::FileEntry& file : list.files())
    sent[file.path()] = JoinPath(spec.cwd(), file.path());
  OptionNames options;
  if (!spec.files().sent().empty()) options.send = "a --send without placeholders";
  return PackForBatch(spec, sent, options, parcel, WithProgress());
}

}  // namespace fanmill::cli
