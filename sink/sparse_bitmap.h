// SparseBitmap: one bit per task of a batch, in small pages that exist only where a bit is set. So
// a chunk of results costs a few words however large the batch is, and a task number out of
// nowhere costs one page and not a bitmap as long as the number. A full page takes no memory beside
// its entry, so 100 million tasks that succeed need less than 1 MB.
#ifndef FANMILL_SINK_SPARSE_BITMAP_H_
#define FANMILL_SINK_SPARSE_BITMAP_H_

#include <array>
#include <cstdint>
#include <memory>

#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"
#include "proto/records.pb.h"

namespace fanmill {

namespace pb = ::fanmill::v1;

class SparseBitmap {
 public:
  static constexpr uint64_t kNone = UINT64_MAX;

  bool Test(uint64_t i) const;
  // Returns whether the bit was clear before.
  bool Set(uint64_t i);
  // Sets [begin, end); returns how many of these bits were clear before.
  uint64_t SetRange(uint64_t begin, uint64_t end);
  // How many bits of [begin, end) are set.
  uint64_t CountRange(uint64_t begin, uint64_t end) const;
  uint64_t count() const { return count_; }
  // One of which is known only how many bits are set, and no more which.
  static SparseBitmap Shed(uint64_t count);

  // The first set bit at or after `from`; kNone when there is none.
  uint64_t NextSet(uint64_t from) const;
  // Returns the first clear bit at or after `from`, or `end` if that is lower.
  uint64_t NextClear(uint64_t from, uint64_t end = kNone) const;

  // For a checkpoint, page by page.
  void Save(absl::FunctionRef<void(const pb::BitmapPage&)> take) const;
  // Sets the bits of a page. False: Save makes none like it; nothing was changed.
  bool Load(const pb::BitmapPage& saved);

 private:
  static constexpr uint64_t kPageBits = 4096;
  static constexpr uint64_t kPageWords = kPageBits / 64;
  using Page = std::array<uint64_t, kPageWords>;

  static uint64_t NextInPage(const Page& page, uint64_t from, bool set);
  static const Page& WordsOf(const std::unique_ptr<Page>& page);
  template <class SetWords>
  uint64_t SetInPage(uint64_t number, SetWords set_words);

  absl::btree_map<uint64_t, std::unique_ptr<Page>> pages_;  // null: the page is full
  uint64_t count_ = 0;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_SPARSE_BITMAP_H_
