#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# p2pos-upgrade-check BINDIR [ROOT]: refuses an upgrade to this version that would meet what it no longer supports, and
# names the steps to take. BINDIR has the installed programs. ROOT is for tests, and precedes /etc, /run and /proc.
#
# install.sh and the updater run it before they replace anything. The packages have it inside their preinst, so it must
# contain no percent sign. What cannot be asked, such as a stopped p2posd, is no obstacle: the upgrade may be the repair.
#
# Exit: 0, or 1 if the upgrade must not proceed.
set -eu

OLDEST=20270104-2200
VERSION_FORM='20[0-9]{6}-[0-9]{4}'
bindir=$1
root=${2:-}

# Filters lines that begin with a version.
keep_too_old() { { cat && echo "$OLDEST"; } | LC_ALL=C sort | sed "/^$OLDEST/,\$d"; }

list_running() { # pattern of units
  [ -d "$root/run/systemd/system" ] || return 0
  LC_ALL=C systemctl list-units --plain --no-legend --state=running "$1" 2>/dev/null | cut -d ' ' -f 1
}

check_installed() {
  "$bindir/p2posd" --version 2>/dev/null | grep -oE "$VERSION_FORM" | keep_too_old | while read -r version; do
    echo "version $version is installed: first upgrade every server to $OLDEST"
  done
}

# A member that runs the Go implementation states no version. Tags are dropped, because they can have any key.
check_members() {
  "$bindir/p2posctl" --json --timeout 10s member list 2>/dev/null |
    sed -E 's/"tags":\{("([^"\\]|\\.)*"|[:,])*\}//g; s/\{"peer_id":/\n/g' |
    sed -nE 's/^"([^"]*)","name":"?([^",]*).*"version":"('"$VERSION_FORM"')[^"]*".*/\3 \1 \2/p' |
    keep_too_old | while read -r version id name; do
    [ "$name" != null ] || name=$id
    echo "member $name has version $version: upgrade it to $OLDEST, or remove it: p2posctl member remove $id"
  done
}

# A supervisor has no option that prints its version, and p2posd only compares that with its own. So it is read from the
# running program, in which the earliest releases have none.
check_supervisors() {
  for unit in $(list_running 'p2pos-service@*'); do
    program=$root/proc/$(systemctl show --value --property MainPID "$unit")/exe
    readlink "$program" | grep -q '/p2pos[^/]* (deleted)$' || continue
    version=$(LC_ALL=C grep -aoE "$VERSION_FORM" "$program" | sort | tail -n 1)
    [ -z "$(echo "${version:-0}" | keep_too_old)" ] ||
      echo "$unit runs a program from before $OLDEST: restart it, with a handover: systemctl restart $unit"
  done
}

find_unit_files() { find "$root/etc/systemd/system" "$root/run/systemd/system" "$@" 2>/dev/null || true; }

check_lease_units() {
  { find_unit_files -type l -name 'p2pos-lease@?*.service' | sed 's|.*/||' && list_running 'p2pos-lease@*.service'; } |
    sort -u | while read -r unit; do
    echo "$unit is a lease unit: replace it with a service, as 'Moving from lease units' in the manual describes"
  done
}

# Prints the calls of p2posctl in the commands on standard input, without the programs that they start.
list_calls() { grep -oE 'p2posctl\s[^;&|]*' | sed -E 's/\s--(exec)?\s.*//'; }

check_call() { # file, call
  for option in $(echo "$2" | grep -oE -e '--(valid|expires|admin-valid|join-valid)(=|\s)' | tr -d =); do
    echo "$1 uses $option: replace it with $(echo "$option" | sed -E 's/valid|expires/ttl/')"
  done
  ! echo "$2 " | tr -d "\"'" | grep -qE -e '--within[= ]+[0-9]+\s' ||
    echo "$1 uses --within SECONDS: replace it with a duration, such as 1h"
  case "$2 " in
    *' --wait'[\ =]*'member leave '*) echo "$1 uses --wait before 'member leave': replace it with --wait-daemon" ;;
    *' join '* | *' member leave '*)
      ! echo "$2" | grep -qE -e '--wait(=|\s+[0-9])' || echo "$1 uses --wait TIME: replace it with --wait --timeout TIME"
      ;;
    *' node drain '* | *' send '*) ;; # they have a --wait of their own
    *' --wait'[\ =]*) echo "$1 uses p2posctl --wait: replace it with --wait-daemon" ;;
  esac
}

# cron ignores names with a dot or a tilde.
find_crontabs() { find "$root/etc/crontab" "$root/etc/cron.d" "$root/var/spool/cron" -type f ! -name '*[.~]*' 2>/dev/null || true; }

check_commands() {
  { find_unit_files -type f \( -name '*.service' -o -name '*.conf' \) && find_crontabs; } | sort | while read -r file; do
    commands=$(sed -n ':more; /\\$/{N; s/\\\n/ /; b more;}; /^\s*\(Exec\|[0-9*@]\)/p' "$file")
    ! echo "$commands" | grep -qE '/doc/p2pos/examples/(moving-address|postgres-primary)\.sh' ||
      echo "$file runs an example script that is no longer installed: copy the script, or replace it with a service"
    echo "$commands" | list_calls | while read -r call; do check_call "$file" "$call"; done
  done
}

[ -f "$root/etc/p2pos/config.json" ] || exit 0
obstacles=$(check_installed && check_members && check_supervisors && check_lease_units && check_commands)
[ -n "$obstacles" ] || exit 0
echo "p2pos: the upgrade was refused; take these steps, and then repeat it:" >&2
echo "$obstacles" | sed 's/^/  /' >&2
exit 1
