// The files that a task reads and writes in the pipeline's folder itself: watched ones, and all
// with scratch = false. kInvalidArgument is a failure of the task.
#ifndef FANMILL_PIPELINE_DRIVER_IN_PLACE_H_
#define FANMILL_PIPELINE_DRIVER_IN_PLACE_H_

#include <memory>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "pipeline/driver/flight.h"
#include "pipeline/driver/product_book.h"

namespace fanmill::pipeline {

// Removes the old products, and creates the folders of the new ones.
absl::Status ClearProductsInPlace(ProductBook& book, Flight& flight);
// Gives the flight its products, and records them, also after a failure. `inputs` is the result of
// CheckWatched. kDataLoss: a product has changed while no driver lived.
absl::Status TakeProductsInPlace(ProductBook& book, const client::Result& result,
                                 const absl::Status& inputs, const TransferWatch& watch,
                                 Flight& flight);
// Gives each product that has its old bytes its old time too.
void RestoreTimes(ProductBook& book, const Flight& flight);

// Returns an error if a file that the task has read in place has changed meanwhile.
// `checked` has the sets that were unchanged after the task had ended, and gets further ones.
using CheckedSets = std::set<std::shared_ptr<const FileSet>>;
absl::Status CheckWatched(const ProjectFolder& folder, const Flight& flight, CheckedSets& checked);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_IN_PLACE_H_
