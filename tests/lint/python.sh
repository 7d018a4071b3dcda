#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# python.sh [FILE…]: ruff and mypy over these files. `tests/run` brings the two to build/tools; here a missing
# one is named and left out. mypy sees of other modules nothing: most of them say no types.
set -u
cd "$(dirname "$0")/../.." || exit 1
[ $# -gt 0 ] || { echo "skipped ruff and mypy: no file was given" && exit 0; }
PATH=$PWD/build/tools/bin:$PATH
export PYTHONPATH="$PWD/build/tools"
bad=0
skipped=0
count=$#
here() {
  command -v "$1" >/dev/null && return 0
  echo "skipped $1: not installed; tests/run tidy installs it when run as root"
  skipped=1
  return 1
}

if here ruff; then
  ruff check --quiet --no-cache --output-format concise --config tests/lint/ruff.toml "$@" || bad=1
fi
if here mypy; then
  mypy --cache-dir build/mypy --no-error-summary --explicit-package-bases --ignore-missing-imports --follow-imports skip \
    --check-untyped-defs --no-strict-optional --disable-error-code attr-defined --disable-error-code misc --disable-error-code var-annotated "$@" || bad=1
fi
[ "$bad" -eq 0 ] && [ "$skipped" -eq 0 ] && echo "python: new files are clean ($count)"
exit "$bad"
