// Relocation: replaces the old paths of an environment in its files.
#ifndef FANMILL_LIB_SOFTWARE_RELOCATION_H_
#define FANMILL_LIB_SOFTWARE_RELOCATION_H_

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace fanmill {

class Relocation {
 public:
  struct Patch {
    size_t offset;
    std::string bytes;
  };

  Relocation() = default;
  Relocation(std::vector<std::string> from, std::string to);

  bool Concerns(std::string_view bytes) const { return !Find(bytes).empty(); }
  std::string OfText(std::string_view text) const;
  // Rewrites each C string within the NUL bytes behind it, which conda leaves there. Another string
  // stays, because the program may know its length, or may point into it.
  std::vector<Patch> OfBinary(std::string_view bytes) const;

 private:
  // Returns the offset and the size of each old path, in their order.
  std::vector<std::pair<size_t, size_t>> Find(std::string_view bytes) const;

  std::vector<std::string> from_;
  std::string to_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_SOFTWARE_RELOCATION_H_
