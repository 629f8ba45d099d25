#include "monitor/dashboard/live_page.h"

#include "monitor/dashboard/embedded.h"
#include "monitor/page/html.h"

namespace fanmill::dashboard {

std::string LivePage() {
  return page::Fill(
             "<!doctype html><html lang=en><head><meta charset=utf-8>"
             "<meta name=viewport content='width=device-width,initial-scale=1'>"
             "<link rel=icon href=data:,><title>Fanmill</title><style>{}{}</style></head>"
             "<body>{}<script>{}</script></body></html>\n",
             page::BaseStyle(), kLiveCss, kLiveBody, kLiveScript)
      .text();
}

std::string LivePagePolicy() {
  return page::SecurityPolicy(kLiveScriptHash).text() +
         ";connect-src 'self';img-src data:;frame-ancestors 'none'";
}

}  // namespace fanmill::dashboard
