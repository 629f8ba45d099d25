#!/bin/sh
# Writes the line "WORD COUNT TEXT" for each word of a text to letters/LETTER/TEXT.
set -eu
tr -cs '[:alpha:]' '\n' <"$1" | tr '[:upper:]' '[:lower:]' | grep '...' | grep -vxFf stop_words.txt | sort | uniq -c |
  TEXT=${1##*/} awk '{
    folder = "letters/" substr($2, 1, 1)
    if (!made[folder]++) system("mkdir -p " folder)
    print $2, $1, ENVIRON["TEXT"] > (folder "/" ENVIRON["TEXT"])
  }'
