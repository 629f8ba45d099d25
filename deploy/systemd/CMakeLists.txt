# systemd's units, all from one template: four roles, each for the system and for the manager of a user.
foreach(role controller ventilator sink worker)
  string(TOUPPER ${role} ROLE)
  set(after "network.target fanmill-controller@%i.service")
  set(options "")
  set(role_settings UMask=0077 Environment=FANMILL_CONTROLLER=127.0.0.1:21000)
  if(role STREQUAL controller)
    set(after network.target)
    # After a crash too, the user's commands look for the next cluster.
    list(APPEND role_settings "ExecStopPost=rm -f \${FANMILL_STATE}/address")
    set(options "--listen \${FANMILL_CONTROLLER} --address-file \${FANMILL_STATE}/address ")
  elseif(role STREQUAL worker)
    string(APPEND after " fanmill-ventilator@%i.service fanmill-sink@%i.service")
    # Without OOMPolicy=, one task that runs out of memory stops the worker.
    set(role_settings OOMPolicy=continue)
    # Within TimeoutStopSec=, tasks that are still running go back to the cluster.
    set(options "--drain-timeout 60s ")
  endif()

  foreach(manager system user)
    if(manager STREQUAL system)
      set(state /var/lib/fanmill/%i)
      set(config /etc/fanmill)
      set(settings User=%i StateDirectory=fanmill/%i StateDirectoryMode=0700 ${role_settings})
      set(wanted_by multi-user.target)
      # A service waits only for local file systems by itself, but tasks may use files on NFS.
      set(mounts " remote-fs.target")
    else()
      set(state %h/.local/state/fanmill/systemd)
      set(config %h/.config/fanmill)
      set(settings ${role_settings})
      set(wanted_by default.target)
      set(mounts "")  # the manager of a user has no such target
    endif()
    list(JOIN settings "\n" settings)
    configure_file(fanmill.service.in ${PROJECT_BINARY_DIR}/share/systemd/${manager}/fanmill-${role}@.service
                   @ONLY)
  endforeach()
endforeach()
