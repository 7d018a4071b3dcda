#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# apt-packages.sh: installs those of the packages named that are missing, as install.sh and
# tests/run need it.
#
#   packaging/apt-packages.sh [--dry-run] PACKAGE…
#
# The packages of ngtcp2 are left out where APT has none that is new enough. The Makefile then builds that library.
#
# Exit: 0, 1 (apt failed), 64 (usage), 77 (needs root).
set -eu

NGTCP2_MIN=1.11
DRY_RUN=no

say() { printf '%s\n' "packages: $*"; }
die() { # exit code, message
  code=$1
  shift
  printf '%s\n' "packages: $*" >&2
  exit "$code"
}
run() {
  if [ "$DRY_RUN" = yes ]; then
    printf '  %s\n' "$*"
  else
    "$@"
  fi
}
run_quietly() {
  if [ "$DRY_RUN" = yes ]; then
    run "$@"
  else
    "$@" >/dev/null
  fi
}

is_new_enough() { [ -n "$1" ] && dpkg --compare-versions "$1" ge "$NGTCP2_MIN~"; }

installed_version() {
  # shellcheck disable=SC2016 # dpkg's variables, not the shell's
  found=$(dpkg-query -W -f '${db:Status-Abbrev} ${Version}' "$1" 2>/dev/null) || return 0
  case $found in ii*) printf '%s\n' "${found##* }" ;; esac
}

candidate() {
  LC_ALL=C apt-cache policy "$1" | sed -n 's/^  Candidate: //p' | grep -vx '(none)' || true
}

# The packages named that are not there, or too old.
missing_of() {
  for package in "$@"; do
    version=$(installed_version "$package")
    case $package in
      libngtcp2*) is_new_enough "$version" || ! is_new_enough "$(candidate "$package")" || printf ' %s' "$package" ;;
      *) [ -n "$version" ] || printf ' %s' "$package" ;;
    esac
  done
}

main() {
  case ${1:-} in
    --dry-run) DRY_RUN=yes && shift ;;
    -*) die 64 "unknown argument '$1'" ;;
  esac
  missing=$(missing_of "$@")
  [ -n "$missing" ] || return 0
  [ "$DRY_RUN" = yes ] || [ "$(id -u)" -eq 0 ] || die 77 "packages are missing; run as root to install them:$missing"
  run apt-get update -qq
  missing=$(missing_of "$@") # a new machine had no package lists, and so no candidate for ngtcp2
  say "installing$missing"
  # shellcheck disable=SC2086 # a list of words
  run_quietly env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing
}

main "$@"
