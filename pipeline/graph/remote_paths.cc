#include "pipeline/graph/remote_paths.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/options/remote.h"
#include "lib/remote/object_transfer.h"

namespace fanmill::pipeline {

absl::Status RemotePaths::AddStage(uint32_t index) {
  if (!record_.folder().has_remote()) return absl::OkStatus();
  const Stage& stage = pipeline_.stages[index];
  (stage.each.ends_with('/') ? inputs_ : values_).push_back(stage.each);
  for (const std::string& word : stage.ties.returned)
    products_.push_back(WithEscapes(StageGlob(stage, word).folder()) + "/*");
  for (const std::string& word : stage.ties.Inputs()) {
    if (InBraces(word).empty()) inputs_.push_back(word);
  }
  Ties ties = stage.ties;
  ties.sent.push_back(stage.each);
  if (const RemoteFolder* folder =
          RemoteFolderOf(pipeline_.remotes, CleanPath(stage.options.file).value_or("")))
    used_.insert(folder->path());
  return Check(index, stage.line, ties);
}

absl::Status RemotePaths::AddTask(const NewTask& made) {
  if (!record_.folder().has_remote()) return absl::OkStatus();
  const Ties& ties = made.ties;
  products_.insert(products_.end(), ties.returned.begin(), ties.returned.end());
  if (!ties.log.empty()) products_.push_back(WithEscapes(ties.log));
  for (const Words* words : {&ties.sent, &ties.watched})
    inputs_.insert(inputs_.end(), words->begin(), words->end());
  return Check(made.task.settings, made.task.line, ties);
}

void RemotePaths::Foresee() {
  if (!record_.folder().has_remote()) return;
  std::ranges::sort(inputs_);
  inputs_.erase(std::unique(inputs_.begin(), inputs_.end()), inputs_.end());
  record_.folder().Foresee(std::exchange(products_, {}), ObjectIndex::Reach::kFolders);
  record_.folder().Foresee(std::exchange(values_, {}), ObjectIndex::Reach::kMatches);
  record_.folder().Foresee(std::exchange(inputs_, {}), ObjectIndex::Reach::kContents);
}

absl::Status RemotePaths::FetchTable(const std::string& path, const std::string& to) {
  const ProjectFolder& folder = record_.folder();
  const Record::File* const known = record_.FindFile(path);
  const pb::FileEntry entry = record_.objects().EntryOf(
      {path, folder.PresentVersion(path, known != nullptr ? known->version : FileVersion())});
  if (entry.object().content().name().empty())
    folder.index().store().AwaitSettled(path, entry.object().time_s());
  return folder.Ask(
      [&] { return FetchObject(folder.index().store(), entry, to, cli::WatchRemoteWork); });
}

absl::Status RemotePaths::Check(uint32_t index, uint32_t line, const Ties& ties) {
  const Settings& settings = pipeline_.settings[index];
  const auto fault = [&](const std::string& why) {
    return pipeline_.Fault(
        line, absl::StrCat("stage '", pipeline_.stages[settings.stage].name, "': ", why));
  };
  for (const std::string& word : ties.checkpoints) {
    const std::string why = cli::WhyCheckpointIsRemote(pipeline_.remotes, word);
    if (!why.empty()) return fault("checkpoint: " + why);
  }
  const Words log = {WithEscapes(ties.log)};
  for (const Words* words :
       {&ties.sent, &ties.watched, &ties.returned, &ties.returned_failed, &log}) {
    const bool is_input = words == &ties.sent || words == &ties.watched;
    for (const std::string& word : *words) {
      const RemoteFolder* const folder = RemoteFolderOfPattern(pipeline_.remotes, word);
      if (folder == nullptr) continue;
      used_.insert(folder->path());
      std::string why;
      if (!settings.has_scratch()) {
        why = PathText(word) +
              " lies in a remote folder, which a task with scratch = false cannot use; remove that "
              "key";
      } else if (IsOnWeb(*folder) && HasWildcard(word)) {
        why = PathText(word) + " has a wildcard, but a web server has no listings; name each file";
      } else if (!is_input) {
        absl::Status fits = CheckObjectName(word);
        if (targets_[index].insert(folder->path()).second)
          fits.Update(CheckTakesProducts(pipeline_.remotes, *folder));
        why = std::string(fits.message());
      }
      if (!why.empty()) return fault(why);
    }
  }
  return absl::OkStatus();
}

}  // namespace fanmill::pipeline
