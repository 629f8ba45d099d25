#!/bin/bash
# Usage: count.sh TEXT STOP_WORDS < FILE
# Writes the line "WORD COUNT TEXT" for each word of the file to letters/LETTER/TEXT.
set -euo pipefail
tr -cs '[:alpha:]' '\n' | tr '[:upper:]' '[:lower:]' | sort | uniq -c |
  TEXT=$1 STOP_WORDS=$2 awk '
  BEGIN { while ((getline word < ENVIRON["STOP_WORDS"]) > 0) stop[word] }
  length($2) > 2 && !($2 in stop) {
    folder = "letters/" substr($2, 1, 1)
    if (!made[folder]++) system("mkdir -p " folder)
    print $2, $1, ENVIRON["TEXT"] > (folder "/" ENVIRON["TEXT"])
  }'
