#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# sources.sh [PATTERN…]: lists the project's files whose paths match a pattern, or all of them. A * also matches /.
#
# It does not use git, so a clone and a source archive give the same list, and new files count before they are added.
# It leaves out what the .gitignore files name, other build directories, and hidden directories except .ci.
set -eu
cd "$(dirname "$0")/../.."
[ $# -gt 0 ] || set -- '*'
patterns=$*
for pattern; do
  shift
  set -- "$@" -o -path "./$pattern"
done

files=$(find . -mindepth 1 \( -name .git -o -path './build*' -o -name node_modules -o -name __pycache__ \
  -o -type d -name '.*' ! -path ./.ci -o -name '*.o' -o -type f -name core \
  -o -path ./compile_commands.json -o -path ./tests/interop/rust/target -o -path ./tests/interop/rust/Cargo.lock \) -prune \
  -o ! -type d \( -false "$@" \) -printf '%P\n')
# A check of an empty list would pass.
[ -n "$files" ] || { echo "sources.sh: no file matches $patterns" >&2 && exit 1; }
printf '%s\n' "$files" | LC_ALL=C sort
