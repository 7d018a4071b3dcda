#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# moving-address.sh ADDRESS/PREFIX INTERFACE: holds a virtual IP (IPv4 or IPv6) for as long as the script runs.
# Run it under a lease on every server that may have the address (packaging/compat/README.md):
#
#   p2posctl lease run vip -- moving-address.sh 192.0.2.10/24 eth0
#
# The script runs as two processes, and each removes the address if the other is killed. If both are killed, the kernel
# removes it after its lifetime of 3 s. Needs iproute2, and arping (iputils-arping) for IPv4 or perl for IPv6.
set -eu

LIFETIME=3  # seconds; renewed every second
METRIC=4096 # of the route to the subnet, so that the server's own route takes precedence

fail() { # exit code, message
  echo "moving-address.sh: $2" >&2
  exit "$1"
}

[ $# -eq 2 ] || fail 64 "usage: moving-address.sh ADDRESS/PREFIX INTERFACE"
address=${1%/*}
interface=$2
case $address in
  *:*) bits=128 announcer=perl ;;
  *) bits=32 announcer=arping ;;
esac
case $1 in
  */*) prefix=${1#*/} ;;
  *) prefix=$bits ;;
esac

check_arguments() {
  ip link show dev "$interface" >/dev/null 2>&1 || fail 1 "there is no interface '$interface'"
  case $prefix in '' | *[!0-9]* | 0?*) prefix=999 ;; esac
  case $address in *:* | *.*.*.*) ;; *) prefix=999 ;; esac
  if [ "$prefix" -gt "$bits" ] || ! present=$(ip -o address show to "$address" 2>/dev/null); then
    fail 64 "'$1' is not an address with a prefix length, such as 192.0.2.10/24"
  fi
  # An address with a short lifetime is left over from an earlier run.
  case $present in
    '' | *" valid_lft "[0-$LIFETIME]"sec "*) ;;
    *) fail 1 "$address is one of this server's own addresses; remove it from the network configuration first" ;;
  esac
  ! should_give_up || fail 1 "$interface has no carrier"
  command -v "$announcer" >/dev/null ||
    echo "moving-address.sh: warning: $announcer is missing, so neighbours will be slow to notice a failover" >&2
}

has_carrier() { ip -o link show dev "$interface" | grep -q '[<,]LOWER_UP[,>]'; }

# Exiting moves the lease only under `lease run`. In a unit that is bound to a lease, the script waits for the carrier.
should_give_up() { [ -n "${P2POS_LEASE_NAME:-}" ] && ! has_carrier; }

ipv4_subnet() {
  IFS=. read -r a b c d <<TEXT
$address
TEXT
  n=$(((a << 24 | b << 16 | c << 8 | d) >> (32 - prefix) << (32 - prefix)))
  echo "$((n >> 24)).$((n >> 16 & 255)).$((n >> 8 & 255)).$((n & 255))/$prefix"
}

# The address is a host address with a separate route. With its prefix it could become the primary address of the subnet,
# and removing it would then remove the server's own address too. It is marked as deprecated (preferred_lft 0), so that
# p2posd does not advertise it and IPv6 does not choose it as a source address.
renew_address() {
  if [ "$bits" -eq 32 ]; then
    ip address replace "$address/32" dev "$interface" valid_lft "$LIFETIME" preferred_lft 0
    # This fails if the route exists. The kernel removes the route together with its source address.
    ip route append "$(ipv4_subnet)" dev "$interface" src "$address" metric "$METRIC" 2>/dev/null || true
  else
    ip address replace "$address/128" dev "$interface" valid_lft "$LIFETIME" preferred_lft 0 nodad noprefixroute
    ip route replace "$address/$prefix" dev "$interface" metric "$METRIC" expires "$LIFETIME" 2>/dev/null || true
  fi
}

remove_address() {
  trap '' TERM INT HUP
  ip address del "$address/$bits" dev "$interface" 2>/dev/null || true
}

# Sends a gratuitous ARP request, or an unsolicited neighbour advertisement with the override flag (RFC 4861, 7.2.6).
announce_address() {
  command -v "$announcer" >/dev/null || return 0
  [ "$bits" -eq 128 ] || exec arping -q -U -c 1 -I "$interface" "$address"
  ip -o link show dev "$interface" | perl -MSocket=:all -e '
    my ($index, $mac) = <STDIN> =~ m{^(\d+):.* link/ether (\S+)} or exit;
    my $packet = pack("CCnN", 136, 0, 0, 1 << 29) . inet_pton(AF_INET6, $ARGV[0]) . pack("CCH12", 2, 1, $mac =~ s/://gr);
    my $s;
    socket($s, AF_INET6, SOCK_RAW, 58) && setsockopt($s, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, 255)
      && send($s, $packet, 0, pack_sockaddr_in6(0, inet_pton(AF_INET6, "ff02::1"), $index))
      or die "moving-address.sh: cannot announce $ARGV[0]: $!\n"' "$address"
}

keep_address() { # process id of the parent
  second=0
  failures=0
  while kill -0 "$1" 2>/dev/null; do
    if has_carrier; then
      failures=0
      renew_address
      # Repeated, because an announcement may be lost and a switch may have been down.
      if [ "$second" -lt 3 ] || [ $((second % 10)) -eq 0 ]; then announce_address & fi
      second=$((second + 1))
    else
      failures=$((failures + 1))
      second=0
      if [ "$failures" -ge 3 ] && should_give_up; then
        fail 1 "$interface has had no carrier for 2 s; giving up $address"
      fi
    fi
    sleep 1 &
    wait $! || true
  done
}

if [ -n "${MOVING_ADDRESS_PARENT:-}" ]; then
  trap remove_address EXIT
  trap 'exit 0' TERM INT HUP
  keep_address "$MOVING_ADDRESS_PARENT"
  exit 0
fi

check_arguments "$1"
child=
trap remove_address EXIT
trap 'trap "" TERM INT HUP; kill $child 2>/dev/null || true; wait; exit 0' TERM INT HUP
# With another process name and session, one killall or one signal to the group does not end both.
MOVING_ADDRESS_PARENT=$$ setsid sh "$0" "$@" &
child=$!
wait "$child"
