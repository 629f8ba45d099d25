#!/bin/sh
# --export selects and sets variables.
# Run: export A=1 B=$'two\nlines'
# Run: for list in ALL NONE A ALL,A=5 'A,C=x y=z,MISSING' C= 'ALL,C="x,y"'; do
# Run:   sbatch -W --export="$list" -o "with $list" job &
# Run: done; wait
# Expect: A=1 B=unset C=x y=z
echo "A=${A-unset} B=${B-unset} C=${C-unset}"
