#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# p2pos-lease-units: starts and stops the units that are bound to p2pos-lease@NAME.target (packaging/compat/README.md).
#
#   [--patient] TARGET P2POSCTL LEASE   the command of `lease run`: keeps TARGET active until SIGTERM
#   --backup TARGET                     its child: kills the units if the parent dies
#   TARGET                              ExecStopPost: kills the units that outlived `lease run`
#   --refuse TARGET                     p2pos-lease-guard@: reports a start without the lease, and undoes it
#
# --patient lets the units stop at their own pace while the lease is held. It requires a `lease run --stop-timeout`
# that is longer than PATIENCE_MS.
#
# The units run outside the process tree of `lease run`, which releases the lease as soon as that tree is empty. So two
# processes stay in the tree until the units have stopped, and either of them can stop the units alone.
set -uf

KILL_MS=1000        # the end of the stop margin is reserved for killing the units
STRAY_MS=2000       # between SIGTERM and SIGKILL for a unit that started without the lease
PATIENCE_MS=3600000 # the longest stop with --patient
GIVE_UP_MS=5000     # a process that survives SIGKILL for this long is blocked in the kernel

say() { echo "p2pos-lease-units: $*" >&2; }

# Sets `now`, in milliseconds. Unlike the date, the uptime is never stepped.
read_clock() {
  read -r now _ </proc/uptime
  now=$((${now%.*} * 1000 + (1${now#*.} - 100) * 10))
}

# Prints the unit names in list properties, one per line. systemctl quotes names that contain a backslash.
show_names() { # properties, units...
  properties=$1
  shift
  systemctl show --value -p "$properties" -- "$@" | tr ' ' '\n' | sed 's/"//g; s/\\\\/\\/g; /^$/d' | sort -u
}

# Sets `units` to those that depend on the target, and to their parts at any depth.
# shellcheck disable=SC2086 # one word per unit
find_units() {
  units=
  found=$(show_names BoundBy,RequiredBy,ConsistsOf,PropagatesStopTo "$target")
  while [ -n "$found" ]; do
    units="$units $found"
    found=$(show_names BoundBy,ConsistsOf,PropagatesStopTo $found | grep -vxF "$(printf '%s\n' "$target" $units)")
  done
}

# `is-active` would miss a unit that is deactivating. If systemd does not answer, the units count as running.
# shellcheck disable=SC2086 # one word per unit
any_running() {
  [ -n "$units" ] || return 1
  states=$(systemctl show --value -p ActiveState -- $units) || return 0
  printf '%s\n' "$states" | grep -qxvE 'inactive|failed|'
}

# An irreversible stop job cannot be cancelled by `systemctl start` or a timer.
# shellcheck disable=SC2086 # one word per unit
request_stop() { # job mode
  rm -f "$held"
  systemctl stop --no-block --job-mode="$1" -- "$target"
  find_units
  [ -z "$units" ] || systemctl stop --no-block --job-mode="$1" -- $units 2>/dev/null
}

# This also reaches processes that a stopped unit left behind (KillMode=process).
# shellcheck disable=SC2086 # one word per unit
kill_units() { [ -z "$units" ] || systemctl kill --signal=KILL -- $units 2>/dev/null; }

# Whether this process is sure of a full stop margin from now on. A suspended `lease run` no longer extends the
# deadline at which its helper kills this process, even though p2posd may still hold the lease.
has_full_margin() {
  [ "$mode" = --patient ] && grep -qs '^State:.[RS]' "/proc/${main_pid:-none}/status" &&
    "$p2posctl" -q --timeout 250ms health --lease "$lease" >/dev/null 2>&1
}

stop_units() { # milliseconds until SIGKILL, job mode
  read_clock
  began=$now
  kill_at=$((now + $1))
  request_stop "$2"
  while read_clock && [ "$now" -lt "$kill_at" ] && any_running; do
    if [ $((now - began)) -lt "$PATIENCE_MS" ] && has_full_margin; then kill_at=$((now + $1)); fi
    sleep 0.05
  done
  kill_units
  while any_running; do
    read_clock
    if [ "$now" -ge $((kill_at + GIVE_UP_MS)) ]; then
      say "units of $target are still running after SIGKILL"
      return 1
    fi
    sleep 0.05
    kill_units
  done
}

finish() {
  trap '' TERM INT HUP QUIT
  stop_units "$grace_ms" replace-irreversibly
  [ -z "$backup" ] || kill -s KILL -- "-$backup" "$backup" 2>/dev/null
  exit "$1"
}

# Sets `grace_ms` from the stop margin: the time between the SIGTERM and the SIGKILL of `lease run`.
find_grace() {
  state=$("$p2posctl" --json --timeout 1s lease show "$lease") || return 0
  left=$(printf '%s\n' "$state" | sed -n 's/.*"left_ms": *\([0-9]*\).*/\1/p')
  hard=$(printf '%s\n' "$state" | sed -n 's/.*"hard_ms": *\([0-9]*\).*/\1/p')
  margin=$((${hard:-0} - ${left:-0}))
  if [ "$margin" -ge "$KILL_MS" ]; then
    grace_ms=$((margin - KILL_MS))
  else
    say "warning: --stop-margin is below 1s, which may be too short to kill the units before the lease moves"
  fi
}

hold_target() {
  trap 'finish 0' TERM INT HUP QUIT
  find_grace
  # systemd 247 does not set this variable.
  main_pid=${SYSTEMD_EXEC_PID:-$(systemctl show --value -p MainPID "p2pos-lease@$lease.service")}
  # With another process name and session, one killall or one signal to the group does not end both.
  setsid sh "$0" --backup "$target" &
  backup=$!
  : >"$held" || finish 1
  # A guard that started a moment ago would stop the units again.
  systemctl stop "p2pos-lease-guard@$lease.service" 2>/dev/null
  systemctl start --no-block "$target" || finish 1
  wait "$backup"
  finish 1
}

# `lease run` sends SIGTERM to the whole tree when the lease ends, and also when the parent dies. A parent that has
# stopped the units kills this process.
back_up_parent() {
  trap : TERM INT HUP QUIT
  while sleep 3600 & wait $!; do :; done
  while [ -e "/proc/$PPID" ]; do sleep 0.05; done
  stop_units 0 replace-irreversibly
}

# A unit that a bound unit wants, and that is not bound itself, starts even though the start of the bound unit fails.
refuse_start() {
  ! systemctl is-active --quiet "$target" || return 0
  say "$target cannot start: this node does not hold the lease"
  find_units
  ! any_running ||
    say "stopping units that run without the lease; to keep them from starting, add BindsTo= and After=$target to each"
  stop_units "$STRAY_MS" replace
}

case ${1:-} in
  --*) mode=$1 && shift ;;
  *) mode= ;;
esac
target=${1:-}
held=/run/$target.held # the target asserts that this file exists
grace_ms=0
backup=
main_pid=
case $mode:$# in
  :3 | --patient:3) p2posctl=$2 lease=$3 && hold_target ;;
  :1) stop_units 0 replace-irreversibly ;;
  --backup:1) back_up_parent ;;
  --refuse:1) refuse_start ;;
  *) say "this program is run by p2pos-lease@NAME.service" && exit 64 ;;
esac
