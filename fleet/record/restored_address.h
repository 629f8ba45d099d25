// RestoredAddress: makes the original's address the last one of a restored directory, for one
// `fanmill up`. If that starts no controller, the directory again leads to no cluster.
#ifndef FANMILL_FLEET_RECORD_RESTORED_ADDRESS_H_
#define FANMILL_FLEET_RECORD_RESTORED_ADDRESS_H_

#include <unistd.h>

#include <string>

#include "fleet/record/cluster_record.h"
#include "fleet/record/record_file.h"
#include "lib/net/restored.h"

namespace fanmill::fleet {

// Returns the address that the cluster or its original had last, or "".
inline std::string LastAddressIn(const std::string& state) {
  return IsRestored(state) ? FirstRecordLine(RestoredAddressFile(state))
                           : RecordedClient(state).controller;
}

class RestoredAddress {
 public:
  explicit RestoredAddress(const ClusterRecord& record) : record_(record) {}
  RestoredAddress(const RestoredAddress&) = delete;
  RestoredAddress& operator=(const RestoredAddress&) = delete;
  ~RestoredAddress() {
    const std::string& state = record_.state();
    unlink((IsRestored(state) ? record_.AddressFile() : RestoredAddressFile(state)).c_str());
  }

  // Does nothing in other directories.
  absl::Status Adopt() const {
    const std::string address = LastAddressIn(record_.state());
    if (!IsRestored(record_.state()) || address.empty()) return absl::OkStatus();
    return WriteRecordLines(record_.AddressFile(), {address});
  }

 private:
  const ClusterRecord& record_;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_RECORD_RESTORED_ADDRESS_H_
