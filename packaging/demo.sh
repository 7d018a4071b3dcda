#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# demo.sh BUILD_DIR [--keep]: forms a temporary cluster of three nodes on loopback, and shows DNS discovery, the signed
# membership, JSON-RPC, a failover and the loss of quorum. It fails if a result is not the one that it describes.
# It needs dnsmasq and socat but no root, and leaves no process or file behind. `make demo` and `install.sh --demo` run it.
set -eu

# Variables such as NOTIFY_SOCKET, P2POS_CONFIG or a proxy are not meant for the temporary nodes.
for name in $(env | sed -n 's/^\([A-Za-z_][A-Za-z0-9_]*\)=.*/\1/p'); do
  case $name in
    PATH | LD_LIBRARY_PATH | TMPDIR | TZ | TERM | NO_COLOR | LANG | LC_ALL | LC_CTYPE | *SAN_OPTIONS) ;;
    P2POS_DEMO_TERM | SUDO_USER) ;;
    *) unset "$name" ;;
  esac
done
umask 022

case $#:${2:-} in
  1: | 2:--keep) ;;
  *) echo "usage: demo.sh BUILD_DIR [--keep]" >&2 && exit 64 ;;
esac
BUILD=$(cd "$1" && pwd)
PAGE_DIR=$(cd "$(dirname "$0")/.." && pwd)/web/built
KEEP=${2:-}
PATH=$BUILD:$PATH:/usr/sbin:/sbin
NODES="web1 web2 web3"
DOMAIN=demo.test
LEASE_TERM=${P2POS_DEMO_TERM:-1s}
PATIENCE=60 # seconds, for each wait
DIR=
RUNNING= # NAME:PID of each started program, the latest first

# The service records when and where it runs, so the failover is measured independently of p2pos.
# shellcheck disable=SC2016 # for the shell of the service
WORK='until [ -e "$DEMO_LOG.done" ]; do
  echo "$DEMO_NODE $P2POS_LEASE_TOKEN $(date +%s.%N)" >>"$DEMO_LOG"; sleep 0.02
done; exec sleep infinity'

BOLD='' PLAIN=''
if [ -t 1 ] && [ -z "${NO_COLOR:-}" ] && [ "${TERM:-dumb}" != dumb ]; then
  BOLD=$(printf '\033[1m') PLAIN=$(printf '\033[0m')
else
  export NO_COLOR=1
fi

# ---- output and checks

say() { printf '\n%s%s%s\n' "$BOLD" "$*" "$PLAIN"; }
let_read() { [ ! -t 1 ] || sleep "$1"; }

fail() {
  echo "demo: $*" >&2
  tail -n 5 "$DIR"/*.log >&2 || true
  exit 1
}

ctl() { # node, arguments
  socket=$1/p2posd.sock
  shift
  p2posctl --socket "$socket" "$@"
}

# Prints a command and runs it for a node. It gets a terminal, so the output has its short form also in a pipe.
show() { # node, line of shell, [expected exit code], [pattern of the first line to leave out]
  printf '%s$ %s\n' "$1" "$2"
  printf 'stty cols 80 <&1\n%s\necho $? >exit-code\n' "$2" >typed.sh
  P2POS_SOCKET=$1/p2posd.sock socat -u EXEC:'sh typed.sh',pty,rawer,stderr CREATE:output </dev/null
  awk -v cut="${4:-}" 'cut != "" && $0 ~ cut { print "..."; exit } { print }' output
  [ "$(cat exit-code)" = "${3:-0}" ] || fail "the command exited with $(cat exit-code) instead of ${3:-0}"
}

expect_output() { grep -qE "$1" output || fail "the output lacks '$1'"; } # pattern

wait_for() { # what, command
  what=$1 deadline=$(($(date +%s) + PATIENCE))
  shift
  until "$@" >/dev/null 2>&1; do
    [ "$(date +%s)" -lt "$deadline" ] || fail "timed out waiting for $what"
    sleep 0.05
  done
}

has_value() { # node, field, value, command
  [ "$(node=$1 field=$2 && shift 3 && ctl "$node" --field "$field" "$@")" = "$3" ]
}

# ---- processes

# The program gets no Ctrl-C, so that clean_up() decides the order of stopping.
start() { # name, command
  name=$1
  shift
  setsid setpriv --pdeathsig TERM "$@" </dev/null >>"$name.log" 2>&1 &
  RUNNING="$name:$! $RUNNING"
}

# shellcheck disable=SC2086,SC2254 # a list of words; a pattern
stop() { # signal, pattern of names
  pids='' others=''
  for entry in $RUNNING; do
    case ${entry%:*} in $2) pids="$pids ${entry#*:}" ;; *) others="$others $entry" ;; esac
  done
  [ -z "$pids" ] || { kill "-$1" $pids; wait $pids; } 2>/dev/null || true
  RUNNING=$others
}

clean_up() {
  trap '' INT TERM HUP PIPE
  stop TERM '*-service'
  stop TERM '*'
  cd /
  [ -z "$DIR" ] || rm -rf "$DIR"
}

# Below the range that the kernel assigns by itself. A port stays unused for a while, so each is noted.
find_free_port() {
  while :; do
    port=$((20000 + $(od -An -N2 -tu2 /dev/urandom) % 10000))
    grep -qs "$(printf ':%04X ' "$port")" ports /proc/net/tcp /proc/net/udp /proc/net/tcp6 /proc/net/udp6 || break
  done
  printf ':%04X \n' "$port" >>ports
  echo "$port"
}

start_daemon() { # node
  start "$1" p2posd --data-dir "$DIR/$1"
  wait_for "p2posd on $1" ctl "$1" status
}

start_supervisor() { # node
  start "$1-service" env DEMO_NODE="$1" DEMO_LOG="$DIR/work" \
    p2posctl --socket "$DIR/$1/p2posd.sock" service run app --term "$LEASE_TERM" -- sh -c "$WORK"
}

# ---- 1. discovery

configure() { p2posctl -q config set "$2" "$3" --file "$1/config.json"; } # node, key, value

configure_node() { # node, port of the name server
  configure "$1" node.name "$1"
  configure "$1" dns.servers "[\"127.0.0.1:$2\"]"
  # The invitation also has addresses. Without them, only DNS can lead to the cluster.
  configure "$1" init_connections "[{\"type\":\"dns\",\"address\":\"$DOMAIN\"}]"
}

start_nodes() { # port of the name server
  p2posctl init --cluster demo --dns "$DOMAIN" --data-dir web1 --out keys --listen "127.0.0.1:$(find_free_port)" >init.txt
  configure_node web1 "$1"
  start_name_server "$1"
  start_daemon web1
  ctl web1 --field join invite --uses 2 >invitation
  for node in web2 web3; do
    p2posctl -q join - --data-dir "$node" --listen "127.0.0.1:$(find_free_port)" <invitation
    configure_node "$node" "$1"
  done
  configure web3 net.transports '["tcp"]'
  for node in web2 web3; do start_daemon "$node"; done
}

# Serves the records that `init` has printed.
start_name_server() { # port
  sed -n 's/^\(_dnsaddr[^ ]*\)\. IN TXT /txt-record=\1,/p' init.txt >dnsmasq.conf
  start dnsmasq dnsmasq --no-daemon --conf-file=dnsmasq.conf --no-resolv --no-hosts --local=/#/ \
    --bind-interfaces --listen-address=127.0.0.1 --port="$1"
  wait_for "the name server" socat -u /dev/null "TCP:127.0.0.1:$1"
}

show_discovery() {
  say "1. Three nodes find each other through DNS, over QUIC and TCP"
  echo "They run on 127.0.0.1 and know only the name $DOMAIN. web3 uses only TCP."
  start_nodes "$(find_free_port)"
  wait_for "the join requests" ctl web1 --field invites.0.pending.1 invite list
  show web2 "p2posctl bootstrap resolve $DOMAIN"
  expect_output "dnsaddr=/ip4/127.0.0.1/"
  show web1 "p2posctl peer list"
  expect_output " quic-v1\+"
  expect_output " tcp\+"
}

# ---- 2. membership

wait_for_voters() {
  for node in $NODES; do
    wait_for "$node to see all members" has_value "$node" cluster.online 3 status
    wait_for "$node to become a voter" ctl "$node" --field lease_status.voters.2 status
    wait_for "the voters to agree" has_value "$node" lease_status.phase agreed status
  done
}

show_membership() {
  say "2. The admin signs the membership; a change with another key is refused"
  show web2 "p2posctl health" 2
  expect_output unconfigured
  p2posctl -q key generate --out other-system.key >/dev/null
  p2posctl -q admin new --cluster demo --system-key @other-system.key --out other --force >/dev/null
  show web1 "p2posctl member approve web2 web3 --admin-key @other/admin.key --yes" 65
  expect_output "signature is invalid"
  has_value web1 members 1 health || fail "web1 has accepted the other key"
  show web1 "p2posctl member approve web2 web3 --admin-key @keys/admin.key --yes"
  show web2 "p2posctl health --wait-for healthy --timeout ${PATIENCE}s"
  wait_for_voters
}

# ---- 3. JSON-RPC

show_rpc() {
  say "3. Any program can send JSON-RPC to the control socket"
  show web2 "echo '{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"node.health\"}' |
  socat -t $PATIENCE - UNIX-CONNECT:web2/p2posd.sock"
  expect_output '"id":1,"result":.*"state":"healthy"'
}

# ---- 4. failover

wait_for_standbys() {
  for node in $NODES; do
    wait_for "two standbys" has_value "$node" services.0.standbys 2 rpc call service.list
  done
  # Not the verdict "ok": on a busy machine, a warning about the short term can last an hour.
  wait_for "the service to be healthy" has_value web2 services.0.level ok rpc call service.list
  wait_for "the cluster to tolerate a failure" has_value web2 verdict.tolerates 1 status
}

get_holder() { tail -n 1 work | cut -d ' ' -f 1; }
has_moved() { [ "$(get_holder)" != "$1" ]; }

# The time between the last record of a node and the next record of another.
measure_gap() { # node
  LC_ALL=C awk -v old="$1" '$1 == old { last = $3; first = 0 } $1 != old && !first { first = $3 }
    END { printf "%.2f", first - last }' work
}

show_failover() {
  say "4. A service fails over"
  echo "Each node runs: p2posctl service run app --term $LEASE_TERM -- COMMAND"
  start_supervisor web1
  wait_for "the service to run" test -s work
  start_supervisor web2
  start_supervisor web3
  wait_for_standbys
  show web2 "p2posctl status" 0 "RECENT EVENTS"
  expect_output "tolerates 1 more failure"
  let_read 2

  killed=$(get_holder)
  echo
  echo "Killing $killed, the holder, with SIGKILL."
  stop KILL "$killed*" # without a chance to hand over, as in a power cut
  wait_for "the failover" has_moved "$killed"
  survivor=$(get_holder) gap=$(measure_gap "$killed")
  echo "$survivor took over. The service was down for $gap s."
  wait_for "$survivor to report the service" has_value "$survivor" services.0.state running rpc call service.list
  wait_for "$survivor to declare $killed offline" has_value "$survivor" cluster.online 2 status
  show "$survivor" "p2posctl status" 0 "PEER ID"
  expect_output "tolerates no more failures"
}

# ---- 5. quorum

show_quorum() {
  say "5. Without a quorum, the survivor is degraded until a second node returns"
  for node in $NODES; do
    case $node in "$killed" | "$survivor") ;; *) second=$node ;; esac
  done
  show "$second" "p2posctl node stop"
  stop TERM "$second"
  wait_for "$survivor to lose quorum" has_value "$survivor" state degraded health
  show "$survivor" "p2posctl health" 1
  expect_output degraded
  echo "Starting $second again."
  start_daemon "$second"
  show "$survivor" "p2posctl health --wait-for healthy --timeout ${PATIENCE}s"
}

# A record with an older fencing token than its predecessor would mean two holders at once.
has_no_overlap() { awk '$2 < token { exit 1 } { token = $2 }' work; }

quote() { printf "'%s'" "$(printf %s "$1" | sed "s/'/'\\\\''/g")"; }

# Returns at Ctrl-C.
keep_running() {
  touch work.done
  start_daemon "$killed"
  start_supervisor "$killed"
  wait_for_voters
  wait_for_standbys
  start idle sleep infinity
  trap 'kill $!' INT TERM HUP
  say "All three nodes run again. Use them from another terminal:"
  cat <<TEXT
  p2posctl() { ${SUDO_USER:+sudo }env P2POS_WEB_DIR=$(quote "$PAGE_DIR") $(quote "$BUILD/p2posctl") --socket $(quote "$DIR/web1/p2posd.sock") "\$@"; }
  p2posctl status
  p2posctl service move app web3
  p2posctl web    # prints the URL of the web UI
The logs and the keys are in $DIR. Press Ctrl-C here to remove the cluster.
TEXT
  wait $! 2>/dev/null || true
}

main() {
  for program in dnsmasq socat; do
    command -v "$program" >/dev/null && continue
    echo "demo: $program is missing; install the packages dnsmasq-base and socat" >&2
    exit 69
  done
  trap clean_up EXIT
  trap 'exit 130' INT
  trap 'exit 143' TERM HUP PIPE
  DIR=$(mktemp -d "${TMPDIR:-/tmp}/p2pos-demo.XXXXXX")
  cd "$DIR"
  DIR=$PWD

  for step in discovery membership rpc failover quorum; do
    "show_$step"
    let_read 2
  done
  has_no_overlap || fail "the service ran on two nodes at once"
  say "The failover took $gap s, and the service never ran on two nodes at once"
  [ -z "$KEEP" ] || keep_running
  clean_up
  echo "The nodes have been removed. To set up real servers, see docs/start/install.md."
}

main
