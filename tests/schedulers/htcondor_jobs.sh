# shellcheck shell=bash
# The functions that scenario.sh needs for HTCondor.
all_jobs() { condor_q -allusers -af:j JobStatus; }
remove_job() { condor_rm "$1"; }
leftovers() { find "$W/node/execute" "$W/condor/spool" -name key; }
stored_text() {
  condor_q -long
  find "$W"/condor/{spool,log} "$W/node/log" -type f -exec cat {} +
}
trivial_job() {
  rm -f "$HOME/ran"
  condor_submit executable=/bin/echo output="$HOME/ran" stream_output=true should_transfer_files=YES - -queue 1 </dev/null
  until [ -s "$HOME/ran" ]; do sleep 0.02; done
}
