// Html: markup that is safe to write into a page. It comes from literals of the program, from
// numbers, and from Escape(). A std::string does not convert to it, so the compiler rejects user
// text that has not passed Escape().
//
// It does not check that the literals are well-formed HTML.
#ifndef FANMILL_MONITOR_PAGE_HTML_H_
#define FANMILL_MONITOR_PAGE_HTML_H_

#include <concepts>
#include <cstddef>
#include <initializer_list>
#include <string>
#include <string_view>

namespace fanmill::page {

class Html {
 public:
  Html() = default;
  // REQUIRES: `literal` is a constant of the program.
  Html(const char* literal) : text_(literal) {}  // NOLINT(google-explicit-constructor)
  template <std::integral Number>
  Html(Number number) : text_(std::to_string(number)) {}  // NOLINT(google-explicit-constructor)
  // At most two decimals, for coordinates. A number that is not finite becomes 0.
  Html(double number);  // NOLINT(google-explicit-constructor)

  Html& operator+=(const Html& more);
  bool empty() const { return text_.empty(); }
  const std::string& text() const { return text_; }

 private:
  friend Html Escape(std::string_view text, size_t bytes_max);
  friend Html FillIn(std::string_view pattern, std::initializer_list<Html> values);

  std::string text_;
};

// The only way of user text into a page, for elements and for quoted attributes. Escapes & < > " ',
// and shows control characters, direction marks and invalid UTF-8 as \xNN. Cuts the text to
// `bytes_max` bytes before it escapes.
Html Escape(std::string_view text, size_t bytes_max);

// Escape() inside <bdi>, so that right-to-left text cannot reorder the sentence around it.
Html UserText(std::string_view text, size_t bytes_max);

// A literal with one {} for each of `kValues` values. Another count does not compile.
template <size_t kValues>
struct Pattern {
  consteval Pattern(const char* literal) : text(literal) {  // NOLINT(google-explicit-constructor)
    size_t found = 0;
    for (size_t at = text.find("{}"); at != text.npos; at = text.find("{}", at + 2)) ++found;
    if (found != kValues) WrongNumberOfValues();
  }
  static void WrongNumberOfValues();  // not constexpr
  std::string_view text;
};

Html FillIn(std::string_view pattern, std::initializer_list<Html> values);  // use Fill()

// Fill("<b>{}</b> has {} slots", UserText(name, 40), 6)
template <typename... Values>
Html Fill(Pattern<sizeof...(Values)> pattern, const Values&... values) {
  return FillIn(pattern.text, {Html(values)...});
}

// A Content-Security-Policy that allows inline styles and one inline script, and nothing else.
// `script_hash` comes from build-aux/embed.cmake.
Html SecurityPolicy(const char* script_hash);

// base.css: the colours of both themes, text, tables, axes, and the marks of a timeline.
Html BaseStyle();

}  // namespace fanmill::page

#endif  // FANMILL_MONITOR_PAGE_HTML_H_
