#include "worker/files/batch_software.h"

#include <sys/resource.h>

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/software/archive.h"
#include "lib/software/environment.h"
#include "worker/files/confinement.h"
#include "worker/files/host_cache.h"
#include "worker/software/container.h"
#include "worker/software/environment_setup.h"

namespace fanmill {

namespace {

constexpr Duration kLongPreparation = Seconds(3);
constexpr int kKilledStepsMax = 8;

}  // namespace

BatchSoftware::~BatchSoftware() {
  if (pins_.path().empty()) return;
  pins_.Remove();
  if (!supply_.TrimCache()) HostCache(pins_.root(), 0).Trim();
}

absl::StatusOr<std::shared_ptr<const Activation>> BatchSoftware::Get(const Errand& errand) {
  const auto exists = [](const std::string& path) { return access(path.c_str(), F_OK) == 0; };
  const Instant began = Now();
  if (prepared_.ok() ? std::ranges::all_of(needed_, exists) : began < retry_at_) return prepared_;
  const TransferWatch watch = [&](const TransferNews& news) {
    if (Now() - began >= kLongPreparation && !std::exchange(is_announced_, true)) {
      const pb::Software& software = errand.spec.software();
      supply_.on_notice("the tasks wait for the preparation of " +
                        PathText(software.folder() + software.image()));
    }
    return errand.watch(news);
  };
  absl::StatusOr<Activation> activation = Prepare({errand.batch, errand.spec, watch, errand.bytes});
  const bool is_full = absl::IsResourceExhausted(activation.status());
  if (is_full) supply_.MakeRoom();
  if (is_full || (!pins_.path().empty() && !exists(pins_.path()))) activation = Prepare(errand);
  if (!activation.ok() || errand.spec.software().image().empty()) fetched_.reset();
  if (activation.ok())
    return prepared_ = std::make_shared<const Activation>(*std::move(activation));
  if (is_full) supply_.MakeRoom();  // The archives would fill the disk for other batches.
  // The guardian kills a step just before the worker, and the tasks must not fail for that.
  if (absl::IsAborted(activation.status()) && ++killed_steps_ <= kKilledStepsMax)
    activation = absl::CancelledError("");
  if (!absl::IsCancelled(activation.status()))
    retry_at_ = Now() + std::max(Seconds(1), 4 * (Now() - began));
  return prepared_ = activation.status();
}

absl::StatusOr<Activation> BatchSoftware::Prepare(const Errand& errand) {
  needed_.clear();
  trees_.clear();
  if (access(pins_.path().c_str(), F_OK) != 0) pins_.Remove();
  const absl::StatusOr<pb::FileList> files = supply_.ListSoftware(errand);
  if (!files.ok()) return files.status();
  const std::string& folder = errand.spec.software().folder();
  if (folder.empty()) return PrepareImage(errand, *files);
  if (!files->files().empty()) return PrepareEnvironment(errand, *files);
  needed_.push_back(folder);
  const std::string why = WhyNoEnvironment(folder);
  if (why.empty()) return Activate(errand, folder, {});
  return absl::UnavailableError(absl::StrCat("--software ", PathText(folder), ": ", why));
}

absl::StatusOr<Activation> BatchSoftware::PrepareEnvironment(const Errand& errand,
                                                             const pb::FileList& files) {
  std::map<std::string, pb::FileList> parts = {{kSoftwareVariable, {}}};
  for (const pb::FileEntry& file : files.files())
    *parts[std::string(FolderOf(file.path()))].add_files() = file;
  pb::Software paths = errand.spec.software();
  paths.clear_files();
  Variables trees;  // The environment's own tree comes last.
  std::optional<absl::StatusOr<Activation>> activation;
  for (const auto& part : parts) {
    bool is_cached = true;
    const auto fill = [&](const std::string& path) {
      is_cached = false;
      const absl::StatusOr<std::vector<std::string>> archives = Fetch(errand, part.second);
      if (!archives.ok()) return archives.status();
      mkdir(trees_.emplace_back(path).c_str(), S_IRWXU);  // Its rule needs the folder.
      const bool is_environment = part.first == kSoftwareVariable;
      absl::Status installed = Confine(errand, *archives, [&] {
        return is_environment ? InstallEnvironment(paths, *archives, path, errand.watch)
                              : Unpack(*archives, path, {}, errand.watch);
      });
      if (!installed.ok() || !is_environment) return installed;
      // The first activation precedes the seal, because that of R writes into its environment.
      return activation.emplace(Activate(errand, path, trees)).status();
    };
    // Each `uv run --with` has a new folder, but the same other parts.
    const std::string replaced = part.first == kSoftwareVariable ? paths.SerializeAsString() : "";
    // Tasks can change their trees, so a confined owner shares none.
    const std::string owner = errand.spec.is_confined() ? errand.spec.owner() + "/" : "";
    const auto tree = Use(errand, owner + replaced + part.second.SerializeAsString(), fill);
    if (!tree.ok()) return tree.status();
    if (is_cached) trees_.push_back(*tree);
    if (is_cached) errand.bytes.set_cached(errand.bytes.cached() + BytesOf(part.second));
    trees.push_back(part.first + "=" + *tree);
  }
  if (activation.has_value()) return *std::move(activation);
  return Activate(errand, FindVariable(trees, kSoftwareVariable).value_or(""), trees);
}

absl::Status BatchSoftware::Confine(const Errand& errand, const std::vector<std::string>& archives,
                                    absl::FunctionRef<absl::Status()> work) {
  const Confinement* const confinement = pins_.root().confinement();
  if (confinement == nullptr) return work();
  RETURN_IF_ERROR(pins_.Make());  // The home needs the cache's folder.
  const std::shared_ptr<Ruleset> ruleset = confinement->RulesetOf(errand.spec.owner(), trees_);
  for (const std::string& archive : archives) ruleset->Allow(archive, Access::kRead);
  return ruleset->Run(work);
}

absl::StatusOr<Activation> BatchSoftware::Activate(const Errand& errand, const std::string& tree,
                                                   const Variables& editables) {
  Activation activation;
  RETURN_IF_ERROR(Confine(errand, {}, [&] {
    ASSIGN_OR_RETURN(activation, ActivateEnvironment(errand.spec, tree, editables, errand.watch));
    return absl::OkStatus();
  }));
  return activation;
}

absl::StatusOr<Activation> BatchSoftware::PrepareImage(const Errand& errand,
                                                       const pb::FileList& files) {
  std::string image = errand.spec.software().image();
  std::string key = files.SerializeAsString();
  if (files.files().empty()) {
    const Stamp stamp = image.starts_with('/') ? Stamp::Of(image) : Stamp();
    key = absl::StrCat(image, " ", stamp.inode, " ", stamp.size, " ", stamp.changed_s, " ",
                       stamp.changed_ns);
  } else {
    const absl::StatusOr<std::vector<std::string>> paths = Fetch(errand, files);
    if (!paths.ok()) return paths.status();
    image = needed_.emplace_back(paths->front());
  }
  if (rlimit locks{}; !image.starts_with('/') && getrlimit(RLIMIT_LOCKS, &locks) == 0 &&
                      locks.rlim_max != RLIM_INFINITY) {
    supply_.on_notice(
        "a stop may miss the containers of podman, because ulimit -Hx is limited on " + HostName() +
        "; make it unlimited");
  }
  const std::string homes = pins_.Make().ok() ? pins_.path() + "/homes" : "";
  return PrepareContainer(
      errand.spec, image, homes, [&](FillTree fill) { return Use(errand, key, fill); },
      errand.watch);
}

absl::StatusOr<std::vector<std::string>> BatchSoftware::Fetch(const Errand& errand,
                                                              const pb::FileList& files) {
  if (absl::Status made = pins_.Make(); !made.ok()) return made;
  auto fetched = supply_.FetchSoftware(errand, files);
  if (!fetched.ok()) return fetched.status();
  fetched_ = *std::move(fetched);
  std::vector<std::string> paths;
  for (const Source& source : fetched_->sources) {
    const bool is_inline = source.kind == Source::Kind::kInEntry;
    paths.push_back(is_inline ? absl::StrCat(pins_.path(), "/", paths.size()) : source.path);
    if (is_inline && !ReplaceFile(paths.back(), source.entry.content().name(), false).ok())
      return pins_.root().Error(ENOSPC);
  }
  return paths;
}

absl::StatusOr<std::string> BatchSoftware::Use(const Errand& errand, const std::string& key,
                                               FillTree fill) {
  if (absl::Status made = pins_.Make(); !made.ok()) return made;
  std::string changed;
  absl::StatusOr<std::string> tree = UseTree(key, pins_, errand.watch, fill, changed);
  if (tree.ok() && !changed.empty()) {
    notice_ =
        absl::StrCat(HostName(), " has unpacked the software again, because ", PathText(changed),
                     " had changed in its copy; tasks should write only to their own folders");
    supply_.on_notice(notice_);
  }
  if (tree.ok()) needed_.insert(needed_.end(), {pins_.path(), *tree, *tree + kSealSuffix});
  return tree;
}

}  // namespace fanmill
