#include "lib/software/pack.h"

namespace fanmill {

absl::Status PackSoftware(pb::Software& software, Parcel& parcel, const PackWatch& watch) {
  return absl::OkStatus();
}

}  // namespace fanmill
