#include "lib/daemon/controller_record.h"

#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fstream>

#include "lib/core/status_macros.h"
#include "lib/net/free_ports.h"
#include "lib/net/key_file.h"
#include "lib/net/own_cluster.h"
#include "lib/net/trace.h"
#include "lib/os/file.h"
#include "lib/os/own_directory.h"

namespace fanmill {
namespace {

// After a crash, the other parts still look for the controller at the port that it had drawn.
std::string ListenAgain(const std::string& listen, const std::string& address_file) {
  std::string text;
  std::getline(std::ifstream(address_file), text);
  absl::StatusOr<Address> wanted = ParseAddress(listen, kControlPort);
  if (!wanted.ok() || !wanted->tcp() || wanted->port != 0) return listen;
  wanted->port = ParseAddress(text, 0).value_or(Address()).port;
  return CanListen(wanted->host, wanted->port, kPortsOfController) ? wanted->ForPeople() : listen;
}

}  // namespace

absl::Status ControllerRecord::Prepare() {
  if (!is_used_) return absl::OkStatus();
  flags_.listen = ListenAgain(flags_.listen, FileOf(kAddressFile));
  CommonFlags& common = flags_.common;
  common.key_file = FileOf(kClusterKeyFile);
  struct stat file = {};
  is_key_new_ = lstat(common.key_file.c_str(), &file) != 0;
  if (common.key.has_value()) return absl::OkStatus();  // The process has restarted itself.
  // `fanmill down` leaves that copy for the tickets that are still valid.
  const std::string stored = is_key_new_ ? FileOf("kept.key") : common.key_file;
  if (lstat(stored.c_str(), &file) != 0) {
    common.key = RandomKeyPair();
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(const KeyPair key, LoadKeyFile(stored));
  common.key = key;
  if (!key.ticket.has_value()) return absl::OkStatus();
  return UnusableKeyFile(stored, "it is a ticket", "move it elsewhere");
}

absl::Status ControllerRecord::StoreKey() const {
  if (!is_used_) return absl::OkStatus();
  const bool is_usual = flags_.state == UsualState();
  RETURN_IF_ERROR(
      CheckOwnDirectory(flags_.state, is_usual ? MadeFor::kFanmill : MadeFor::kAnything));
  if (!is_key_new_) return absl::OkStatus();
  const CommonFlags& common = flags_.common;
  const KeyPair key = common.key.value_or(KeyPair());
  RETURN_IF_ERROR(CreateKeyText(common.key_file, key.public_key + " " + key.secret_key + "\n"));
  spdlog::warn("event=new_key file={} text={}", Quoted(common.key_file),
               Quoted("only processes with this key can connect. Other machines need a copy, and "
                      "parts that already run without a key need a restart"));
  return absl::OkStatus();
}

absl::Status ControllerRecord::StoreAddress(const std::string& endpoint) const {
  if (!is_used_) return absl::OkStatus();
  ASSIGN_OR_RETURN(const Address address, ParseEndpoint(endpoint));
  return ReplaceFile(FileOf(kAddressFile), address.ForPeople() + "\n", false);
}

void ControllerRecord::DeleteAddress() const {
  if (is_used_) unlink(FileOf(kAddressFile).c_str());
}

}  // namespace fanmill
