#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# The arrows of the house: which folder may include which, which library lives in which room,
# and that the pure code touches nothing of the world. Prints each offence; exits 1 on any.
set -u
export LC_ALL=C # halves the time that grep takes
cd "$(dirname "$0")/../.." || exit 1
bad=0
offence() {
  echo "$1"
  bad=1
}

# Rank of a folder: a file may include headers of its own folder and of folders of lower rank.
# Folders of one rank are neighbours and do not include each other.
set_rank() { # a variable, because a subshell for each include is slow
  case $1 in
    proto/base* | proto/diagnose/problem_list.h) rank=0 ;;
    proto/multi*) rank=1 ;;
    proto/keys*) rank=2 ;;
    proto/yamux* | proto/noise* | proto/select* | proto/http* | proto/tls* | proto/portmap* | proto/proxy*) rank=3 ;;
    proto/quic* | proto/ws* | proto/p2pos*) rank=4 ;;
    proto/trust* | proto/libp2p* | proto/conn*) rank=5 ;;
    proto/service/postgres*) rank=6 ;;
    proto/membership* | proto/lease* | proto/rpc* | proto/release* | proto/autotls* | proto/messages*) rank=6 ;;
    proto/description* | proto/liveness* | proto/mesh* | proto/service/definition* | proto/service/job*) rank=7 ;;
    proto/service/policy* | proto/service/registry*) rank=9 ;;
    proto/service/network* | proto/cluster* | proto/view*) rank=10 ;;
    proto/service/candidate* | proto/diagnose* | proto/publish*) rank=11 ;;
    proto/service*) rank=8 ;;
    config*) rank=19 ;;
    daemon/sys*) rank=20 ;;
    daemon/io*) rank=21 ;;
    daemon/net* | daemon/store*) rank=22 ;;
    daemon/*/feature*.c | daemon/*/feature_private.h) rank=33 ;; # a feature's table, and its wiring
    daemon/feature.h) rank=23 ;;
    daemon/lease/api) rank=28 ;; # the core's methods use leases
    daemon/*/api) rank=31 ;;
    daemon/nat* | daemon/discover* | daemon/lease*) rank=24 ;;
    daemon/cluster* | daemon/messages* | daemon/http* | daemon/certs* | daemon/service*) rank=25 ;;
    daemon/control*) rank=26 ;;
    daemon/api/dispatch.h) rank=27 ;;
    daemon/api/cluster) rank=30 ;;
    daemon/api/*) rank=31 ;;
    daemon/api) rank=32 ;;
    daemon*) rank=34 ;;
    cli/cli.h | cli/process* | cli/supervisor/netlink*) rank=40 ;;
    cli/ui*) rank=41 ;;
    cli/local*) rank=42 ;;
    cli/admin* | cli/diag* | cli/messages* | cli/supervisor/lease* | cli/supervisor/resource) rank=44 ;;
    cli/supervisor/postgres/server) rank=46 ;;
    cli/supervisor/postgres/checks) rank=47 ;;
    cli/supervisor/postgres/replication) rank=48 ;;
    cli/supervisor/postgres) rank=49 ;;
    cli/supervisor) rank=50 ;;
    # The code that enforces fencing includes none of these interactive commands. Only its main() names them.
    cli/cmd/service/postgres) rank=51 ;;
    cli/cmd/service/setup) rank=52 ;;
    cli/supervisor/main.c) rank=53 ;;
    cli/supervisor/* | cli/state* | cli/web*) rank=45 ;;
    cli/cmd/messages) rank=54 ;;
    cli/cmd/status | cli/cmd/node) rank=55 ;;
    cli/cmd*) rank=56 ;;
    cli*) rank=43 ;;
    *) rank=99 ;;
  esac
}

while IFS=: read -r file line inc; do
  from=${file%/*}
  to=${inc%/*}
  [ "$from" = "$to" ] && continue
  # The roles of a lease call each other, so they have rules of their own below.
  [[ $file == proto/lease/* && $inc == proto/lease/* ]] && continue
  # These rank below the rest of their folders.
  case $inc in cli/cli.h | daemon/api/dispatch.h | daemon/feature.h | proto/diagnose/problem_list.h) to=$inc ;; esac
  # These rank above it.
  case $file in daemon/control/*) ;; daemon/*/feature*.c | daemon/*/feature_private.h | cli/supervisor/main.c) from=$file ;; esac
  set_rank "$from" && rf=$rank
  set_rank "$to" && rt=$rank
  if [ "$rt" -ge "$rf" ]; then
    offence "$file:$line: $from may not include $inc"
  elif [ "$rf" -ge 40 ] && [ "$rt" -ge 20 ] && [ "$rt" -lt 40 ]; then
    offence "$file:$line: the command line knows nothing of the daemon's insides: $inc"
  elif [ "$rf" -lt 19 ] && [ "$rt" -ge 19 ]; then
    offence "$file:$line: the pure code includes nothing outside proto: $inc"
  fi
done < <(grep -nE '^#include "' -r proto config daemon cli --include='*.[ch]' 2>/dev/null |
  sed -E 's/^([^:]+):([0-9]+):#include "([^"]+)".*/\1:\2:\3/')

room() { # pattern, what it is, then the folders that may have it
  local pattern=$1 what=$2 hit
  shift 2
  while IFS= read -r hit; do
    [ -n "$hit" ] || continue
    for allowed in "$@"; do
      case $hit in "$allowed"*) continue 2 ;; esac
    done
    offence "$hit: $what has another room"
  done < <(grep -nE "$pattern" -r proto config daemon cli --include='*.[ch]' 2>/dev/null | cut -d: -f1,2,3)
}

room '#include "proto/cluster/core_(parts|tables)\.h"' 'the private state of the core' proto/cluster/
room '#include "proto/lease/(internal\.h|.*/)' 'the inside of the lease module' proto/lease/
# Only .c files are listed, because a header would pass the state on.
room '#include ".*/voter_private\.h"' "the voter's state" proto/lease/grant/{voter,table,import,waiters,receipt}.c
room '#include ".*/acquisition_private\.h"' "a want's state" \
  proto/lease/grant/{acquisition,candidate,holder,requests,answers,adaptive_term,extension,lapse,view,warnings}.c
room '#include ".*/watch_private\.h"' "the mirror's state" proto/lease/grant/{mirror,watchers}.c
room '#include ".*/voters_private\.h"' "the voter set's state" proto/lease/voters/*.c
room '#include ".*/values_private\.h"' "the stored values' state" proto/lease/value/*.c
room '#include "daemon/node(_private)?\.h"' 'the node itself' daemon/*.[ch]
room '#include "daemon/(lease|service|messages|nat|discover|certs|http)/' 'a feature' daemon/features.c daemon/*/
room '#include "daemon/messages/' 'the messages feature' daemon/features.c daemon/messages/
room '#include "daemon/service/' 'the services feature' daemon/features.c daemon/service/
room '#include "cli/cmd/service/(setup|postgres)/' 'a command of the supervisor' cli/cmd/service/{setup,postgres}/ cli/supervisor/main.c
room '#include <uv\.h>' 'libuv' daemon/io/
room '#include <miniupnpc/' 'miniupnpc' daemon/io/
room '#include <ares(\.h|_)' 'c-ares' daemon/io/
room '#include <sqlite3\.h>' 'SQLite' daemon/store/
room '#include <ngtcp2' 'ngtcp2' proto/quic/
room '#include <gnutls' 'GnuTLS' proto/tls/ proto/quic/
room '#include <curl/' 'libcurl'
room '#include <uni(case|norm|str|width)\.h>' 'libunistring' proto/base/{normalize,text,unicode}.c
room '#include <zlib' 'zlib' cli/local/tar.c
room '#include <libpq' 'libpq' cli/supervisor/postgres/server/session.c
room '#include <libsmartcols' 'libsmartcols' cli/ui/out_table.c
room '#include <systemd/' 'libsystemd' cli/cmd/service/setup/ daemon/sys/ cli/state/ cli/supervisor/
room '#include <lib(mnl|nftnl)/' 'libmnl and libnftnl' cli/supervisor/resource/address/ cli/supervisor/resource/route/ cli/supervisor/netlink/

# proto/ is pure: no sockets, clocks, files, threads, printing.
pure='#include <(sys/socket|netinet/|arpa/|netdb|sys/un|poll|sys/epoll|pthread|threads|fcntl|sys/stat|dirent|signal|time|sys/time|uv|unistd)'
while IFS= read -r hit; do
  case $hit in
    # The one way out of an exhausted process, explained there.
    proto/base/mem.c:*unistd.h*) ;;
    # The calendar, but no clock.
    proto/base/rfc3339.c:*\<time.h*) ;;
    # Text and bytes of addresses, no more.
    proto/multi/ip.c:*arpa/inet.h*) ;;
    "") ;;
    *) offence "$hit: the pure code does not touch the world" ;;
  esac
done < <(grep -nE "$pure" -r proto --include='*.[ch]')
calls='\b(printf|fprintf|puts|fopen|open|socket|connect|send|recv|clock_gettime|gettimeofday|time|getrandom|randombytes_buf|randombytes_random|crypto_sign_keypair|rand|random|pthread_create|getenv|exit|abort)\('
while IFS= read -r hit; do
  [ -n "$hit" ] && offence "$hit: the pure code does not call this"
done < <(grep -nE "(^|[^_[:alnum:]>.\"])$calls" -r proto --include='*.c' | grep -vE ':[0-9]+:[[:space:]]*(\*|/\*|//)' | grep -vE '^proto/base/mem\.c:')
while IFS= read -r hit; do
  [ -n "$hit" ] && offence "$hit: a global that can change"
done < <(grep -nE '^(static )?(_Thread_local |__thread )?[a-z_][a-z0-9_ *]*[a-z0-9_]+(\[[^]]*\])?( = [^(]*)?;$' -r proto --include='*.c' |
  grep -vE ':(static )?const |\bconst\b|:typedef|:extern|:return|:struct [a-z_]+;$' |
  grep -v '^proto/libp2p/perf.c:.* block\[' | # zeros that are never written
  grep -v '^proto/quic/recv.c:.*\*reading;$') # the argument that a callback of ngtcp2 lacks

# Clocks and randomness come in through daemon/io.
while IFS= read -r hit; do
  case $hit in
    daemon/io/* | cli/* | "") ;;
    *) offence "$hit: clocks and randomness live in daemon/io" ;;
  esac
done < <(grep -nE '(^|[^_[:alnum:]>."])(clock_gettime|gettimeofday|time|getrandom)\(' -r daemon cli config --include='*.c' |
  grep -vE ':[0-9]+:[[:space:]]*(\*|/\*|//)')

# Shared fixtures belong in tests/e2e/lib. Only the test files in exempt.txt may be imported.
while IFS=: read -r file line statement; do
  module=${statement##*[ .,(]}
  grep -qxF "tests/e2e/$module.py" tests/lint/exempt.txt ||
    offence "$file:$line: imports the test file $module; move the fixture to tests/e2e/lib"
done < <(grep -rnoE '^ *(from|import) [[:alnum:]_., (]*\btest_\w+' tests --include='*.py' --exclude-dir=node_modules)

# tests/e2e/run.py finds a file by its name alone, so it would never run a second one.
while IFS= read -r name; do
  offence "$name: two test files have this name; rename one"
done < <(find tests -name node_modules -prune -o -name 'test_*.py' -printf '%f\n' | sort | uniq -d)

[ "$bad" -eq 0 ] && echo "arrows: every include and library is in its room"
exit "$bad"
