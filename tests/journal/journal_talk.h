// Talk: a durable journal, spoken to as a node does, and what it has said.
#ifndef FANMILL_TESTS_JOURNAL_JOURNAL_TALK_H_
#define FANMILL_TESTS_JOURNAL_JOURNAL_TALK_H_

#include <gtest/gtest.h>
#include <poll.h>

#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/journal/durable_journal.h"

namespace fanmill {

inline constexpr int kPatienceMillis = 20'000;

// A journal and the node that talks to it.
class Talk {
 public:
  explicit Talk(const std::string& file, const std::string& what = "ledger",
                Durability durability = Durability::kFull, bool alone = false,
                uint64_t bytes_max = DurableJournalOptions().bytes_max) {
    DurableJournalOptions options;
    options.alone = alone;
    options.bytes_max = bytes_max;
    options.durability = durability;
    options.file = file;
    options.what = what;
    options.on_trouble = [this](const absl::Status& why) {
      const std::lock_guard lock(mutex_);
      trouble_ += std::string(why.message()) + "\n";
    };
    options.on_failure = [](const absl::Status& why) {
      std::fprintf(stderr, "%s\n", why.ToString().c_str());
      std::abort();
    };
    auto opened = DurableJournal::Open(std::move(options));
    if (!opened.ok()) {
      refused_ = opened.status();
      return;
    }
    journal_ = *std::move(opened);
    while (!recovered_) Hear();
  }

  void Write(uint64_t sequence, uint32_t batch, const std::string& text) {
    Tell(JournalWrite{sequence, batch, text, {}});
  }
  void Forget(uint32_t batch, std::vector<uint64_t> rows = {}, uint64_t bytes = 0) {
    Tell(JournalForget{batch, std::move(rows), bytes});
  }
  // A checkpoint of such pieces, whole when there are so many.
  void Save(uint64_t through, const std::vector<std::string>& texts, uint32_t pieces = 0) {
    if (pieces == 0) pieces = static_cast<uint32_t>(texts.size());
    uint32_t number = 0;
    for (const std::string& text : texts) {
      Tell(JournalCheckpoint{through, number++, pieces, Frame::Own(text)});
    }
  }
  void DropCheckpoints() { Tell(JournalReadAll{}); }
  // Rows from this one on, each alone: between two of them the journal does a chore.
  void WriteSome(uint64_t from, uint64_t count) {
    for (uint64_t row = from; row < from + count; ++row) {
      Write(row, 9, "x");
      AwaitDurable(row);
    }
  }
  void AwaitDurable(uint64_t sequence) {
    while (durable_ < sequence && Hear()) {
    }
    EXPECT_GE(durable_, sequence);
  }
  JournalRows Read(uint32_t batch, uint64_t from, uint64_t bytes_max = 1 << 20) {
    Ask(batch, from, bytes_max);
    return AwaitRows();
  }
  void Ask(uint32_t batch, uint64_t from, uint64_t bytes_max = 1 << 20) {
    read_.reset();
    Tell(JournalRead{1, batch, from, bytes_max});
  }
  JournalRows AwaitRows() {
    while (!read_.has_value() && Hear()) {
    }
    return read_.value_or(JournalRows());
  }
  // Whether the last message was answered at once.
  bool Answered() const { return answered_; }
  // One message; false when none came.
  bool Hear() {
    pollfd wanted{journal_->event_fd(), POLLIN, 0};
    if (!std::exchange(answered_, false) && poll(&wanted, 1, kPatienceMillis) != 1) return false;
    std::vector<Message> messages;
    journal_->Collect(messages);
    for (Message& message : messages) Take(message);
    return true;
  }
  pb::SlowCommits SlowCommits(Instant now) { return journal_->SlowCommits(now); }
  void Close() { journal_.reset(); }

  std::vector<std::string> recovered;   // "3/7 text"
  std::vector<std::string> checkpoint;  // its pieces
  uint64_t through = 0;
  std::vector<uint64_t> room;
  uint64_t written = 0;  // as the last page said
  const absl::Status& refused() const { return refused_; }
  std::string trouble() {
    const std::lock_guard lock(mutex_);
    return trouble_;
  }

 private:
  void Tell(Message message) { answered_ |= journal_->Deliver(std::move(message)); }
  void Take(Message& message) {
    if (auto* page = std::get_if<JournalRecovered>(&message)) {
      recovered_ = page->last;
      if (page->last) written = page->written;
      for (const JournalRow& row : page->rows) {
        recovered.push_back(std::to_string(row.sequence) + "/" + std::to_string(row.batch) + " " +
                            std::string(row.bytes.bytes));
      }
    } else if (auto* piece = std::get_if<JournalCheckpoint>(&message)) {
      EXPECT_TRUE(recovered.empty()) << "it comes before all rows";
      EXPECT_EQ(piece->piece, checkpoint.size());
      checkpoint.push_back(std::string(piece->bytes.bytes));
      through = piece->through;
    } else if (auto* durable = std::get_if<JournalDurable>(&message)) {
      durable_ = durable->through;
    } else if (auto* rows = std::get_if<JournalRows>(&message)) {
      read_ = *rows;
    } else if (auto* told = std::get_if<JournalRoom>(&message)) {
      room.push_back(told->bytes);
    }
  }

  std::mutex mutex_;
  std::string trouble_;
  absl::Status refused_;
  std::unique_ptr<DurableJournal> journal_;
  bool recovered_ = false;
  bool answered_ = false;
  uint64_t durable_ = 0;
  std::optional<JournalRows> read_;
};

using Lines = std::vector<std::string>;

// In that byte of the text's first copy.
inline void FlipBitOf(const std::string& file, const std::string& text, size_t byte = 0,
                      char bit = 1) {
  std::fstream stream(file, std::ios::in | std::ios::out | std::ios::binary);
  const std::string all{std::istreambuf_iterator<char>(stream), {}};
  const size_t at = all.find(text);
  ASSERT_NE(at, std::string::npos);
  stream.clear();
  stream.seekp(static_cast<std::streamoff>(at + byte));
  stream.put(static_cast<char>(text[byte] ^ bit));
}

}  // namespace fanmill

#endif  // FANMILL_TESTS_JOURNAL_JOURNAL_TALK_H_
