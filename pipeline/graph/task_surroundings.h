// Decides which variables and environments of the user count for the reuse of a task.
#ifndef FANMILL_PIPELINE_GRAPH_TASK_SURROUNDINGS_H_
#define FANMILL_PIPELINE_GRAPH_TASK_SURROUNDINGS_H_

#include <map>
#include <string>

#include "lib/client/name_lookup.h"
#include "pipeline/file/definition.h"
#include "pipeline/graph/module_folders.h"

namespace fanmill::pipeline {

// Returns true if the exported variable is an implied input of a script that names it.
bool CountsIfNamed(const std::string& name, const Definition& pipeline, const Settings& settings);

// Returns the time zone and the locale, which programs read without naming them. It leaves out
// their defaults, and two spellings of one locale give one value.
std::map<std::string, std::string> RegionalSettings(const client::NameLookup& lookup);

// Adds the packages that Python and R find by themselves, and the active environments for a program
// that does not show its needs.
void AddEnvironments(const client::NameLookup& lookup, const Settings& settings,
                     ModuleFolders& folders, client::Names& names);

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_GRAPH_TASK_SURROUNDINGS_H_
