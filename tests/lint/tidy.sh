#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# tidy.sh FILE…: runs clang-tidy with the compiler options in TIDY_FLAGS. `make lint-new` calls it with batches of
# files, because clang-tidy takes as long to start as to parse one.
#
# The static analyzer takes most of the time. The first pass therefore limits it to 5,000 states per function, and to
# the product. With fewer states it sees some functions without their callers, so a pass at the default depth must
# confirm a finding. TIDY_DEEP=1 runs only that pass, also for the tests.
set -u
cd "$(dirname "$0")/../.." || exit 1
[ $# -gt 0 ] || { echo "tidy.sh: no file was given" >&2 && exit 1; }

# shellcheck disable=SC2086 # a list of options
run_tidy() { clang-tidy --quiet --config-file=tests/lint/clang-tidy.yml "$@" -- $TIDY_FLAGS -Wno-error 2>&1; }
run_first_pass() {
  if printf '%s\n' "$@" | grep -qv '^tests/'; then
    run_tidy --extra-arg=-Xclang --extra-arg=-analyzer-config --extra-arg=-Xclang --extra-arg=max-nodes=5000 "$@"
  else
    run_tidy '--checks=-clang-analyzer-*' "$@"
  fi
}
is_clean_at_first() { [ -z "${TIDY_DEEP:-}" ] && run_first_pass "$@" >/dev/null; }

! is_clean_at_first "$@" || exit 0
bad=0
for file; do
  ! is_clean_at_first "$file" || continue
  found=$(run_tidy "$file") || { printf '%s\n' "$found" && bad=1; }
done
exit "$bad"
