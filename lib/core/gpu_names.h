// The names of GPUs, and of the variables by which the runtimes select them. R165
#ifndef FANMILL_LIB_CORE_GPU_NAMES_H_
#define FANMILL_LIB_CORE_GPU_NAMES_H_

#include <algorithm>
#include <string>
#include <string_view>

namespace fanmill {

inline constexpr char kGpuResource[] = "gpu";
inline constexpr char kCudaVariable[] = "CUDA_VISIBLE_DEVICES";
inline constexpr char kRocrVariable[] = "ROCR_VISIBLE_DEVICES";
inline constexpr char kHipVariable[] = "HIP_VISIBLE_DEVICES";
inline constexpr char kOpenClVariable[] = "GPU_DEVICE_ORDINAL";
inline constexpr const char* kGpuVariables[] = {kCudaVariable, kRocrVariable, kHipVariable,
                                                kOpenClVariable, "ZE_AFFINITY_MASK"};

// Accepts a name, or an entry "NAME=value".
inline bool IsGpuVariable(std::string_view entry) {
  const std::string_view name = entry.substr(0, entry.find('='));
  return std::ranges::any_of(kGpuVariables, [name](const char* each) { return name == each; });
}

// Returns true for a number or a UUID.
bool IsGpuName(const std::string& name);

// Returns a warning if this valid value of --offer seems to mean GPUs but selects none, and
// otherwise an empty text.
std::string GpuOfferWarning(std::string_view offer);

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_GPU_NAMES_H_
