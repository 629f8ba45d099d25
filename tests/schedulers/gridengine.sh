#!/bin/bash
# Runs the command as an ordinary user who manages a real Grid Engine. Its queue all.q has 8 slots, one pretended
# GPU and the parallel environment smp. TOOLS is the absolute path of a folder that keeps the downloads.
#   gridengine.sh TOOLS COMMAND...
# shellcheck source=tests/schedulers/isolate.sh
. "$(dirname "$0")/isolate.sh"
[ -d "$1/gridengine" ] ||
  debs "$1/gridengine" gridengine-{common,client,master,exec} libjemalloc2 libmunge2 libhwloc15 libdb5.3
isolate "$@"
tar -C "$1/gridengine" -c usr var etc | tar -C / -x --skip-old-files
export SGE_ROOT=/var/lib/gridengine SGE_CELL=default
share=/usr/share/gridengine tool=/usr/lib/gridengine common=$SGE_ROOT/default/common
mkdir -p $common /var/spool/gridengine/{spooldb,qmaster/job_scripts,execd} /run/gridengine
sed 's/sgeadmin/none/' $share/default-bootstrap >$common/bootstrap
echo head >$common/act_qmaster
# Without ENABLE_ADDGRP_KILL, qdel kills only the job's process group, and the worker must end its tasks itself.
sed -e 's|^mailer .*|mailer /bin/true|' -e 's/^load_report_time .*/load_report_time 00:00:05/' \
  -e 's/^execd_params .*/execd_params ENABLE_ADDGRP_KILL=false/' $share/default-configuration >"$W/global"
{
  $tool/spoolinit berkeleydb libspoolb /var/spool/gridengine/spooldb init
  $tool/spooldefaults configuration "$W/global"
  $tool/spooldefaults complexes $share/util/resources/centry
  $tool/spooldefaults usersets $share/util/resources/usersets
  $tool/spooldefaults managers root alice
  SGE_ND=1 $tool/sge_qmaster &
} >"$W/qmaster.log" 2>&1
within 30 qconf -as head

# configure OPTION NAME=VALUE...: changes these settings in the text on stdin, and passes it to qconf.
configure() {
  local setting
  cat >"$W/settings"
  for setting in "${@:2}"; do sed -i "s|^${setting%%=*} .*|${setting%%=*} ${setting#*=}|" "$W/settings"; done
  qconf "$1" "$W/settings" >>"$W/qconf.log" 2>&1 || { cat "$W/qconf.log" >&2 && false; }
}
qconf -ssconf | configure -Msconf schedule_interval=0:0:1
{ qconf -sc && echo 'gpu gpu INT <= YES JOB 0 0'; } | configure -Mc
# qconf shows the template of a parallel environment only to an editor.
{ EDITOR=/bin/cat qconf -ap smp 2>/dev/null || :; } | configure -Ap slots=9999
qconf -sq | configure -Aq qname=all.q hostlist=head slots=8 pe_list=smp load_thresholds=NONE notify=00:00:08 \
  tmpdir=/var/tmp complex_values=gpu=1
SGE_ND=1 $tool/sge_execd >"$W/execd.log" 2>&1 &
within 60 sh -c 'qstat -f | grep "all.q.*lx[^ ]* *$"'
as_user "${@:2}"
