// fanmill restore: copies a backup into an empty state directory. Until it is done, a marker there
// stops all servers from starting, and lets the next restore replace the files. R238
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "archive/backup/contents.h"
#include "archive/backup/skipped_numbers.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/journal_place.h"
#include "fleet/up_plan.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/flags/checks.h"
#include "lib/journal/row_store.h"
#include "lib/journal/state_directory.h"
#include "lib/net/address.h"
#include "lib/net/own_cluster.h"
#include "lib/net/people.h"
#include "lib/net/restored.h"
#include "lib/os/cleaner.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "proto/records.pb.h"

namespace fanmill::cli {
namespace {

namespace fs = std::filesystem;

struct RestoreOptions {
  std::string state;
  std::string source;
};

absl::StatusOr<verify::BackupIndex> ReadIndex(const RestoreOptions& options) {
  absl::StatusOr<verify::BackupIndex> index = verify::BackupIndex::Read(options.source);
  if (absl::IsNotFound(index.status())) {
    return absl::NotFoundError(absl::StrCat(options.source,
                                            " is not a complete backup: ", index.status().message(),
                                            "; name a folder that fanmill backup has written"));
  }
  if (!index.ok()) return index;
  for (const verify::BackupFile& file : index->files) {
    if (backup::IsContent(file.name)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("the backup ", options.source, " lists the unknown file ", file.name,
                     "; restore it with the version of Fanmill that wrote it"));
  }
  if (!backup::IsInside(options.state, options.source)) return index;
  return absl::InvalidArgumentError(absl::StrCat("the state directory ", options.state,
                                                 " is inside the backup; choose another --state"));
}

// Returns the paths of the stored data that a restore may write.
std::vector<std::string> RestoredPaths(const std::string& state) {
  std::vector<std::string> paths;
  for (const backup::Journal& journal : backup::kJournals) {
    for (const char* ending : {"", "-wal", "-shm", "-last", "-large"}) {
      paths.push_back(journal.FileIn(state) + ending);
    }
  }
  for (const char* name : backup::kSmallFiles) paths.push_back(fs::path(state) / name);
  paths.push_back(state + kWitnessFolder);
  return paths;
}

// Servers of earlier versions ignore the marker, but each leaves its lock file.
absl::Status CheckEmpty(const std::string& state) {
  std::error_code ignored;
  std::vector<std::string> paths;
  if (!fs::exists(fs::path(state) / kRestoringFile, ignored)) paths = RestoredPaths(state);
  for (const backup::Journal& journal : backup::kJournals) {
    paths.push_back(journal.FolderIn(state) + "/lock");
  }
  for (const std::string& path : paths) {
    if (!fs::exists(fs::symlink_status(path, ignored))) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(state, " already has the files of a cluster, such as ", path,
                     ". Stop that cluster and move its directory away, or choose another --state"));
  }
  return absl::OkStatus();
}

absl::Status RemoveRestored(const std::string& state) {
  for (const std::string& path : RestoredPaths(state)) {
    std::error_code error;
    fs::remove_all(path, error);
    if (error) return verify::BackupFileError("delete", path, error.value());
  }
  return absl::OkStatus();
}

// Copies either the files in the folders of the roles, or the others.
absl::Status RestoreFiles(const RestoreOptions& options, const verify::BackupIndex& index,
                          bool of_roles) {
  for (const verify::BackupFile& file : index.files) {
    if (fs::path(file.name).has_parent_path() != of_roles) continue;
    const fs::path path = fs::path(options.state) / file.name;
    absl::Status status = MakeOwnDirectory(path.parent_path());
    if (status.ok()) status = verify::CheckBackupFile(options.source, file, options.state);
    if (!status.ok()) return status;
    if (file.name.ends_with(fleet::kScriptEnding)) chmod(path.c_str(), S_IRWXU);
  }
  return absl::OkStatus();
}

// On a network file system, the folders of the roles become links to a local disk. That disk may
// still have the journals of the original under its id, so the restored cluster then gets another.
absl::Status PlaceRoles(const fleet::ClusterRecord& record, fleet::ClusterSettings& settings) {
  const std::string& state = record.state();
  std::error_code ignored;
  if (fs::exists(fleet::LocalJournals(state, fleet::RecordedId(state)), ignored)) {
    unlink((state + "/id").c_str());
  }
  // An interrupted restore may have left its links.
  if (!fleet::LocalJournals(state, "").empty()) {
    for (const backup::Journal& journal : backup::kJournals)
      unlink(journal.FolderIn(state).c_str());
  }
  settings.journal_machine.clear();
  fleet::Plan plan;
  absl::Status status = PlaceJournals(record, "", settings, plan);
  if (!plan.journals.empty()) {
    for (const backup::Journal& journal : backup::kJournals) {
      if (status.ok()) status = MakeOwnDirectory(journal.FolderIn(plan.journals));
    }
    if (status.ok()) status = SyncDirectory(plan.journals);
  }
  return status;
}

// `fanmill up` drops a remembered address of another machine, but fails on an unknown name.
absl::Status AdaptToMachine(const fleet::ClusterRecord& record) {
  const fleet::ClusterSettings saved = fleet::RecordedSettings(record.state());
  fleet::ClusterSettings settings = saved;
  for (std::string* name : {&settings.place.listen, &settings.place.address}) {
    if (name->empty() || !absl::IsUnavailable(ParseAddress(*name, kControlPort).status())) continue;
    Say(absl::StrCat("the remembered address ", Printable(*name, kNameBytesMax),
                     " is unknown on this machine, and is not used"));
    name->clear();
  }
  if (absl::Status placed = PlaceRoles(record, settings); !placed.ok()) return placed;
  return settings == saved ? absl::OkStatus() : RecordSettings(record, settings);
}

// Clients of earlier versions would follow the file to the original.
absl::Status HideAddress(const fleet::ClusterRecord& record) {
  const std::string file = record.AddressFile();
  if (rename(file.c_str(), RestoredAddressFile(record.state()).c_str()) == 0 || errno == ENOENT)
    return absl::OkStatus();
  return verify::BackupFileError("rename", file, errno);
}

absl::Status AppendRow(const std::string& state, const backup::Journal& journal,
                       const std::string& record) {
  absl::StatusOr<RowStore> store =
      RowStore::Open(journal.FileIn(state), journal.kind, Durability::kFull);
  if (!store.ok()) return store.status();
  absl::Status status = store->Begin();
  if (status.ok()) status = store->Write(store->last() + 1, 0, /*is_frame=*/false, record);
  return status.ok() ? store->Commit() : status;
}

// The ventilator numbers new batches above each token that it keeps (R80). The book gets the row
// that ends a shutdown, so that the controller does not wait for the members of the original.
absl::Status AppendRestoreRows(const std::string& state, uint32_t skipped_through) {
  pb::ManifestRecord token;
  token.set_batch(skipped_through);
  token.mutable_forgotten()->set_token_high(RandomId());
  token.mutable_forgotten()->set_token_low(RandomId());
  pb::BookRecord wish;
  wish.mutable_whole()->set_wish(pb::RUN);
  absl::Status status = AppendRow(state, backup::kManifest, token.SerializeAsString());
  return status.ok() ? AppendRow(state, backup::kBook, wish.SerializeAsString()) : status;
}

absl::Status WriteState(const RestoreOptions& options, const verify::BackupIndex& index,
                        uint32_t skipped_through) {
  const std::string& state = options.state;
  // The first check changes nothing in a used directory. The second one has the lock.
  if (absl::Status empty = CheckEmpty(state); !empty.ok()) return empty;
  const absl::StatusOr<fleet::ClusterRecord> record =
      fleet::ClusterRecord::Open(state, {}, fleet::ClusterRecord::Machine::kAny);
  if (!record.ok()) return record.status();
  if (absl::Status empty = CheckEmpty(state); !empty.ok()) return empty;
  const std::string marker = fs::path(state) / kRestoringFile;
  // From this first file on, a killed restore leaves a directory that leads to no cluster.
  absl::Status status = ReplaceFile(RestoredAddressFile(state), "");
  if (status.ok()) status = ReplaceFile(marker, "");
  if (status.ok()) status = RemoveRestored(state);
  if (status.ok()) status = RestoreFiles(options, index, /*of_roles=*/false);
  if (status.ok()) status = AdaptToMachine(*record);
  if (status.ok()) status = RestoreFiles(options, index, /*of_roles=*/true);
  if (status.ok()) status = backup::SyncContents(state, index.files);
  if (status.ok()) status = HideAddress(*record);
  if (status.ok()) status = AppendRestoreRows(state, skipped_through);
  if (!status.ok() && !RemoveRestored(state).ok()) return status;
  if (!status.ok()) unlink(RestoredAddressFile(state).c_str());
  if (unlink(marker.c_str()) != 0) status.Update(verify::BackupFileError("delete", marker, errno));
  KeepTopIfTemporary(state);
  for (const backup::Journal& journal : backup::kJournals) KeepFolder(journal.FolderIn(state));
  return status.ok() ? SyncDirectory(state) : status;
}

void PrintValidTickets(const std::string& state, const std::string& state_words) {
  const absl::StatusOr<People> people = ReadPeople(state);
  if (!people.ok()) {
    Complain(people.status());
    return;
  }
  std::vector<std::string> names;
  for (const Invitation& invitation : people->invitations) {
    if (!invitation.is_revoked) names.push_back(invitation.bearer.name);
  }
  if (names.empty()) return;
  Say("these tickets are valid: " + absl::StrJoin(names, ", "));
  Say("later revocations and invitations are lost; to revoke a ticket again: fanmill revoke NAME" +
      state_words);
}

int Restore(const RestoreOptions& options) {
  const absl::StatusOr<verify::BackupIndex> index = ReadIndex(options);
  if (!index.ok()) return Complain(index.status());
  std::signal(SIGXFSZ, SIG_IGN);
  const int64_t age_ms =
      absl::ToInt64Milliseconds(absl::Now() - absl::FromUnixSeconds(index->time_s));
  const uint32_t skipped_through = backup::SkippedThrough(index->last_batch, age_ms);
  if (absl::Status written = WriteState(options, *index, skipped_through); !written.ok())
    return Complain(written);
  if (absl::Status known = RememberBackup(options.state, options.source); !known.ok())
    Complain(known);
  Say(absl::StrCat("restored the state of ",
                   absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", absl::FromUnixSeconds(index->time_s),
                                    absl::UTCTimeZone()),
                   " into ", Printable(options.state, PATH_MAX)));
  Say(absl::StrCat("later batches are lost; the next batch gets the number ", skipped_through + 1));
  Say("tasks that ran after the backup may run again, even with --no-rerun");
  const std::string state_words = Printable(StateWords(options.state), PATH_MAX);
  PrintValidTickets(options.state, state_words);
  if (RememberedRequest(options.state).IsRemote())
    Say("fanmill up takes over the hosts and jobs of the original cluster, so stop that one first");
  Say("a backup lacks the submitters' variables, so unfinished batches with any are cancelled; to "
      "continue one: fanmill retry --cancelled BATCH");
  Say("to start the cluster: fanmill up" + state_words);
  return kExitOk;
}

}  // namespace

void AddRestore(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<RestoreOptions>();
  CommandSpec* command = app.AddSubcommand(
      "restore",
      "Copy a backup into an empty state directory.\n\n"
      "Afterwards, fanmill up starts the cluster with its key, hosts and results, also on another "
      "machine. Unfinished batches continue from the time of the backup, so tasks may run again, "
      "even with --no-rerun. Tickets that you revoked after the backup are valid again. New "
      "batches skip at least 100,000 numbers. The backup does not change.");
  command->AddOption("DIR", options->source, "folder that fanmill backup has written")
      ->Required()
      ->Check(NotEmpty)
      ->ValueName("");
  AddStateOption(*command, options->state);
  command->footer =
      "  fanmill restore /mnt/backups/monday\n"
      "  fanmill up\n\n"
      "Exit codes: 0 restored, 2 the backup is incomplete or damaged, or the state directory has a "
      "cluster, 5 a file cannot be read or written.";
  command->run = [options] { return Restore(*options); };
}

}  // namespace fanmill::cli
