#include "sink/sparse_bitmap.h"

#include <algorithm>
#include <bit>

#include "lib/core/limits.h"

namespace fanmill {
namespace {

// Calls visit(word index, mask) for each word that [begin, end) touches.
template <class Visit>
void ForEachWord(uint64_t begin, uint64_t end, Visit&& visit) {
  for (uint64_t at = begin; at < end;) {
    const uint64_t bits = std::min(64 - at % 64, end - at);
    const uint64_t ones = bits == 64 ? ~uint64_t{0} : (uint64_t{1} << bits) - 1;
    visit(at / 64, ones << (at % 64));
    at += bits;
  }
}

}  // namespace

const SparseBitmap::Page& SparseBitmap::WordsOf(const std::unique_ptr<Page>& page) {
  static constexpr Page kFullPage = [] {
    Page full{};
    full.fill(~uint64_t{0});
    return full;
  }();
  return page == nullptr ? kFullPage : *page;
}

// Calls set_words(set), which calls set(word index, mask). Returns how many bits were clear before.
template <class SetWords>
uint64_t SparseBitmap::SetInPage(uint64_t number, SetWords set_words) {
  const auto [entry, is_new] = pages_.try_emplace(number);
  if (is_new) entry->second = std::make_unique<Page>(Page{});
  if (entry->second == nullptr) return 0;
  Page& page = *entry->second;
  uint64_t fresh = 0;
  bool has_full_word = false;
  set_words([&](uint64_t word, uint64_t mask) {
    fresh += static_cast<uint64_t>(std::popcount(mask & ~page[word]));
    page[word] |= mask;
    has_full_word = has_full_word || page[word] == ~uint64_t{0};
  });
  if (has_full_word && page == WordsOf(nullptr)) entry->second.reset();
  count_ += fresh;
  return fresh;
}

bool SparseBitmap::Test(uint64_t i) const {
  const auto page = pages_.find(i / kPageBits);
  return page != pages_.end() && ((WordsOf(page->second)[i % kPageBits / 64] >> (i % 64)) & 1) != 0;
}

bool SparseBitmap::Set(uint64_t i) { return SetRange(i, i + 1) != 0; }

uint64_t SparseBitmap::SetRange(uint64_t begin, uint64_t end) {
  uint64_t fresh = 0;
  for (uint64_t at = begin; at < end;) {
    const uint64_t start = at / kPageBits * kPageBits;
    const uint64_t stop = std::min(end, start + kPageBits);
    fresh +=
        SetInPage(at / kPageBits, [&](auto set) { ForEachWord(at - start, stop - start, set); });
    at = stop;
  }
  return fresh;
}

uint64_t SparseBitmap::CountRange(uint64_t begin, uint64_t end) const {
  uint64_t set = 0;
  for (auto page = pages_.lower_bound(begin / kPageBits); page != pages_.end(); ++page) {
    const uint64_t start = page->first * kPageBits;
    if (start >= end) break;
    const uint64_t from = begin > start ? begin - start : 0;
    ForEachWord(from, std::min(end - start, kPageBits), [&](uint64_t word, uint64_t mask) {
      set += static_cast<uint64_t>(std::popcount(WordsOf(page->second)[word] & mask));
    });
  }
  return set;
}

// The first bit of the page at or after `from` that is set, or is clear; kPageBits: none.
uint64_t SparseBitmap::NextInPage(const Page& page, uint64_t from, bool set) {
  for (uint64_t at = from; at < kPageBits; at = (at / 64 + 1) * 64) {
    const uint64_t word = page[at / 64];
    const uint64_t rest = (set ? word : ~word) >> (at % 64);
    if (rest != 0) return at + static_cast<uint64_t>(std::countr_zero(rest));
  }
  return kPageBits;
}

uint64_t SparseBitmap::NextSet(uint64_t from) const {
  for (auto page = pages_.lower_bound(from / kPageBits); page != pages_.end(); ++page) {
    const uint64_t start = page->first * kPageBits;
    const uint64_t at = NextInPage(WordsOf(page->second), from > start ? from - start : 0, true);
    if (at < kPageBits) return start + at;
  }
  return kNone;
}

uint64_t SparseBitmap::NextClear(uint64_t from, uint64_t end) const {
  uint64_t at = from;
  for (auto page = pages_.find(at / kPageBits);
       at < end && page != pages_.end() && page->first == at / kPageBits; ++page) {
    const uint64_t start = page->first * kPageBits;
    at = start + NextInPage(WordsOf(page->second), at - start, false);
    if (at < start + kPageBits) break;
  }
  return std::min(at, end);
}

SparseBitmap SparseBitmap::Shed(uint64_t count) {
  SparseBitmap shed;
  shed.count_ = count;
  return shed;
}

// ---- Checkpoints --------------------------------------------------------------------------------

void SparseBitmap::Save(absl::FunctionRef<void(const pb::BitmapPage&)> take) const {
  for (const auto& [number, page] : pages_) {
    pb::BitmapPage saved;
    saved.set_number(number);
    if (page != nullptr) {
      const auto end =
          std::find_if(page->rbegin(), page->rend(), [](uint64_t word) { return word != 0; });
      saved.mutable_words()->Add(page->begin(), end.base());
    }
    take(saved);
  }
}

bool SparseBitmap::Load(const pb::BitmapPage& saved) {
  if (saved.number() > kTasksPerBatchMax / kPageBits ||
      static_cast<uint64_t>(saved.words_size()) > kPageWords) {
    return false;
  }
  const uint64_t start = saved.number() * kPageBits;
  if (saved.words().empty()) SetRange(start, start + kPageBits);
  SetInPage(saved.number(), [&saved](auto set) {
    for (int i = 0; i < saved.words_size(); ++i) set(static_cast<uint64_t>(i), saved.words(i));
  });
  return true;
}

}  // namespace fanmill
