#include "lib/flags/man_page.h"

#include <iterator>
#include <memory>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "lib/flags/option_text.h"
#include "lib/flags/text_blocks.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

constexpr const char* kDaemons[] = {"fanmill-controller", "fanmill-ventilator", "fanmill-sink",
                                    "fanmill-worker", "fanmill-relay"};

using Words = std::vector<std::string>;

Words Split(const std::string& text, const char* between) { return absl::StrSplit(text, between); }

// Text as it is: what stands on a page can be copied into a shell.
std::string Roff(const std::string& text) {
  std::string roff = absl::StrReplaceAll(text, {{"\\", "\\e"},
                                                {"-", "\\-"},
                                                {"'", "\\(aq"},
                                                {"`", "\\(ga"},
                                                {"^", "\\(ha"},
                                                {"~", "\\(ti"},
                                                {"\n.", "\n\\&."}});
  return roff.starts_with('.') ? "\\&" + roff : roff;
}

std::string Bold(const std::string& text) { return absl::StrCat("\\fB", Roff(text), "\\fR"); }
std::string Italic(const std::string& text) { return absl::StrCat("\\fI", Roff(text), "\\fR"); }

std::string Section(const std::string& heading, const std::string& body) {
  if (body.empty()) return "";
  return absl::StrCat(".SH ", absl::AsciiStrToUpper(heading), "\n",
                      absl::StripPrefix(body, ".PP\n"));
}

std::string Subsection(const std::string& heading, const std::string& body) {
  return body.empty() ? "" : absl::StrCat(".SS ", Roff(heading), "\n", body);
}

std::string Paragraph(const std::string& text) { return absl::StrCat(".PP\n", Roff(text), "\n"); }

std::string Item(const std::string& tag, const std::string& text) {
  return absl::StrCat(".TP\n", tag, "\n", Roff(text), "\n");
}

// Lines stay as they are, but for what stands beside a command, which would make it too long.
std::string Example(const std::string& lines) {
  std::string body;
  for (const std::string& line : Split(lines, "\n")) {
    const size_t gap = line.find("  ");
    absl::StrAppend(&body, line.substr(0, gap), "\n");
    if (gap == line.npos) continue;
    const size_t beside = line.find_first_not_of(" #", gap);
    absl::StrAppend(&body, "    # ", line.substr(beside), "\n");
  }
  return absl::StrCat(".PP\n.nf\n", Roff(body), ".fi\n");
}

// The first clause of what it says about itself, as it goes on from "fanmill-run - ".
std::string Purpose(const std::string& about) {
  std::string purpose = about.substr(0, about.find_first_of(".:;"));
  absl::StrReplaceAll({{"\n", " "}}, &purpose);
  if (absl::StartsWith(purpose, "Fanmill ")) return purpose.substr(purpose.find(' ') + 1);
  purpose[0] = absl::ascii_tolower(static_cast<unsigned char>(purpose[0]));
  return purpose;
}

std::string Synopsis(const CommandSpec& app) {
  const std::string name = FullNameOf(app, " ");
  return absl::StrCat(Bold(name), Roff(UsageOf(app).substr(name.size())), "\n");
}

std::string Description(const CommandSpec& app) {
  std::string roff;
  for (const std::string& text : {app.about, app.footer}) {
    for (const TextBlock& block : BlocksOf(text)) {
      const bool elsewhere = !block.heading.empty() || block.text.starts_with(kExitCodes);
      if (!elsewhere) absl::StrAppend(&roff, Paragraph(block.text));
    }
  }
  return roff;
}

std::string OptionItem(const Option& option) {
  const auto bold = [](std::string* out, const std::string& name) { *out += Bold(name); };
  std::string tag =
      option.IsPositional() ? Italic(option.Name()) : absl::StrJoin(option.names, ", ", bold);
  const std::string& value = option.value_name;
  if (!value.empty() && !option.IsPositional()) absl::StrAppend(&tag, " ", Italic(value));
  return Item(tag, TextOf(option, Detail::kFull));
}

std::string OptionItems(const std::vector<const Option*>& options) {
  std::string items;
  for (const Option* option : options) absl::StrAppend(&items, OptionItem(*option));
  return items;
}

std::string Options(const CommandSpec& app) {
  std::string groups;
  for (const char* group : kOptionGroups) {
    absl::StrAppend(&groups, Subsection(group, OptionItems(OptionsOf(app, group))));
  }
  return groups;
}

std::string Commands(const CommandSpec& app) {
  std::string groups;
  for (const CommandGroup& group : CommandsOf(app)) {
    std::string items;
    for (const CommandSpec* command : group.commands) {
      absl::StrAppend(&items, Item(Bold(FullNameOf(*command, "-")) + "(1)", BriefOf(*command)));
    }
    absl::StrAppend(&groups, Subsection(group.heading, items));
  }
  return groups;
}

// Lists of the footer, such as "{}  the value". A line with more indentation continues an item.
std::string Lists(const CommandSpec& app) {
  std::string roff;
  for (const TextBlock& block : BlocksOf(app.footer)) {
    if (block.heading.empty() || block.heading == kExamplesHeading) continue;
    std::string items;
    for (const std::string& line : Split(block.text, "\n")) {
      const std::string text(absl::StripAsciiWhitespace(line));
      const size_t gap = line.starts_with(' ') ? 0 : text.find("  ");
      if (gap == 0) {
        items.back() = ' ';
        absl::StrAppend(&items, Roff(text), "\n");
      } else {
        absl::StrAppend(&items, Item(Bold(text.substr(0, gap)),
                                     std::string(absl::StripAsciiWhitespace(text.substr(gap)))));
      }
    }
    absl::StrAppend(&roff, Section(block.heading, items));
  }
  return roff;
}

// Those of the command itself, or else those that all commands have.
std::string ExitCodes(const CommandSpec& app) {
  for (const CommandSpec* level = &app; level != nullptr; level = level->parent) {
    for (const TextBlock& block : BlocksOf(level->footer)) {
      if (block.text.starts_with(kExitCodes)) return block.text.substr(sizeof(kExitCodes) - 1);
    }
  }
  return "";
}

// "0 ok, 1 a task failed, ... 128+N killed by signal N, the second one."
std::string ExitStatus(const CommandSpec& app) {
  std::string items;
  std::string codes = ExitCodes(app);
  if (codes.ends_with('.')) codes.pop_back();
  Words entries;
  for (const std::string& piece : Split(codes, ", ")) {
    if (!piece.empty() && absl::ascii_isdigit(static_cast<unsigned char>(piece[0]))) {
      entries.push_back(piece);
    } else if (!entries.empty()) {
      absl::StrAppend(&entries.back(), ", ", piece);
    }
  }
  for (const std::string& entry : entries) {
    const size_t space = entry.find(' ');
    absl::StrAppend(&items, Item(Bold(entry.substr(0, space)), entry.substr(space + 1)));
  }
  return items;
}

std::string Examples(const CommandSpec& app) {
  std::string roff;
  for (const TextBlock& block : BlocksOf(app.footer)) {
    if (block.heading == kExamplesHeading) absl::StrAppend(&roff, Example(block.text));
  }
  return roff;
}

std::string SeeAlso(const CommandSpec& app) {
  const CommandSpec* top = app.parent == nullptr ? &app : app.parent;
  Words pages = {"fanmill"};
  for (const CommandSpec* command : ListedCommandsOf(*top)) {
    pages.push_back(FullNameOf(*command, "-"));
  }
  pages.insert(pages.end(), std::begin(kDaemons), std::end(kDaemons));
  Words others;
  for (const std::string& page : pages) {
    if (page != FullNameOf(app, "-")) others.push_back(Bold(page) + "(1)");
  }
  return absl::StrJoin(others, ",\n") + "\n";
}

}  // namespace

// Without a date: the same definitions make the same page. Without hyphenation: what is to be typed
// stays whole.
std::string ManPage(const CommandSpec& app) {
  const std::string name = FullNameOf(app, "-");
  const std::string page = absl::StrCat(
      ".TH ", absl::AsciiStrToUpper(Roff(name)), " 1 \"\" \"Fanmill ", Version(),
      "\" \"Fanmill\"\n.nh\n.ad l\n",
      Section("Name", absl::StrCat(Roff(name), " \\- ", Roff(Purpose(app.about)), "\n")),
      Section("Synopsis", Synopsis(app)), Section("Description", Description(app)),
      Section("Commands", Commands(app)), Section("Arguments", OptionItems(PositionalsOf(app))),
      Section("Options", Options(app)), Lists(app), Section("Exit status", ExitStatus(app)),
      Section(kExamplesHeading, Examples(app)), Section("See also", SeeAlso(app)));
  return page;
}

void AddManPageFlag(CommandSpec& app) {
  Option* flag = app.Add("--man-page", Option::Takes::kNothing)->Group(kUnlisted);
  flag->reply = [](const CommandSpec& chosen, const std::string& value) { return ManPage(chosen); };
}

}  // namespace fanmill
