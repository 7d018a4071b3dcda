#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# postgres-primary.sh DATADIR: runs the PostgreSQL server of DATADIR as the primary for as long as the script runs.
# Run it under a lease on the primary first, then on each streaming standby (packaging/compat/README.md):
#
#   sudo p2posctl lease run pg -- setpriv --reuid=postgres --regid=postgres --init-groups \
#     postgres-primary.sh /var/lib/postgresql/15/main
#
# The primary writes a heartbeat row with its fencing token. A standby is promoted only if its copy of that row is
# recent and, if it was a primary before, comes from a later primary. Otherwise the script says why and exits with 1.
# To accept the risk for one start, run `touch DATADIR/p2pos.promote`.
set -eu

MAX_AGE=${P2POS_PG_MAX_AGE:-30} # seconds; must exceed the lease term by the time that a failover takes

say() { echo "postgres-primary.sh: $*" >&2; }
fail() { # exit code, message
  say "$2"
  exit "$1"
}

if [ $# -ne 1 ] || [ ! -f "$1/PG_VERSION" ]; then fail 64 "usage: postgres-primary.sh DATADIR"; fi
case $MAX_AGE in *[!0-9]*) fail 64 "P2POS_PG_MAX_AGE must be a number of seconds, not '$MAX_AGE'" ;; esac
data=$(cd "$1" && pwd)
cd /
version=$(cat "$data/PG_VERSION")
PATH=/usr/lib/postgresql/$version/bin:$PATH
# Debian keeps the configuration elsewhere.
config=$data/postgresql.conf
[ -f "$config" ] || config=/etc/postgresql/$version/${data##*/}/postgresql.conf
token=${P2POS_LEASE_TOKEN:-$(date +%s%3N)} # fencing tokens follow the clock
# Holds the token under which this copy was last the primary. Because of the prefix, pg_basebackup does not copy it.
was_primary=$data/pgsql_tmp.p2pos-was-primary
override=$data/p2pos.promote
server=

refuse() {
  fail 1 "refusing to make $data the primary: $1. If no other copy has newer data, run this and try again: touch $override"
}

# A shell runs its traps during `wait`, but not during a foreground command.
interruptibly() {
  "$@" &
  wait $!
}

is_running() { pg_ctl -D "$data" -s status >/dev/null; }
pid_file_line() { sed -n "$1p" "$data/postmaster.pid" 2>/dev/null; }
in_recovery() { LC_ALL=C pg_controldata "$data" | grep -q '^Database cluster state:.* recovery$'; }

# Runs psql commands on the local server, as the current user.
sql() {
  host=$(pid_file_line 5)
  printf '%s\n' "$@" | PGCONNECT_TIMEOUT=2 timeout --foreground 10 \
    psql -XAtqw -v ON_ERROR_STOP=1 -h "${host:-localhost}" -p "$(pid_file_line 4)" -d postgres
}

# ---- starting and stopping

# The server is a child of this script, so that `lease run` can kill it. If the script is killed, the kernel sends the
# server SIGQUIT, which is an immediate shutdown.
start_server() { # options of postgres
  setpriv --pdeathsig QUIT postgres "$@" -D "$data" -c hot_standby=on >>"$data/lease.log" 2>&1 </dev/null &
  server=$!
  until [ "$(pid_file_line 1)" = "$server" ] && pid_file_line 8 | grep -q '^ready'; do
    kill -0 "$server" 2>/dev/null || fail 1 "the server did not start: see $data/lease.log"
    interruptibly sleep 0.1
  done
}

# Nothing would stop a server that was started elsewhere, so it is restarted with the same options.
# shellcheck disable=SC2120 # sets its own arguments
restart_server() {
  unit=$(sed -n 's|.*/\(postgresql[^/]*\.service\)$|\1|p' "/proc/$(pid_file_line 1)/cgroup" | head -n 1)
  eval "set -- $(sed 's/^[^"]*//' "$data/postmaster.opts")" # pg_ctl passes this file to a shell too
  interruptibly pg_ctl -D "$data" -s -m fast -t 3600 stop
  # The unit now runs its ExecStop, which would stop the new server.
  while [ -n "$unit" ] && systemctl is-active "$unit" 2>/dev/null | grep -qxE 'active|deactivating'; do
    interruptibly sleep 0.1
  done
  start_server "$@"
}

# shellcheck disable=SC2317 # called by the trap
stop_server() {
  trap '' TERM INT HUP
  [ -n "$server" ] || return 0
  kill -QUIT "$server" 2>/dev/null || true
  wait "$server" || true
  [ ! -f "$was_primary" ] || touch "$data/standby.signal"
}

# ---- may this copy become the primary?

# A copy without standby.signal would accept writes as soon as it started.
check_writable_copy() {
  [ ! -f "$data/standby.signal" ] || return 0
  # Earlier versions of this script left only their log behind.
  if [ -f "$was_primary" ] || [ -f "$data/lease.log" ]; then
    refuse "it is a former primary, and another copy may have been promoted since"
  fi
}

check_heartbeat() {
  row=$(sql "select token, floor(extract(epoch from now() - at)) from public.p2pos_heartbeat" 2>&1) ||
    refuse "it has no readable heartbeat from a primary that ran under this script ($(echo "$row" | head -n 1))"
  [ -n "$row" ] || refuse "it has no heartbeat from a primary that ran under this script"
  if [ -f "$was_primary" ] && ! [ "${row%|*}" -gt "$(cat "$was_primary")" ]; then
    refuse "it is a former primary and has not replicated from a later one, so it may lack committed data"
  fi
  [ "${row#*|}" -le "$MAX_AGE" ] ||
    refuse "its last heartbeat from a primary is ${row#*|} s old (limit $MAX_AGE s), so it may lack committed data"
}

# Connects as the standby does. The connection string may contain a password, so it never leaves psql.
check_upstream_is_down() {
  settings='replication=true target_session_attrs=read-write connect_timeout=2'
  if sql "select case when c like '%://%'
      then c || case when c like '%?%' then '&' else '?' end || replace('$settings', ' ', '&')
      else c || ' $settings' end as upstream
    from current_setting('primary_conninfo') c where c <> '' \\gset" \
    '\connect -reuse-previous=off :upstream' >/dev/null 2>&1; then
    fail 1 "refusing to promote $data: the primary that it follows still accepts writes. Stop that server first."
  fi
}

# ---- being the primary

# The record is on disk before the first write is accepted, so it survives a power cut.
record_primary() {
  echo "$token" >"$was_primary.new"
  sync "$was_primary.new"
  mv "$was_primary.new" "$was_primary"
  sync "$data"
}

# PostgreSQL reads standby.signal only when it starts. With the file in place, the next start of this copy, for
# example by systemd after a power cut, gives a read-only server.
promote_server() {
  if in_recovery; then interruptibly pg_ctl -D "$data" -s -w -t 3600 promote; fi
  touch "$data/standby.signal"
  sync "$data"
}

# shellcheck disable=SC2317 # called through interruptibly
write_heartbeat() {
  sql "set synchronous_commit = local; set client_min_messages = warning;" \
    "create table if not exists public.p2pos_heartbeat (one bool primary key, token bigint, at timestamptz);" \
    "insert into public.p2pos_heartbeat values (true, $token, now())
      on conflict (one) do update set token = excluded.token, at = excluded.at;"
}

trap stop_server EXIT
trap 'exit 0' TERM INT HUP

[ ! -f "$data/recovery.signal" ] || fail 1 "$data is being restored (recovery.signal); finish the recovery first"
# A forgotten override must not take effect weeks later.
forced=$(find "$override" -mmin -10 2>/dev/null || true)
[ -n "$forced" ] || check_writable_copy
if [ -f "$data/standby.signal" ]; then
  is_running || start_server -c "config_file=$config"
  [ -n "$forced" ] || check_heartbeat
  check_upstream_is_down
fi
[ -z "$forced" ] || say "skipping the checks for stale data, because $override exists"
rm -f "$override"
if [ -z "$server" ] && is_running; then restart_server; fi
record_primary
[ -n "$server" ] || start_server -c "config_file=$config"
promote_server
say "$data is the primary"

warned=
while kill -0 "$server" 2>/dev/null; do
  if interruptibly write_heartbeat 2>/dev/null; then
    warned=
  elif pid_file_line 8 | grep -q '^ready' && [ "$(sql 'select pg_is_in_recovery()' 2>/dev/null)" = t ]; then
    promote_server # after a backend crash the server restarted itself, and found standby.signal
  elif [ -z "$warned" ]; then
    warned=yes
    say "warning: cannot write the heartbeat to the database 'postgres'; standbys will refuse to take over"
  fi
  interruptibly sleep 2 || true
done
fail 1 "the server stopped unexpectedly: see $data/lease.log"
