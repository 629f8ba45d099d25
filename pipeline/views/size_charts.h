// Draws the run times of each stage's tasks against the sizes of their inputs.
#ifndef FANMILL_PIPELINE_VIEWS_SIZE_CHARTS_H_
#define FANMILL_PIPELINE_VIEWS_SIZE_CHARTS_H_

#include "monitor/page/html.h"
#include "pipeline/views/phrases.h"

namespace fanmill::pipeline::views {

// Returns a section of the page, or nothing if no stage has points.
page::Html SizeCharts(const Summary& summary);

}  // namespace fanmill::pipeline::views

#endif  // FANMILL_PIPELINE_VIEWS_SIZE_CHARTS_H_
