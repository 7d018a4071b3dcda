#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# p2pos-restart-standbys: after an upgrade, restarts the supervisors that still run the replaced program, where that
# interrupts nothing. For the others it prints the command. The packages and install.sh run it.
#
# A standby that becomes the holder between the query and the restart hands the service over in order.
# Exit: 0, or 1 if a supervisor did not start again.
set -eu

ctl=$(dirname "$0")/../../bin/p2posctl

say() { printf 'p2pos: %s\n' "$*"; }
read_property() { systemctl show --value --property "$2" "$1"; } # unit, property

is_daemon_upgraded() {
  for field in version commit; do
    [ "$("$ctl" version --field "$field")" = "$("$ctl" version --field "daemon.$field" 2>/dev/null)" ] || return 1
  done
}

runs_replaced_program() { # unit
  readlink "/proc/$(read_property "$1" MainPID)/exe" | grep -q ' (deleted)$'
}

is_idle() { # unit
  case $(read_property "$1" StatusText) in
    standby* | 'not ready'* | backoff* | removed*) return 0 ;;
    *) return 1 ;;
  esac
}

[ -d /run/systemd/system ] || exit 0
code=0
for unit in $(systemctl list-units --plain --no-legend --state=running 'p2pos-service@*' | cut -d ' ' -f 1); do
  runs_replaced_program "$unit" || continue
  # This also respects an operator who has prevented restarts with policy-rc.d or --no-start.
  if ! is_daemon_upgraded; then
    say "the supervisors still run the old program; restart p2posd, and then run: $0"
    break
  elif ! is_idle "$unit"; then
    say "$unit is in use and still runs the old program; to restart it, with a handover: systemctl restart $unit"
  elif systemctl try-restart "$unit"; then
    say "restarted $unit, which is a standby"
  else
    code=1
  fi
done
exit "$code"
