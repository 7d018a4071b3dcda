#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# newer.sh PATTERN…: lists the matching files that were added after the commit below. They must pass clang-tidy, ruff
# and mypy. Older files are exempt, also after a move. If the clone lacks that commit, the script lists no file and
# prints a warning.
set -eu
cd "$(dirname "$0")/../.."
SINCE=2af065aa3bff32b0f32dbe487de8bc6ef8c5d3c5

if ! git cat-file -e "$SINCE^{commit}" 2>/dev/null; then
  echo "lint: no file looked at by clang-tidy, ruff and mypy: that takes the history back to $(echo $SINCE | cut -c 1-7)" \
    "(a shallow clone gets it by: git fetch --unshallow)" >&2
  exit 0
fi
changed() {
  filter=$1
  shift
  git diff --relative --name-status --diff-filter="$filter" --find-renames -l0 "$SINCE" -- "$@"
}
# Git reports a moved file as deleted and added once more than half of it has changed. Such a pair is recognized
# by its file name and its top-level folder.
{ changed D && changed A "$@"; } | awk -F '\t' '
  { n = split($2, part, "/"); key = part[1] "/" part[n] }
  $1 == "D" { moved[key] = 1 }
  $1 == "A" && !(key in moved) { print $2 }'
