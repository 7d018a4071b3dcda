#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# build-deb.sh TARBALL DIR [ARCHITECTURE]: Debian packages (source and binary) of a tarball that `make dist`
# made, into DIR, which is emptied first. What it takes to build them is installed by root, and named for others.
#
# For another architecture than this machine's, a cross compiler does it, with the libraries of that one
# beside our own; P2POSCTL is then a program that runs here, for the pages that p2posctl prints.
#
# Where ngtcp2 comes from backports, it is taken into the programs: such a package installs where backports
# are not enabled.
#
# A version YYYYMMDD-HHMM[-dev] becomes YYYYMMDD.HHMM[~dev]-1: a hyphen begins Debian's own revision,
# and what leads to a release sorts before it. The time in the changelog is that of the version, so
# that the same tarball gives the same packages.
set -eu

die() {
  printf 'build-deb.sh: %s\n' "$*" >&2
  exit 1
}

[ $# -eq 2 ] || [ $# -eq 3 ] || die "usage: build-deb.sh TARBALL DIR [ARCHITECTURE]"
tarball=$(realpath "$1")
here=$(cd "$(dirname "$0")" && pwd)
needs=$(tar -xOf "$tarball" --wildcards '*/packaging/debian/control' | sed -n '/^Build-Depends/,/^$/s/^ \(z\?lib[a-z0-9-]*\|pkgconf\|scdoc\|uthash-dev\)[ ,].*/\1/p')
architecture=$(dpkg --print-architecture)
if [ "${3:-$architecture}" != "$architecture" ]; then
  architecture=$3
  if ! dpkg --print-foreign-architectures | grep -qxF "$architecture"; then
    dpkg --add-architecture "$architecture" || die "run this as root first: dpkg --add-architecture $architecture"
    apt-get update -qq
  fi
  needs=$(printf '%s\n' "$needs" | grep -v cmocka | sed "s/^z\?lib.*\|^pkgconf/&:$architecture/")
  needs="$needs crossbuild-essential-$architecture"
  set -- "$1" "$2" -d "-a$architecture" -Pcross,nocheck
else
  set -- "$1" "$2"
fi
# shellcheck disable=SC2086 # a list of words; virtual ones come with debhelper
"$here/apt-packages.sh" build-essential debhelper xz-utils libngtcp2-dev libngtcp2-crypto-gnutls-dev $needs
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
p2pos ($upstream-1) unstable; urgency=medium

  * Release $version: see changelog.gz beside this file.

 -- p2pos maintainers <maintainers@p2pos.invalid>  $(LC_ALL=C date -R -u -d "$(printf '%s' "$day" | cut -c1-4)-$(printf '%s' "$day" | cut -c5-6)-$(printf '%s' "$day" | cut -c7-8) $(printf '%s' "$minute" | cut -c1-2):$(printf '%s' "$minute" | cut -c3-4)")
TEXT
dpkg-buildpackage -us -uc "$@"
cd ..
rm -rf "$name"
ls -l -- *.deb
