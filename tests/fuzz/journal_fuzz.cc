// Journal files: whatever bytes of a journal are damaged, each row is read as it was written, or is
// reported as damaged, or is missing. No reader makes another row of it. An input is a list of
// damaged bytes: three bytes for the place, one for what is flipped there.
#include <array>
#include <filesystem>

#include "archive/verify/row_file.h"
#include "lib/core/check.h"
#include "lib/journal/row_store.h"
#include "tests/fuzz/target.h"
#include "tests/os/temp_dir.h"

namespace fanmill::fuzz {
namespace {

constexpr size_t kEditBytes = 4;
constexpr uint64_t kPageBytes = 300;

struct Written {
  uint32_t batch;
  bool is_frame;
  std::string bytes;
};

const std::vector<Written>& Rows() {
  static const std::vector<Written> rows = {{1, false, "opened"},
                                            {1, true, std::string(200, 'r')},
                                            {2, true, std::string(kRowInlineBytesMax + 1, 'L')},
                                            {2, false, "sealed"},
                                            {1, true, std::string(5000, 'x')}};
  return rows;
}

struct File {
  std::string name;
  std::string bytes;
};

RowStore OpenStore(const std::string& path) {
  absl::StatusOr<RowStore> store = RowStore::Open(path, "ledger", Durability::kOs);
  FANMILL_CHECK(store.ok());
  return *std::move(store);
}

// The files of a journal with these rows, which was closed in order.
std::vector<File> MakeFiles() {
  const TempDir folder;
  {
    RowStore store = OpenStore(folder / "ledger.db");
    FANMILL_CHECK(store.Begin().ok());
    uint64_t sequence = 0;
    for (const Written& row : Rows()) {
      FANMILL_CHECK(store.Write(++sequence, row.batch, row.is_frame, row.bytes).ok());
    }
    FANMILL_CHECK(store.Commit().ok());
  }
  std::vector<File> files;
  for (const char* name : {"ledger.db", "ledger.db-last", "ledger.db-large/000001"}) {
    files.push_back({name, ReadFile(folder / name)});
  }
  return files;
}

void Damage(std::string_view input, std::vector<File>& files) {
  size_t total = 0;
  for (const File& file : files) total += file.bytes.size();
  for (; input.size() >= kEditBytes; input.remove_prefix(kEditBytes)) {
    const auto byte = [&](size_t i) { return static_cast<unsigned char>(input[i]); };
    size_t at = (byte(0) | byte(1) << 8 | byte(2) << 16) % total;
    File* file = files.data();
    for (; at >= file->bytes.size(); ++file) at -= file->bytes.size();
    file->bytes[at] = static_cast<char>(file->bytes[at] ^ input[3]);
  }
}

void CheckRow(uint64_t sequence, uint32_t batch, bool is_frame, std::string_view bytes) {
  FANMILL_CHECK(sequence >= 1 && sequence <= Rows().size(), "no such row was written");
  const Written& written = Rows()[sequence - 1];
  FANMILL_CHECK(batch == written.batch && is_frame == written.is_frame && bytes == written.bytes,
                "a row is what was written");
}

// As the daemon of the journal reads it. Returns how many rows are sound.
size_t ReadAsDaemon(const std::string& path, uint32_t batch) {
  absl::StatusOr<RowStore> store = RowStore::Open(path, "ledger", Durability::kOs);
  if (!store.ok()) return 0;
  size_t sound = 0;
  for (uint64_t from = 1; from != 0;) {
    const absl::StatusOr<RowStore::Page> page = store->Read(batch, from, kPageBytes);
    if (!page.ok()) return 0;
    uint64_t damaged = 0;
    for (const JournalRow& row : page->rows) {
      if (row.bytes.bytes.empty()) {
        ++damaged;
      } else {
        CheckRow(row.sequence, row.batch, row.is_frame, row.bytes.bytes);
        ++sound;
      }
    }
    FANMILL_CHECK(damaged <= page->damaged, "damage is reported");
    FANMILL_CHECK(page->next == 0 || page->next > from, "reading comes to an end");
    from = page->next;
  }
  return sound;
}

// As `fanmill verify` reads it.
size_t ReadAsVerifier(const std::string& path) {
  absl::StatusOr<verify::RowFile> file = verify::RowFile::Open(path, "ledger");
  if (!file.ok() || !file->Pin().ok()) return 0;
  size_t sound = 0;
  const absl::Status read = file->ReadRows([&](const verify::Row& row) {
    if (!row.sound) return;
    CheckRow(row.sequence, row.batch, row.is_frame, row.bytes);
    ++sound;
  });
  return read.ok() ? sound : 0;
}

}  // namespace

// Places all over the files, where nothing is flipped yet.
std::vector<std::string> Samples() {
  std::vector<std::string> samples;
  for (int at = 0; at < 0x10000; at += 997) {
    samples.push_back({static_cast<char>(at), static_cast<char>(at >> 8), '\0', '\0'});
  }
  return samples;
}

bool Holds(std::string_view input) {
  static const std::vector<File> whole = MakeFiles();
  static const TempDir folder;
  std::vector<File> files = whole;
  Damage(input, files);
  const std::string path = folder / "ledger.db";
  // A disk is slow where a file is replaced in place.
  for (const auto& old : std::filesystem::directory_iterator(folder / "")) {
    std::filesystem::remove_all(old);
  }
  std::filesystem::create_directories(folder / "ledger.db-large");
  for (const File& file : files) WriteFile(folder / file.name, file.bytes);
  const size_t sound = ReadAsVerifier(path);
  return ReadAsDaemon(path, 0) == Rows().size() && ReadAsDaemon(path, 1) == 3 &&
         sound == Rows().size();
}

}  // namespace fanmill::fuzz
