// The pictures of the timeline: what the slots of one worker did, as an SVG element that stretches
// to the width of the page.
#ifndef FANMILL_MONITOR_PAGE_SLOT_PICTURES_H_
#define FANMILL_MONITOR_PAGE_SLOT_PICTURES_H_

#include <cstddef>
#include <vector>

#include "monitor/page/batch_view.h"
#include "monitor/page/html.h"

namespace fanmill::page {

// A row for each place, and a bar for each attempt. The attribute data-rows repeats the attempts
// for report.js. REQUIRES: batch.has_every_attempt.
Html AttemptPicture(const BatchView& batch, const WorkerView& worker, int row_pixels);

struct Film {
  std::vector<const pb::WorkerDetails*> workers;  // their films are added up
  uint64_t slots = 1;
  int pixels = 0;     // the height
  int stride = 1;     // this many steps of the film become one
  bool stays = true;  // the slots are there until the end
};

// A band whose height shows how many slots worked. REQUIRES: the details have a film.
Html FilmPicture(const BatchView& batch, const Film& film);

}  // namespace fanmill::page

#endif  // FANMILL_MONITOR_PAGE_SLOT_PICTURES_H_
