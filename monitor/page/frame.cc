#include "monitor/page/frame.h"

#include "monitor/page/embedded.h"

namespace fanmill::page {

Html PageTop(const Html& name, const Html& top_line, const Verdict& verdict,
             const Html& more_style) {
  return Fill(
      "<!doctype html>\n<html lang=en><head><meta charset=utf-8>"
      "<meta name=viewport content='width=device-width,initial-scale=1'>\n"
      "<meta http-equiv=Content-Security-Policy content=\"{}\">\n"
      "<title>{}: {}</title>\n<style>{}\n{}{}</style></head>\n"
      "<body><header><div class=top>{}</div>\n"
      "<h1><svg class='sign {}' viewBox='0 0 20 20' aria-hidden=true><path d='{}'/></svg>{}</h1>\n",
      SecurityPolicy(kReportJsHash), name, verdict.headline, BaseStyle(), kReportCss, more_style,
      top_line, verdict.sign.style, verdict.sign.path, verdict.headline);
}

Html FindingsList(const std::vector<Finding>& findings) {
  Html items;
  for (const Finding& finding : findings)
    items += Fill("<li>{}</li>", Escape(finding.text, finding.text.size()));
  return items.empty() ? items
                       : Fill("<ol class=findings aria-label='Causes of the delay'>{}</ol>", items);
}

Html PageEnd(const Html& script) {
  return Fill(
      "<footer><div>Fanmill wrote this page. It is one file, which loads nothing and sends "
      "nothing.</div></footer>\n{}</body></html>\n",
      script);
}

}  // namespace fanmill::page
