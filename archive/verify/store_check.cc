#include "archive/verify/store_check.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "archive/verify/task_bits.h"
#include "lib/core/printable.h"
#include "lib/core/task_set.h"
#include "lib/core/validate.h"
#include "lib/transfer/pieces.h"

namespace fanmill::verify {
namespace {

constexpr size_t kPathShownMax = 200;

bool ParseStoreRow(const Row& row, google::protobuf::MessageLite& message) {
  return row.sound && message.ParseFromArray(row.bytes.data(), static_cast<int>(row.bytes.size()));
}

}  // namespace

void StoreCheck::Take(const Row& row) {
  if (row.sequence == first_gap_) ++first_gap_;
  if (row.sound && row.batch == kPieceRows) TakePiece(row);
  if (row.sound && row.batch == kStoreRecordRows) TakeRecord(row);
}

void StoreCheck::TakePiece(const Row& row) {
  pb::Piece piece;
  if (ParseStoreRow(row, piece) && UnpackPiece(piece).has_value()) {
    pieces_[piece.name()].row = row.sequence;
    return;
  }
  findings_.Add({Rule::kPiece, File::kLedger, row.sequence, 0, std::nullopt,
                 "this piece of a file does not match its SHA-256"});
}

void StoreCheck::TakeRecord(const Row& row) {
  pb::StoreRecord record;
  if (!ParseStoreRow(row, record) || record.fact_case() == pb::StoreRecord::FACT_NOT_SET) {
    return findings_.Add({Rule::kUnreadable, File::kLedger, row.sequence, 0, std::nullopt,
                          "the record of the store cannot be decoded"});
  }
  if (record.held().is_delivered()) delivered_.emplace(record.batch(), record.held().task());
  if (record.has_stored()) pieces_[record.stored().name()].index_row = row.sequence;
  for (size_t i = 0; i < record.held().names().size() / kPieceNameBytes; ++i) {
    pieces_[std::string(PieceName(record.held().names(), i))].is_held = true;
  }
}

// A crash may leave a piece without its index row, or an index row without its piece and holds.
void StoreCheck::CheckIndex() {
  for (const auto& [name, piece] : pieces_) {
    if (piece.index_row == 0 || piece.is_stored() || !piece.is_held) continue;
    findings_.Add({Rule::kPiece, File::kLedger, piece.index_row, 0, std::nullopt,
                   "the store lists a piece of a file here, but the row before does not have it"});
  }
}

absl::Status StoreCheck::CheckResults(uint32_t batch, uint64_t closed_row) {
  TaskBits succeeded;
  pb::Envelope envelope;
  const auto check = [&](const Row& row) {
    if (!row.is_frame || (closed_row != 0 && row.sequence > closed_row)) return;
    const bool has_results = ParseStoreRow(row, envelope) && envelope.has_results();
    if (!has_results || WhyInvalid(envelope.results()) != nullptr) return;
    const pb::ResultChunk& chunk = envelope.results();
    ForEachTask(chunk.tasks(), [&](uint64_t index, uint64_t task) {
      const int at = static_cast<int>(index);
      if (succeeded.Has(task) || (!chunk.status().empty() && chunk.status(at) != pb::OK)) return;
      succeeded.Add(task);
      if (at < chunk.attachment_size()) CheckAttachment(row, task, chunk.attachment(at));
    });
  };
  read_.Update(ledger_.ReadRows(check, batch));
  return read_;
}

void StoreCheck::CheckAttachment(const Row& result, uint64_t task, const std::string& bytes) {
  const auto lost = [&](const std::string& what) {
    findings_.Add(Rule::kPiece, File::kLedger, result,
                  what + " is lost, or was not stored before this result", task);
  };
  const std::optional<pb::Attachment> attachment = ParseAttachment(bytes);
  if (!attachment.has_value()) return lost("the attachment");
  const bool is_delivered = delivered_.contains({result.batch, task});  // Only its list must stay.
  if (!is_delivered && !Has(attachment->value(), result.sequence, nullptr)) lost("the value");
  std::string text;
  const std::optional<pb::FileList> list =
      Has(attachment->files(), result.sequence, &text) ? ParseFileList(text) : std::nullopt;
  if (!list.has_value()) return lost("the list of returned files");
  for (const pb::FileEntry& file : list->files()) {
    if (is_delivered || Has(file.content(), result.sequence, nullptr)) continue;
    lost(absl::StrCat("the returned file '", Printable(file.path(), kPathShownMax), "'"));
  }
}

// Returns true if all pieces of the content are stored, and appends them to `bytes` unless that is
// null. A later row counts only if a row before the result is gone: the store deletes a damaged
// piece, and the next upload brings it again.
bool StoreCheck::Has(const pb::Content& content, uint64_t result_row, std::string* bytes) {
  if (IsInline(content)) {
    if (bytes != nullptr) *bytes += content.name();
    return true;
  }
  std::string names;
  if (!Has(IndexOf(content), result_row, &names)) return false;
  for (size_t i = 0; i < names.size() / kPieceNameBytes; ++i) {
    const auto found = pieces_.find(PieceName(names, i));
    if (found == pieces_.end() || !found->second.is_stored()) return false;
    if (found->second.row > result_row && first_gap_ > result_row) return false;
    if (bytes == nullptr) continue;
    const auto append = [&](const Row& row) {
      pb::Piece piece;
      if (ParseStoreRow(row, piece)) *bytes += UnpackPiece(std::move(piece)).value_or("");
    };
    read_.Update(ledger_.ReadRows(append, kPieceRows, found->second.row));
  }
  return bytes == nullptr || bytes->size() == content.size();
}

}  // namespace fanmill::verify
