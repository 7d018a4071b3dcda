#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# build-deb.sh TARBALL DIR [ARCHITECTURE]: Debian packages (source and binary) of a tarball that `make dist`
# made, into DIR, which is emptied first. What it takes to build them is installed by root, and named for others.
#
# The programs use this machine's shared libraries, which get its security updates, and so suit only its distribution.
# With LIBRARIES=bundled, they are portable instead (packaging/portable).
#
# For another architecture than this machine's, P2POSCTL is a program that runs here, for the pages that p2posctl prints.
#
# A version YYYYMMDD-HHMM[-dev] becomes YYYYMMDD.HHMM[~dev]-1+LIBRARIES: a hyphen begins Debian's own revision,
# and what leads to a release sorts before it. The time in the changelog is that of the version, so
# that the same tarball and libraries give the same packages. debian/rules appends the state of the bundled libraries.
set -eu

die() {
  printf 'build-deb.sh: %s\n' "$*" >&2
  exit 1
}

[ $# -eq 2 ] || [ $# -eq 3 ] || die "usage: build-deb.sh TARBALL DIR [ARCHITECTURE]"
tarball=$(realpath "$1")
here=$(cd "$(dirname "$0")" && pwd)
own=$(dpkg --print-architecture)
architecture=${3:-$own}
libraries=${LIBRARIES:-system}
case $libraries:$architecture in
  "system:$own")
    needs="libngtcp2-dev libngtcp2-crypto-gnutls-dev $(sed -n 's/^ \([a-z0-9-]*-dev\) .*/\1/p' "$here/debian/control")"
    set -- "$1" "$2"
    ;;
  "bundled:$own")
    # The libraries are for p2posctl and the unit tests, which run during the build.
    needs="debian-archive-keyring python3 libcmocka-dev libnftnl11 libp11-kit0"
    set -- "$1" "$2" -Ppkg.p2pos.portable
    ;;
  bundled:*)
    needs="debian-archive-keyring python3 crossbuild-essential-$architecture"
    set -- "$1" "$2" -d "-a$architecture" -Ppkg.p2pos.portable,cross,nocheck
    ;;
  system:*) die "a package with the system's libraries can only be built for $own; use LIBRARIES=bundled" ;;
  *) die "LIBRARIES must be bundled or system, not '$libraries'" ;;
esac
# shellcheck disable=SC2086 # a list of words; virtual ones come with debhelper
"$here/apt-packages.sh" build-essential debhelper xz-utils pkgconf scdoc $needs
name=$(basename "$tarball" .tar.xz)
version=${name#p2pos-}
day=${version%%-*} rest=${version#*-}
minute=${rest%%-*}
case $day$minute in
  [0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]) ;;
  *) die "'$version' is not a valid version (expected YYYYMMDD-HHMM)" ;;
esac
upstream=$day.$minute$(printf '%s' "${rest#"$minute"}" | tr - '~')

rm -rf "$2"
mkdir -p "$2"
cd "$2"
shift 2
cp "$tarball" "p2pos_$upstream.orig.tar.xz"
tar -xf "$tarball"
cd "$name"
cp -a packaging/debian debian
cat >debian/changelog <<TEXT
p2pos ($upstream-1+$libraries) unstable; urgency=medium

  * Release $version: see changelog.gz beside this file.

 -- p2pos maintainers <maintainers@p2pos.invalid>  $(LC_ALL=C date -R -u -d "$(printf '%s' "$day" | cut -c1-4)-$(printf '%s' "$day" | cut -c5-6)-$(printf '%s' "$day" | cut -c7-8) $(printf '%s' "$minute" | cut -c1-2):$(printf '%s' "$minute" | cut -c3-4)")
TEXT
dpkg-buildpackage -us -uc "$@"
cd ..
rm -rf "$name"
ls -l -- *.deb
