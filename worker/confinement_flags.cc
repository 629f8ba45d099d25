#include "worker/confinement_flags.h"

#include <spdlog/spdlog.h>
#include <unistd.h>

#include <filesystem>
#include <system_error>

#include "lib/flags/checks.h"
#include "lib/net/own_cluster.h"
#include "lib/net/people.h"
#include "lib/net/trace.h"
#include "lib/os/known_backups.h"
#include "lib/os/user.h"
#include "lib/os/variables_file.h"
#include "worker/process/spawn.h"

namespace fanmill {

void ConfinementFlags::AddTo(CommandSpec& app) {
  app.AddOption("--open", opened_,
                "let the tasks of tickets read DIR, such as a conda installation in the home; "
                "with :rw, they can also change it")
      ->Check(NotEmpty)
      ->ValueName("DIR[:rw]");
  app.AddOption("--close", closed_, "do not let the tasks of tickets open DIR")
      ->Check(NotEmpty)
      ->ValueName("DIR");
}

Confinement ConfinementFlags::Apply(const std::string& cache, const std::string& key_file,
                                    const std::string& remote_env, SessionOptions& session) const {
  std::vector<PlaceRule> chosen;
  for (const std::string& value : opened_) {
    const std::string& path = chosen.emplace_back(RuleOfOpened(value)).path;
    if (access(path.c_str(), F_OK) != 0)
      spdlog::warn("event=notice text={}", Quoted("--open " + path + " does not exist here"));
  }
  for (const std::string& path : {cache, key_file}) chosen.push_back({path, Access::kNone});
  const std::vector<std::string> own = {UsersFolder(), DefaultState(), OwnState(),
                                        key_file.empty() ? "" : PeopleFolderOf(key_file)};
  const auto places = [own, chosen, closed = closed_, remote_env] {
    std::vector<PlaceRule> all = chosen;
    all.push_back({FollowPathFile(remote_env).value_or(""), Access::kNone});
    // A missing folder would only keep the tasks from creating files beside it.
    for (const std::string& path : closed) {
      if (access(path.c_str(), F_OK) == 0) all.push_back({path, Access::kNone});
    }
    for (const std::vector<std::string>& states : {own, closed}) {
      for (const std::string& state : states) {
        for (const std::string& backup : KnownBackups(state))
          all.push_back({backup, Access::kNone});
      }
    }
    return OpenPlaces(own, all);
  };
  std::error_code error;
  Confinement confinement{places, std::filesystem::absolute(cache, error) / "home-"};
  const absl::StatusOr<uint32_t> version = TryLandlock();
  session.landlock = version.value_or(0);
  session.why_unconfined = std::string(version.status().message());
  session.homes = confinement.homes;
  const std::string path = OwnVariable("PATH").empty() ? kDefaultSearchPath : OwnVariable("PATH");
  session.confined_path = confinement.places().Filter(path);
  return confinement;
}

}  // namespace fanmill
