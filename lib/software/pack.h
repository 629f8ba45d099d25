// Turns the software of a batch into files for the store. The archives and their hashes stay in
// the user's cache, so unchanged files are not read again. R209
#ifndef FANMILL_LIB_SOFTWARE_PACK_H_
#define FANMILL_LIB_SOFTWARE_PACK_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "lib/os/stamp.h"
#include "lib/software/sent_editables.h"
#include "lib/transfer/parcel.h"

namespace fanmill {

// Only the caller's thread calls these functions.
struct PackWatch {
  // It gets the number of bytes to read, before the first news of them.
  std::function<void(uint64_t bytes)> on_start = [](uint64_t) {};
  TransferWatch on_news = [](const TransferNews&) { return absl::OkStatus(); };
  std::function<void(const std::string&)> on_notice = [](const std::string&) {};
  std::function<void(const Editable&)> on_editable = [](const Editable&) {};
  // It gets each regular file.
  std::function<void(const std::string& path, const Stamp&)> on_file = [](auto&, auto&) {};
};

// The caller's names for two options, which notices propose.
struct OptionNames {
  std::string send = "--send";
  std::string env = "--env";
};

// The first format has var/cache/, and knows neither sent copies nor the folders of a .pth file's
// code. Stored batches and records may still have its hashes.
enum class PackFormat { kFirst, kCurrent };

// Adds the environment or the SIF file to the parcel, and sets `files` and `aliases`. The same
// content gives the same `files`, whatever its times are. Another image stays as it is.
// kInvalidArgument: the user has to change the software or the option.
absl::Status PackSoftware(pb::Software& software, Parcel& parcel, const PackWatch& watch = {},
                          PackFormat format = PackFormat::kCurrent);

// Packs the software of the spec, and lets its tasks use the editable packages that `sent` has.
absl::Status PackForBatch(pb::Spec& spec, const NamedFiles& sent, const OptionNames& options,
                          Parcel& parcel, PackWatch watch);

}  // namespace fanmill

#endif  // FANMILL_LIB_SOFTWARE_PACK_H_
