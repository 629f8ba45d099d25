#include "monitor/page/html.h"

#include <cmath>

#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "lib/core/printable.h"
#include "monitor/page/embedded.h"

namespace fanmill::page {

Html::Html(double number) : text_(absl::StrFormat("%.2f", std::isfinite(number) ? number : 0)) {
  text_.erase(text_.find_last_not_of('0') + 1);
  if (text_.back() == '.') text_.pop_back();
}

Html& Html::operator+=(const Html& more) {
  text_ += more.text_;
  return *this;
}

Html Escape(std::string_view text, size_t bytes_max) {
  Html html;
  html.text_ = absl::StrReplaceAll(
      Printable(text, bytes_max),
      {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}, {"\"", "&quot;"}, {"'", "&#39;"}});
  return html;
}

Html UserText(std::string_view text, size_t bytes_max) {
  return Fill("<bdi>{}</bdi>", Escape(text, bytes_max));
}

Html FillIn(std::string_view pattern, std::initializer_list<Html> values) {
  Html html;
  for (const Html& value : values) {
    const size_t at = pattern.find("{}");
    html.text_.append(pattern.substr(0, at)).append(value.text_);
    pattern.remove_prefix(at + 2);
  }
  html.text_.append(pattern);
  return html;
}

Html SecurityPolicy(const char* script_hash) {
  return Fill(
      "default-src 'none';style-src 'unsafe-inline';script-src 'sha256-{}';base-uri 'none';"
      "form-action 'none'",
      script_hash);
}

Html BaseStyle() { return kBaseCss; }

}  // namespace fanmill::page
