#!/bin/bash
# Runs the command as the ordinary user of a personal HTCondor pool with 8 CPUs and one pretended GPU. The jobs cannot
# see the user's home folder. The pool has no cgroups, so it enforces no memory limit.
# Debian 12 has no HTCondor, and conda-forge's has no daemons. So the command sees the /usr of a Debian 13.
# TOOLS is the absolute path of a folder that keeps the downloads.
#   htcondor.sh TOOLS COMMAND...
# shellcheck source=tests/schedulers/isolate.sh
. "$(dirname "$0")/isolate.sh"
if [ ! -d "$1/condor" ]; then
  require debootstrap
  # shellcheck disable=SC2016  # apt-get expands it
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | sed -n 1p)
  rm -rf "$1/condor.new"
  mkdir -p "$1"
  # With --download-only, no script of a package runs.
  debootstrap --download-only --variant=minbase --include=condor,libzmq5,procps trixie "$1/condor.new" "$mirror" >/dev/null
  for deb in "$1"/condor.new/var/cache/apt/archives/*.deb; do
    dpkg -x "$deb" "$1/condor.new"
    rm "$deb"
  done
  ln -s mawk "$1/condor.new/usr/bin/awk"
  mv "$1/condor.new" "$1/condor"
fi
isolate "$@"
mount --bind -o ro "$1/condor/usr" /usr
export CONDOR_CONFIG=$W/condor_config
install -d -o alice "$W"/{condor,node}/{,log,spool,execute,lock,run}
cat >"$CONDOR_CONFIG" <<END
RELEASE_DIR = /usr
LIBEXEC = \$(RELEASE_DIR)/libexec/condor
LOCAL_DIR = $W/condor
LOCK = \$(LOCAL_DIR)/lock
RUN = \$(LOCAL_DIR)/run
CONDOR_HOST = head
NETWORK_INTERFACE = 10.99.0.1
DAEMON_LIST = MASTER COLLECTOR NEGOTIATOR SCHEDD
# The startd runs apart from the master, in a mount namespace without the home folder.
USE_SHARED_PORT = false
SEC_USE_FAMILY_SESSION = false
SEC_DEFAULT_AUTHENTICATION_METHODS = FS
$(printf 'ALLOW_%s = *\n' READ WRITE DAEMON NEGOTIATOR ADMINISTRATOR)
use FEATURE : PartitionableSlot
NUM_CPUS = 8
MEMORY = 16384
MACHINE_RESOURCE_GPUs = GPU-1a2b3c4d
ENVIRONMENT_FOR_AssignedGPUs = GPU_DEVICE_ORDINAL=/(CUDA|OCL)//  CUDA_VISIBLE_DEVICES=/CUDA//
ENVIRONMENT_VALUE_FOR_UnAssignedGPUs = 10000
NEGOTIATOR_INTERVAL = 2
NEGOTIATOR_CYCLE_DELAY = 1
NEGOTIATOR_MIN_INTERVAL = 1
SCHEDD_MIN_INTERVAL = 1
SCHEDD_INTERVAL = 5
PERIODIC_EXPR_INTERVAL = 2
UPDATE_INTERVAL = 5
SUBMIT_REQUEST_MISSING_UNITS = error
MAX_JOBS_PER_OWNER = 100
RUNBENCHMARKS = false
# The pool sends no reports or mail, runs no probes, and leaves the machine unchanged.
CONDOR_DEVELOPERS = NONE
CONDOR_DEVELOPERS_COLLECTOR = NONE
MAIL = /bin/true
ENABLE_KERNEL_TUNING = false
ENABLE_URL_TRANSFERS = false
BASE_CGROUP =
DOCKER =
SINGULARITY =
END
ln -s condor/log/MasterLog "$W/master.log"
ln -s node/log/StartLog "$W/startd.log"
as_user condor_master -f >"$W/start.log" 2>&1 &
within 60 as_user sh -c 'condor_q && condor_status'
export -f as_user
# shellcheck disable=SC2016  # the inner shell expands the variable
_CONDOR_LOCAL_DIR=$W/node unshare -m -w / bash -ec 'mount -t tmpfs -o ro none "$W/home"; as_user condor_startd -f' \
  >"$W/node.log" 2>&1 &
export -fn as_user
within 60 as_user sh -c 'condor_status -af Name | grep slot'
as_user "${@:2}"
