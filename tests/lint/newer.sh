#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# newer.sh PATTERN…: lists the matching files that must pass clang-tidy, ruff and mypy: all that are not in exempt.txt.
set -eu
cd "$(dirname "$0")/../.."
EXEMPT=tests/lint/exempt.txt

# A stale line would exempt the next file that gets this name.
bad=0
while read -r file; do
  case $file in '#'*) continue ;; esac
  [ -f "$file" ] || { echo "$EXEMPT: $file does not exist; change or remove its line" >&2 && bad=1; }
done <"$EXEMPT"

files=$(tests/lint/sources.sh "$@")
printf '%s\n' "$files" | grep -vxFf "$EXEMPT" || [ $? -eq 1 ]
exit "$bad"
