#include "batch/submit/own_link.h"

#include <string>

#include "lib/client/connection.h"
#include "lib/net/address.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

std::string HostOfSink(client::Cluster& cluster) {
  const pb::CommandReply status = cluster.BriefStatus().value_or(pb::CommandReply());
  for (const pb::Member& member : status.members()) {
    if (member.role() == pb::SINK) return member.host();
  }
  return "";
}

}  // namespace

// A tunnel has a local address too, and two machines may have one name.
bool IsBesideSink(client::Cluster& cluster) {
  const absl::StatusOr<Address> sink =
      ParseEndpoint(cluster.connection().FindSink(false).value_or(""));
  return sink.ok() && (IsLocal(*sink) || OwnHostTowards(*sink).value_or("") == sink->host) &&
         HostOfSink(cluster) == HostName();
}

}  // namespace fanmill::cli
