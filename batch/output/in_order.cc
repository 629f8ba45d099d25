#include "batch/output/in_order.h"

#include <fcntl.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <optional>
#include <system_error>
#include <type_traits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "lib/core/check.h"
#include "lib/core/count_text.h"
#include "lib/core/range_algebra.h"
#include "lib/os/cleaner.h"
#include "lib/os/file.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

using Head = client::ResultHead;
static_assert(std::is_trivially_copyable_v<Head>);

void AddText(std::string& packed, std::string_view text) {
  const auto size = static_cast<uint32_t>(text.size());
  packed.append(reinterpret_cast<const char*>(&size), sizeof(size));
  packed.append(text);
}

std::string TakeText(std::string_view& packed) {
  uint32_t size = 0;
  FANMILL_CHECK(packed.size() >= sizeof(size));
  std::memcpy(&size, packed.data(), sizeof(size));
  packed.remove_prefix(sizeof(size));
  FANMILL_CHECK(packed.size() >= size);
  std::string text(packed.substr(0, size));
  packed.remove_prefix(size);
  return text;
}

// A result as bytes and back, within one process.
std::string PackResult(const client::Result& result, const std::string* payload) {
  const Head& head = result;
  std::string packed(reinterpret_cast<const char*>(&head), sizeof(head));
  for (const std::string* text : {&result.text, &result.value, &result.out, &result.err,
                                  &result.host, &result.error_line, payload}) {
    if (text != nullptr) AddText(packed, *text);
  }
  return packed;
}

struct UnpackedResult {
  client::Result result;
  std::optional<std::string> payload;
};

// REQUIRES: what PackResult returned.
UnpackedResult UnpackResult(std::string_view packed) {
  Head head = {};
  FANMILL_CHECK(packed.size() >= sizeof(head));
  std::memcpy(&head, packed.data(), sizeof(head));
  packed.remove_prefix(sizeof(head));
  UnpackedResult unpacked;
  client::Result& result = unpacked.result;
  static_cast<Head&>(result) = head;
  for (std::string* text :
       {&result.text, &result.value, &result.out, &result.err, &result.host, &result.error_line}) {
    *text = TakeText(packed);
  }
  if (!packed.empty()) unpacked.payload = TakeText(packed);
  return unpacked;
}

}  // namespace

InOrder::InOrder(Stage& next, std::string directory, OrderLimits limits, uint64_t turn,
                 RangeSet only)
    : next_(next),
      directory_(directory),
      limits_(limits),
      store_(std::move(directory), limits.memory_bytes),
      only_(std::move(only)) {
  GiveTurn(turn);
}

absl::Status InOrder::Take(const client::Result& result, const std::string* payload) {
  if (result.task < turn_) return absl::OkStatus();
  if (result.task == turn_ && (waiting_.empty() || waiting_.begin()->first != turn_)) {
    if (!result.part) GiveTurn(turn_ + 1);
    return Pass(result, payload);
  }
  absl::StatusOr<TextStore::Text> text = store_.Put(PackResult(result, payload));
  if (!text.ok()) return text.status();
  if (text->span.size > 0 && !disk_limited_) LimitDisk();
  Waiting& waiting = waiting_[result.task];
  waiting.pieces.push_back(*std::move(text));
  waiting.ended = !result.part;
  return absl::OkStatus();
}

bool InOrder::Due() const {
  return !waiting_.empty() && (over_ || waiting_.begin()->first == turn_);
}

absl::Status InOrder::Advance() {
  FANMILL_CHECK(Due(), "nothing is due");
  const auto first = waiting_.begin();
  Waiting& waiting = first->second;
  TextStore::Text piece = std::move(waiting.pieces[waiting.passed]);
  if (++waiting.passed == waiting.pieces.size()) {
    GiveTurn(first->first + (waiting.ended ? 1 : 0));
    waiting_.erase(first);
  }
  absl::StatusOr<std::string> packed = store_.Take(std::move(piece));
  if (!packed.ok()) return packed.status();
  const UnpackedResult unpacked = UnpackResult(*packed);
  return Pass(unpacked.result, unpacked.payload.has_value() ? &*unpacked.payload : nullptr);
}

absl::Status InOrder::Pass(const client::Result& result, const std::string* payload) {
  const uint64_t before = StdoutBytes();
  absl::Status taken = next_.Take(result, payload);
  begun_bytes_ = result.part ? begun_bytes_ + StdoutBytes() - before : 0;
  return taken;
}

absl::Status InOrder::Flush(bool synced) {
  absl::Status flushed = next_.Flush(synced);
  while (flushed.ok() && !saved_.empty() && saved_.begin()->first < turn_) {
    for (const char* ending : {".out", ".err"}) unlink((saved_.begin()->second + ending).c_str());
    saved_.erase(saved_.begin());
    if (saved_.empty()) rmdir(std::exchange(saved_folder_, {}).c_str());
  }
  return flushed;
}

absl::StatusOr<std::string> InOrder::Save(const TaskWords& words) {
  if (saved_folder_.empty()) {
    std::string folder = directory_ + "/fanmill-outputs-XXXXXX";
    if (mkdtemp(folder.data()) == nullptr) {
      return absl::ErrnoToStatus(errno, "cannot make a folder in " + directory_);
    }
    saved_folder_ = folder;
    KeepFolder(folder);
  }
  for (auto& [task, waiting] : waiting_) {
    if (waiting.saved == waiting.pieces.size()) continue;
    const std::string& stem = saved_[task] = absl::StrCat(saved_folder_, "/", words.NumberOf(task));
    if (absl::Status saved = SaveTask(waiting, stem); !saved.ok()) return saved;
    for (const char* ending : {".out", ".err"}) KeepWithFolder(stem + ending);
    waiting.saved = waiting.pieces.size();
  }
  return saved_folder_;
}

absl::Status InOrder::SaveTask(const Waiting& waiting, const std::string& stem) {
  FileDescriptor out;
  FileDescriptor err;
  const auto add = [&stem](FileDescriptor& file, const char* ending, std::string_view text) {
    if (text.empty()) return true;
    if (file.get() < 0)
      file = FileDescriptor(open((stem + ending).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    return file.get() >= 0 && WriteAll(file.get(), text);
  };
  for (size_t i = waiting.passed; i < waiting.pieces.size(); ++i) {
    const absl::StatusOr<std::string> packed = store_.Read(waiting.pieces[i]);
    if (!packed.ok()) return packed.status();
    const client::Result piece = UnpackResult(*packed).result;
    const bool is_written =
        piece.is_stderr
            ? add(err, ".err", piece.text)
            : add(out, ".out", piece.text + piece.out + piece.value) && add(err, ".err", piece.err);
    if (!is_written) return absl::ErrnoToStatus(errno, "cannot write to " + saved_folder_);
  }
  return absl::OkStatus();
}

bool InOrder::Full() const {
  const uint64_t copies = saved_.empty() ? 1 : 2;
  return waiting_.size() >= limits_.tasks || copies * store_.disk_bytes() >= limits_.disk_bytes;
}

std::string InOrder::WhyFull(const TaskWords& words) const {
  const double gib = static_cast<double>(store_.memory_bytes() + store_.disk_bytes()) /
                     static_cast<double>(uint64_t{1} << 30);
  return absl::StrCat("-k: outputs of ", CountText(waiting_.size(), "task"), " (",
                      absl::StrFormat("%.1f", gib), " GiB) wait for task ", words.NumberOf(turn_));
}

// The turn goes to the first task from this one on that will arrive.
void InOrder::GiveTurn(uint64_t task) {
  const auto next = RangeFrom(only_, task);
  turn_ = next == only_.ranges().end() ? task : std::max(task, next->first);
}

void InOrder::LimitDisk() {
  disk_limited_ = true;
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space(directory_, error);
  if (!error) limits_.disk_bytes = std::min<uint64_t>(limits_.disk_bytes, space.available / 2);
}

}  // namespace fanmill::cli
