# shellcheck shell=bash
# The functions that scenario.sh needs for Grid Engine.
all_jobs() { qstat -u '*' | sed 1,2d; }
remove_job() { qdel "$1"; }
leftovers() { find /var/tmp -maxdepth 1 -name '*.all.q'; }
stored_text() {
  qstat -j '*'
  find /var/spool/gridengine/execd -type f -readable -exec cat {} +
}
# qsub -sync would add the delay of its events.
trivial_job() {
  rm -f "$HOME/ran"
  qsub -b y -j y -o /dev/null touch "$HOME/ran"
  until [ -e "$HOME/ran" ]; do sleep 0.02; done
}
