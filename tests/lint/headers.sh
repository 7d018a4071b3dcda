#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Every header compiles alone, and every C file starts with its licence line.
# shellcheck disable=SC2086 # the flags and file names are words
set -u
cd "$(dirname "$0")/../.." || exit 1
cc=${1:-cc}
bad=0
flags="-std=gnu11 -D_GNU_SOURCE -Wall -Wextra -I. $(pkg-config --cflags libuv libsodium sqlite3 libcares jansson miniupnpc gnutls smartcols)"
all=$(tests/lint/sources.sh '*.[ch]') || exit 1
list_built() { echo "$all" | grep -E "^(proto|config|daemon|cli|tests/lib)/.*\.$1\$"; }

# Most headers are the first include of a source file, so the build already compiles them alone.
first=$(list_built c | xargs grep -h -m 1 '^#' | sed -n 's/^#include "\(.*\)"$/\1/p')
list_built h | grep -vxF "$first" | xargs -n 20 -P "$(nproc)" $cc $flags -fsyntax-only -x c ||
  { echo "headers: a header named above does not compile alone"; bad=1; }

awk 'BEGIN {
  for (i = 1; i < ARGC; i++) {
    if ((getline line <ARGV[i]) <= 0 || line !~ /SPDX-License-Identifier: Apache-2.0/) {
      print ARGV[i] ": no licence line"
      bad = 1
    }
    close(ARGV[i])
  }
  exit bad
}' $all || bad=1
[ "$bad" -eq 0 ] && echo "headers: each compiles alone"
exit "$bad"
