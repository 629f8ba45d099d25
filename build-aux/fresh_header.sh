#!/bin/sh
# Runs a command of the compiler. If it writes GCC's precompiled header, deletes the old one first.
# ccache would take that file for an input. The new header would then differ from that of every other clone, and
# so would the key of each unit that uses it.
#   fresh_header.sh COMMAND...
previous=
for word; do
  case "$previous $word" in '-o '*.gch) rm -f "$word" ;; esac
  previous=$word
done
exec "$@"
