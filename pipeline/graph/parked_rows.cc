#include "pipeline/graph/parked_rows.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "lib/journal/crc32c.h"
#include "pipeline/graph/project_folder.h"

namespace fanmill::pipeline {
namespace {

// The successes in an older folder itself still serve for reuse.
constexpr ptrdiff_t kParkedUrlsMax = 16;

}  // namespace

uint64_t MarkOfUrl(const RemoteFolder* folder) {
  return folder == nullptr ? 0 : uint64_t{folder->url().size()} << 32 | Crc32c(folder->url());
}

// The row of an older version has no URL, but the stamp of a published object covers it.
bool ParkedRows::Park(const rows::File& file, const Remotes& remotes) {
  const std::string& path = file.path();
  if (file.url() != 0) {
    if (file.url() == MarkOfUrl(RemoteFolderOf(remotes(), path))) return false;
  } else if (file.has_object() && !file.stamp().empty()) {
    const RemoteFolder* const folder = RemoteFolderOf(remotes(), path);
    if (folder == nullptr || static_cast<uint64_t>(file.stamp(0)) == InodeOfObject(*folder, path)) {
      old_paths_.erase(path);
      return false;
    }
    old_paths_.insert(path);
  } else {
    return false;
  }
  rows::RecordRow row;
  *row.add_files() = file;
  Put(path, file.url(), row);
  return true;
}

bool ParkedRows::Park(const rows::Success& success, const Remotes& remotes) {
  uint64_t other = 0;
  for (const rows::Url& url : success.urls()) {
    if (url.mark() != MarkOfUrl(RemoteFolderOf(remotes(), url.folder()))) other = url.mark();
  }
  const auto is_old = [this](const rows::Hashed& each) { return old_paths_.contains(each.name()); };
  if (other == 0 && (!success.urls().empty() || old_paths_.empty() ||
                     std::ranges::none_of(success.products(), is_old)))
    return false;
  // The name keeps the successes that Successes would keep.
  std::string name = absl::StrCat(success.id(), "\n", success.key().empty() ? "void" : "");
  for (const rows::Url& url : success.urls()) absl::StrAppend(&name, "\n", url.mark());
  for (const rows::Hashed& product : success.products())
    absl::StrAppend(&name, "\n", product.name());
  rows::RecordRow row;
  row.set_success(success.SerializeAsString());
  Put(Digest::Of({name}).text(), other, row);
  return true;
}

void ParkedRows::ForEachRecent(absl::FunctionRef<void(const rows::Success&)> visit) const {
  rows::RecordRow row;
  rows::Success success;
  for (auto next = rows_.upper_bound({true, history_end_}); next != rows_.end(); ++next) {
    if (row.ParseFromString(next->second.bytes) && success.ParseFromString(row.success()))
      visit(success);
  }
}

void ParkedRows::List(absl::FunctionRef<void(std::string_view)> take) const {
  std::map<uint64_t, uint64_t, std::greater<>> urls;
  for (const auto& [url, number] : last_uses_) urls[number] = url;
  std::unordered_set<uint64_t> kept;
  for (auto next = urls.begin(); next != urls.end() && std::ssize(kept) < kParkedUrlsMax; ++next)
    kept.insert(next->second);
  for (const auto& [place, row] : rows_) {
    if (kept.contains(row.url)) take(row.bytes);
  }
}

void ParkedRows::Put(const std::string& name, uint64_t url, const rows::RecordRow& row) {
  const bool is_success = row.files().empty();
  uint64_t& number = numbers_[absl::StrCat(is_success, url, " ", name)];
  rows_.erase({is_success, number});
  last_uses_[url] = number = ++count_;
  rows_[{is_success, number}] = {url, row.SerializeAsString()};
}

}  // namespace fanmill::pipeline
