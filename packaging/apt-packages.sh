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
LOCK_SECONDS=600
DRY_RUN=no

say() { printf '%s\n' "packages: $*"; }
die() { # exit code, message
  code=$1
  shift
  printf '%s\n' "packages: $*" >&2
  exit "$code"
}

# APT's DPkg::Lock::Timeout does not cover the locks of its lists and downloads, which automatic updates also take.
run_apt() { # arguments of apt-get
  if [ "$DRY_RUN" = yes ]; then
    printf '  apt-get %s\n' "$*"
    return
  fi
  waited=0
  while :; do
    status=0
    errors=$(DEBIAN_FRONTEND=noninteractive LANGUAGE=C apt-get "$@" 2>&1 >/dev/null) || status=$?
    [ "$status" -ne 0 ] || break
    lock=$(printf '%s\n' "$errors" | sed -n 's/^E: Could not get lock //p')
    [ -n "$lock" ] || break
    [ "$waited" -lt "$LOCK_SECONDS" ] || die 1 "timed out after $LOCK_SECONDS s waiting for $lock"
    [ "$waited" -gt 0 ] || say "waiting up to $LOCK_SECONDS s for $lock"
    sleep 1
    waited=$((waited + 1))
  done
  [ -z "$errors" ] || printf '%s\n' "$errors" >&2
  return "$status"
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
  run_apt update -qq || say "a package source has failed (see above); continuing with the others"
  missing=$(missing_of "$@") # a new machine had no package lists, and so no candidate for ngtcp2
  [ -n "$missing" ] || return 0
  say "installing$missing"
  # shellcheck disable=SC2086 # a list of words
  run_apt install -y -qq --no-install-recommends $missing
}

main "$@"
