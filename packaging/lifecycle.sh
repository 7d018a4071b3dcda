#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# p2pos-lifecycle: the steps of an installation or removal that the packages and install.sh share.
#
#   replace   stops and deletes a p2pos that install.sh has installed, because it would hide the package
#   relink    points the enablement links and drop-ins at this installation
#   start     starts the enabled units if /run/p2pos-installing exists; an upgrade does not create that file
#   stop      stops all units before the package is removed
#
# Enablement links and the drop-ins that guard a service's units are configuration. Only a purge deletes them, so
# every installation finds the node as the previous one left it. Each step can be repeated.
#
# Exit: 0, 64 for usage, or 1 if a step failed, as when a supervisor or p2posd did not stop, or a unit did not start.
set -eu

PREFIX=$(cd "$(dirname "$0")/../.." && pwd)
ETC=/etc/systemd/system
LOCAL_UNIT=/usr/local/lib/systemd/system/p2posd.service # install.sh puts it there for every prefix except /usr
TRIAL_UNIT=/run/systemd/system/p2posd.service           # of p2pos-update
INSTALLING=/run/p2pos-installing
OWN_PATHS='(bin/p2posd|bin/p2posctl|libexec/p2pos|share/doc/p2pos)'

say() { printf 'p2pos: %s\n' "$*"; }
die() {
  say "$*" >&2
  exit 1
}
has_systemd() { [ -d /run/systemd/system ]; }

# A Debian package must obey policy-rc.d.
invoke() { # start or stop, units
  has_systemd || return 0
  if [ -n "${DPKG_MAINTSCRIPT_PACKAGE:-}" ]; then deb-systemd-invoke "$@"; else systemctl "$@"; fi
}

# The daemon stops last, so that the leases are released. A guard refuses the request, and ends with its supervisor.
stop_units() {
  invoke stop 'p2pos-service@*' || die "a supervisor did not stop (see above); stop it, and try again"
  invoke stop 'p2pos-*' 2>/dev/null || true
  invoke stop p2posd.service || die "p2posd did not stop (see above); stop it, and try again"
}

# The package has taken over the file in /etc, and most files of the prefix /usr.
list_replaced_files() { # prefix
  if [ "$1" = /usr ]; then
    sed -nE '\#/install\.sh$|/p2pos-update\.|/man/.*\.[0-9]$#p' "$list"
  else
    grep -v -e '/$' -e '^/etc/' "$list" | grep -vxF -e "$list" -e "$LOCAL_UNIT"
  fi
}

replace() {
  old=/usr
  [ ! -f "$LOCAL_UNIT" ] || old=$(sed -n 's|^ExecStart=\(.*\)/bin/p2posd.*|\1|p' "$LOCAL_UNIT")
  list=$old/share/p2pos/installed
  [ -f "$list" ] || return 0
  say "replacing the programs that install.sh put in $old; the node keeps its identity, data and services"
  : >"$INSTALLING"
  stop_units
  ! grep -qs /p2pos-next/ "$TRIAL_UNIT" || rm -f "$TRIAL_UNIT" "$TRIAL_UNIT.d/zz-p2pos-next.conf"
  rm -rf "$old/libexec/p2pos-next" /var/lib/p2pos-update/trying /var/lib/p2pos-update/installing
  directories=$(sed -n 's|/$||p' "$list" | sort -r)
  list_replaced_files "$old" | xargs -r -d '\n' rm -f
  rm -f "$LOCAL_UNIT" "$list" # last, so that an interrupted run finds them again
  printf '%s\n' "$directories" | xargs -d '\n' rmdir 2>/dev/null || true
}

repair_links() {
  find "$ETC" -name 'p2pos*' -xtype l | while read -r link; do
    name=$(basename "$(readlink "$link")")
    for directory in /usr/local/lib /usr/lib /lib; do
      [ -e "$link" ] || [ ! -f "$directory/systemd/system/$name" ] || ln -sf "$directory/systemd/system/$name" "$link"
    done
  done
}

# Only the units of p2pos are rewritten. In other files, the path could be that of a container or another server.
repair_paths() {
  grep -rIsoE "(^|[[:space:]=\"':])[-+!@]*/[A-Za-z0-9._/+-]*/$OWN_PATHS\\b" "$ETC" /etc/p2pos /etc/cron* |
    sed -E 's|:[^/]*/+|:/|' | sort -u | while IFS=: read -r file path; do
    new=$PREFIX/$(printf '%s\n' "$path" | grep -oE "$OWN_PATHS\$")
    if [ -e "$path" ] || [ ! -e "$new" ]; then continue; fi
    case $file in
      "$ETC"/p2pos*)
        sed -i "s|$path|$new|g; s|^ExecPaths=${path%/p2posd} |ExecPaths=$PREFIX/bin |" "$file"
        say "changed $path to $new in $file"
        ;;
      *) say "warning: $file names $path, which is now $new" ;;
    esac
  done
}

relink() {
  [ -e "$INSTALLING" ] && [ -d "$ETC" ] || return 0
  repair_links
  repair_paths
  ! has_systemd || systemctl daemon-reload
}

# Starts what a boot would start. systemd keeps retrying a unit that fails.
start() {
  if [ -e "$INSTALLING" ] && [ -f /etc/p2pos/config.json ]; then
    for link in "$ETC"/multi-user.target.wants/p2pos[d-]* "$ETC"/timers.target.wants/p2pos-*; do
      [ ! -e "$link" ] || set -- "$@" "${link##*/}"
    done
  fi
  code=0
  [ $# -eq 0 ] || invoke start "$@" || code=$?
  rm -f "$INSTALLING"
  [ "$code" -eq 0 ] || die "an enabled unit did not start: see 'p2posctl doctor'"
}

stop() {
  stop_units
  for guard in "$ETC"/*.d/p2pos-*@????????.conf; do
    [ ! -f "$guard" ] || say "$(basename "${guard%.d/*}") belongs to a service, and cannot start without p2pos;" \
      "to allow that: rm '$guard' && systemctl daemon-reload"
  done
}

case ${1:-} in
  replace | relink | start | stop) "$1" ;;
  *)
    say "usage: p2pos-lifecycle replace|relink|start|stop" >&2
    exit 64
    ;;
esac
