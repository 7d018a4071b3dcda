#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# release.sh TARBALL DIR TRUST ARCHITECTURES [KEY…]: builds everything that is published from a `make dist` tarball. DIR
# is emptied and receives the sources, the Debian packages, the RPMs, the binary archives for install.sh and
# p2pos-update, the checksums, and a manifest signed with the keys.
#
# TRUST is the trust file for servers that install this release, with a line `url https://…` and lines `key PUBLIC-KEY`.
# It may be "". With APT_KEY in the environment, DIR also becomes an APT repository that is signed with this gpg key.
#
# Each architecture is compiled once, by build-deb.sh, and all its packages contain the same programs, which are portable
# on amd64 and arm64. Timestamps are taken from the version, so the same tarball gives the same bytes.
set -eu
umask 022

die() {
  printf 'release.sh: %s\n' "$*" >&2
  exit 1
}
say() { printf 'release.sh: %s\n' "$*"; }

[ $# -ge 4 ] || die "usage: release.sh TARBALL DIR TRUST ARCHITECTURES [KEY...]"
tarball=$(realpath "$1")
out=$2
trust=$3
architectures=$4
shift 4
[ -z "$trust" ] || grep -q '^key ' "$trust" || die "$trust contains no 'key' line"
here=$(cd "$(dirname "$0")" && pwd)
version=$(basename "$tarball" .tar.xz | sed 's/^p2pos-//')
time=$(printf '%s' "$version" | sed -n 's/^\(....\)\(..\)\(..\)-\(..\)\(..\).*/\1-\2-\3 \4:\5/p')
SOURCE_DATE_EPOCH=$(date -u -d "$time" +%s) || die "'$version' is not a valid version (expected YYYYMMDD-HHMM)"
export SOURCE_DATE_EPOCH
export DEB_BUILD_OPTIONS="${DEB_BUILD_OPTIONS-nocheck}"
"$here/apt-packages.sh" rpm xz-utils
[ -z "${APT_KEY:-}" ] || gpg --list-secret-keys -- "$APT_KEY" >/dev/null ||
  die "APT_KEY: gpg has no secret key '$APT_KEY'; GNUPGHOME selects another keyring"
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

# Extracts a Debian package, and moves its lib below usr.
unpack() { # package, tree
  rm -rf "$2"
  dpkg-deb -x "$1" "$2"
  if [ -d "$2/lib" ]; then
    cp -a "$2/lib" "$2/usr/"
    rm -r "${2:?}/lib"
  fi
}

# Builds the binary archive: the layout of `make install PREFIX=/usr/local`, including what the Debian package omits.
programs() { # architecture, tree
  local_tree=$tmp/local
  rm -rf "$local_tree"
  cp -a "$2/usr" "$local_tree"
  install -m 0755 "$source/install.sh" "$local_tree/libexec/p2pos/"
  make -s -C "$source" units BUILD="$tmp/made" PREFIX=/usr/local
  install -m 0644 "$tmp"/made/units/* "$local_tree/lib/systemd/system/"
  [ -z "$trust" ] || install -m 0644 "$trust" "$local_tree/share/p2pos/releases"
  tar -C "$local_tree" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" --mode=go-w -c . |
    gzip -9n >"$out/p2pos-$version-linux-$1.tar.gz"
}

rpm_package() { # architecture, tree
  case $1 in
    amd64) cpu=x86_64 ;;
    arm64) cpu=aarch64 ;;
    *) cpu=$1 ;;
  esac
  sed -e "s/#UPSTREAM#/$upstream/" -e "/#UPGRADE_CHECK#/r $here/upgrade-check.sh" "$here/debian/p2pos.preinst" >"$tmp/preinst"
  rpmbuild -bb --quiet --target "$cpu-linux" --define "tree $2" --define "upstream $upstream" --define "_topdir $tmp/rpm" \
    --define "preinst $tmp/preinst" --define "revision $revision" \
    --define "_rpmdir $tmp/rpm" --define "_rpmfilename %{NAME}-%{VERSION}-%{RELEASE}.%{ARCH}.rpm" --define "_buildhost localhost" \
    --define "use_source_date_epoch_as_buildtime 1" --define "clamp_mtime_to_source_date_epoch 1" --define "__os_install_post %{nil}" \
    --define "_build_id_links none" --define "debug_package %{nil}" "$here/rpm/p2pos.spec"
  mv "$tmp"/rpm/*.rpm "$out/"
}

rm -rf "$out"
mkdir -p "$out"
cp "$tarball" "$out/"
tar -xf "$tarball" -C "$tmp"
source=$tmp/p2pos-$version
# A p2posctl that runs on this host. It signs the manifest, and generates the manual pages for other architectures.
P2POSCTL=$(realpath "${P2POSCTL:-$here/../build/p2posctl}")
export P2POSCTL
for architecture in $architectures; do
  say "$architecture: compiling"
  case $architecture in amd64 | arm64) libraries=${LIBRARIES:-bundled} ;; *) libraries=${LIBRARIES:-system} ;; esac
  LIBRARIES=$libraries "$here/build-deb.sh" "$tarball" "$tmp/deb" "$architecture" >"$tmp/log" 2>&1 || {
    tail -n 30 "$tmp/log" >&2
    die "could not build the package for $architecture (see above)"
  }
  cp "$tmp"/deb/p2pos_*_"$architecture".deb "$out/"
  package=$(ls "$out"/p2pos_*_"$architecture".deb)
  upstream=$(dpkg-deb -f "$package" Version | sed 's/-[^-]*$//')
  revision=$(dpkg-deb -f "$package" Version | sed 's/.*-//')
  unpack "$package" "$tmp/tree"
  programs "$architecture" "$tmp/tree"
  rpm_package "$architecture" "$tmp/tree"
done
"$here/manifest.sh" "$out" "$@"
(cd "$out" && sha256sum -- * >"$tmp/sums" && cp "$tmp/sums" SHA256SUMS)
if [ -n "${APT_KEY:-}" ]; then
  "$here/apt-repository.sh" "$out" "$APT_KEY"
else
  say "APT_KEY is not set; to add the APT repository: packaging/apt-repository.sh $out KEY"
fi
ls -l "$out"
