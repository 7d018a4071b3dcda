#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Keeps the HAProxy backend BACKEND equal to the members that have the tag TAG and are not drained.
# Install it as /etc/p2pos/notify.d/haproxy; see docs/guides/load-balancers.md.
set -eu
: "${BACKEND:=web}" "${TAG:=role=web}" "${PORT:=8080}"
file=/etc/haproxy/conf.d/p2pos-$BACKEND.cfg

# systemctl only sends a signal, which HAProxy can miss during another reload. A new worker confirms the reload.
reload_haproxy() {
  master=$(systemctl show --property MainPID --value haproxy)
  [ "$master" -ne 0 ] || return 0 # it reads the file when it starts
  worker=$(pgrep -n -P "$master")
  systemctl reload haproxy
  for _ in $(seq 50); do
    [ "$(pgrep -n -P "$master")" = "$worker" ] || return 0
    sleep 0.2
  done
  echo "HAProxy did not reload within 10 s" >&2
  return 1
}

if ! [ "$PORT" -ge 1 ] || [ "$PORT" -gt 65535 ]; then
  echo "PORT must be between 1 and 65535, not '$PORT'" >&2
  exit 64
fi
# A node that is not a member has no current list. Status 1 only means that it has no quorum.
p2posctl health >/dev/null || [ $? -eq 1 ]
# Offline members stay, and HAProxy checks them. Otherwise a restart of p2posd would remove working servers.
ips=$(p2posctl member list --tag "$TAG" --state online --state offline --ips)
{
  echo "backend $BACKEND"
  echo "    balance roundrobin"
  echo "    option redispatch 1"
  for ip in $ips; do
    echo "    server $ip $ip:$PORT check"
  done | sort -u
} >"$file.new"

# The marker outlasts a failed or interrupted reload, so that the next run repeats it.
if cmp -s "$file.new" "$file"; then
  rm "$file.new"
else
  touch "$file.pending"
  mv "$file.new" "$file"
fi
if [ -e "$file.pending" ]; then
  reload_haproxy
  rm "$file.pending"
fi
