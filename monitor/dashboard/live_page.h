// The reply to GET /: a page without any data. Its script reads /state and draws it.
#ifndef FANMILL_MONITOR_DASHBOARD_LIVE_PAGE_H_
#define FANMILL_MONITOR_DASHBOARD_LIVE_PAGE_H_

#include <string>

namespace fanmill::dashboard {

std::string LivePage();
// Its Content-Security-Policy: the page runs its own script, and connects only to its own server.
std::string LivePagePolicy();

}  // namespace fanmill::dashboard

#endif  // FANMILL_MONITOR_DASHBOARD_LIVE_PAGE_H_
