#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# tidy.sh FILE…: runs clang-tidy with the compiler options in TIDY_FLAGS. `make lint-new` calls it with batches of
# files, because clang-tidy takes as long to start as to parse one.
#
# The static analyzer takes most of the time. The first pass therefore limits it to 5,000 states per function, and to
# the product. With fewer states it sees some functions without their callers, so a pass at the default depth must
# confirm a finding. TIDY_DEEP=1 runs only that pass, also for the tests.
#
# If P2POS_CACHE names a directory, a clean file is not checked again until one of the inputs in hash_inputs changes.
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

check_files() {
  ! is_clean_at_first "$@" || return 0
  bad=0
  for file; do
    ! is_clean_at_first "$file" || continue
    found=$(run_tidy "$file") || { printf '%s\n' "$found" && bad=1; }
  done
  return "$bad"
}

# Covers the file, every header that it includes, the options, the configuration and the version of clang-tidy.
# shellcheck disable=SC2046,SC2086 # lists of words
hash_inputs() { # file
  rule=$(gcc -M $TIDY_FLAGS "$1") &&
    sums=$(b2sum tests/lint/tidy.sh tests/lint/clang-tidy.yml $(printf '%s' "${rule#*:}" | tr -d '\134')) &&
    echo "$version ${TIDY_DEEP:-} $TIDY_FLAGS $sums" | b2sum -l 128 | cut -d ' ' -f 1
}

if [ -z "${P2POS_CACHE:-}" ]; then
  check_files "$@"
  exit
fi
version=$(clang-tidy --version) && mkdir -p "$P2POS_CACHE/tidy" || exit 1
changed="" hashes=""
for file; do
  hash=$(hash_inputs "$file") || exit 1
  [ -f "$P2POS_CACHE/tidy/$hash" ] || changed="$changed $file" hashes="$hashes $hash"
done
[ -n "$changed" ] || exit 0
# shellcheck disable=SC2086 # lists of words
check_files $changed && cd "$P2POS_CACHE/tidy" && touch $hashes
