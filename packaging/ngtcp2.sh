#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# ngtcp2.sh: builds the QUIC library for static linking. The Makefile runs it where the system's ngtcp2 is too old.
# It installs nothing, and needs no root.
#
#   packaging/ngtcp2.sh DIR              writes DIR/include, DIR/lib, DIR/notice and, last, DIR/version
#   packaging/ngtcp2.sh --download DIR   only saves the source, for a machine without a network
#
# Mirrors drop a version that is superseded, so it takes the first source that is available:
#
#   1. The pinned source package of Debian 13, verified by its checksums.
#   2. A later source package of Debian 13, verified by Debian's signature.
#   3. The pinned upstream release alone, verified by its checksum.
#
# P2POS_NGTCP2_SOURCE names a directory with the files of 1 or 3. Nothing is downloaded then.
# CC and PKG_CONFIG apply, and NGTCP2_OPT replaces the flags for optimization and hardening.
# Exit: 0, 1 (the build failed), 64 (usage), 65 (wrong checksum), 69 (a file or program is not available).
set -eu

# The upstream release must be safe without Debian's patches. The only patch is for qlog, which p2pos does not enable.
VERSION=1.11.0-1+deb13u1
RELEASE=${VERSION%-*}
UPSTREAM=ngtcp2_${RELEASE}.orig.tar.xz
UPSTREAM_SHA256=382c15bf66b630f26021631b25b7eb1feac42c67c1d6826189d61091dfaa4d09
PATCHES=ngtcp2_$VERSION.debian.tar.xz
PATCHES_SHA256=5d45f3e07ebaf4fff773d6ec32eee78c8514e17bac67dee8e268fa97af440854
UPSTREAM_URL=https://github.com/ngtcp2/ngtcp2/releases/download/v$RELEASE/ngtcp2-$RELEASE.tar.xz
# Debian's snapshot service keeps each file under its SHA-1.
SNAPSHOT_URL=http://snapshot.debian.org/file/adcdbb69d93488640aadf30fb977c58123c80238
SUITE=trixie
KEYRING=/usr/share/keyrings/debian-archive-keyring.gpg
TIMEOUT_SECONDS=20 # for a host that does not respond
APT_HELPER=/usr/lib/apt/apt-helper

die() { # exit code, message
  printf 'ngtcp2: %s\n' "$2" >&2
  exit "$1"
}

has_checksum() { [ "$(sha256sum <"$1")" = "$2  -" ]; } # file, SHA-256

list_mirrors() { # [path to append]
  for mirror in $own_mirror http://deb.debian.org/debian/; do echo "$mirror${1:-}"; done | uniq
}

# APT's downloader knows the machine's proxy. The checksum makes TLS unnecessary.
download() { # URL, file
  if [ -x "$APT_HELPER" ]; then
    "$APT_HELPER" -qq -o Acquire::Retries=1 -o "Acquire::http::Timeout=$TIMEOUT_SECONDS" download-file "$1" "$2"
  else
    curl --fail --silent --show-error --location --retry 1 --connect-timeout "$TIMEOUT_SECONDS" --max-time 300 \
      --output "$2" "$1"
  fi
}

# ---- Each of these puts only verified files into $verified.

download_pinned() { # file name, SHA-256, further URLs...
  name=$1 checksum=$2
  shift 2
  for url in $(list_mirrors "pool/main/n/ngtcp2/$name") "$@"; do
    rm -f "$work/download"
    if ! download "$url" "$work/download" >"$work/log" 2>&1; then
      grep -m 1 '^E:\|^curl:' "$work/log" >>"$work/failures" || echo "$url: failed" >>"$work/failures"
    elif has_checksum "$work/download" "$checksum"; then
      mv "$work/download" "$verified/$name"
      return
    else
      echo "$url: wrong checksum" >>"$work/failures"
    fi
  done
  return 1
}

copy_pinned() { # file name, SHA-256, [another name that the file may have]
  for name in "$1" ${3:+"$3"}; do
    cp "$P2POS_NGTCP2_SOURCE/$name" "$verified/$1" 2>/dev/null || continue
    has_checksum "$verified/$1" "$2" || die 65 "$P2POS_NGTCP2_SOURCE/$name has the wrong checksum"
    return
  done
  return 1
}

# APT runs with its own source and lists. The machine's settings apply, because they may name a proxy, except those
# that would act on its own caches or weaken the verification.
download_signed() ( # mirror
  cd "$(mktemp -d "$work/apt.XXXXXX")" && mkdir -p lists/partial empty || exit 1
  echo "deb-src [signed-by=$KEYRING] $1 $SUITE main" >sources.list
  cat >apt.conf <<TEXT
#clear APT::Update;
#clear APT::Default-Release;
Dir { State::Lists "$PWD/lists"; Cache "$PWD"; Etc::SourceList "$PWD/sources.list"; Etc::SourceParts "$PWD/empty"; };
APT::Get::AllowUnauthenticated "false";
Acquire { AllowInsecureRepositories "false"; AllowWeakRepositories "false"; Retries "1"; http::Timeout "$TIMEOUT_SECONDS"; };
TEXT
  apt-get -qq -c apt.conf update || exit 1
  apt-get -qq -c apt.conf source --download-only ngtcp2 || exit 1
  found=$(sed -n 's/^Version: //p' ngtcp2_*.dsc | head -n 1)
  dpkg --compare-versions "$found" gt "$VERSION" || { echo "E: $1 has only version $found" && exit 1; }
  set -- "ngtcp2_${found%-*}.orig.tar.xz" "ngtcp2_$found.debian.tar.xz"
  [ -f "$1" ] && [ -f "$2" ] && mv "$@" "$verified/"
)

download_successor() {
  for url in $(list_mirrors); do
    if download_signed "$url" >"$work/log" 2>&1; then return; fi
    grep -m 1 '^E:' "$work/log" >>"$work/failures"
  done
  return 1
}

ask_for_source() { # what has failed
  sed 's/^\(E: \)\?/  /' "$work/failures" >&2
  die 69 "$1. Copy $UPSTREAM_URL into a directory DIR on this machine, and repeat the command with P2POS_NGTCP2_SOURCE=DIR"
}

# A machine without a network can verify only the pinned files.
get_sources() { # pinned or any
  if [ -n "${P2POS_NGTCP2_SOURCE:-}" ]; then
    copy_pinned "$UPSTREAM" "$UPSTREAM_SHA256" "${UPSTREAM_URL##*/}" || ask_for_source "$P2POS_NGTCP2_SOURCE lacks the source"
    [ ! -e "$P2POS_NGTCP2_SOURCE/$PATCHES" ] || copy_pinned "$PATCHES" "$PATCHES_SHA256"
    return
  fi
  # shellcheck disable=SC2016 # APT's variable
  own_mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 2>/dev/null | head -n 1)
  if ! download_pinned "$PATCHES" "$PATCHES_SHA256" && [ "$1" = any ] && download_successor; then return; fi
  download_pinned "$UPSTREAM" "$UPSTREAM_SHA256" "$UPSTREAM_URL" "$SNAPSHOT_URL" || ask_for_source "cannot download the source"
}

# ---- The build

# Sets $version and $licence.
unpack() {
  tar -xf "$verified"/*.orig.tar.xz -C "$work" --no-same-owner --strip-components 1
  version=$RELEASE licence=COPYING
  set -- "$verified"/*.debian.tar.xz
  [ -f "$1" ] || return 0
  version=$(basename "${1##*_}" .debian.tar.xz) licence=debian/copyright
  tar -xf "$1" -C "$work" --no-same-owner
  [ -f "$work/debian/patches/series" ] || return 0
  sed 's/#.*//' "$work/debian/patches/series" | while read -r name _; do
    [ -z "$name" ] || patch --silent --batch --fuzz 0 -p 1 -d "$work" -i "debian/patches/$name"
  done
}

# The variables of the calling make are not meant for this build. It needs no C++, and bash would be slower than sh.
compile() (
  unset MAKEFLAGS MFLAGS MAKELEVEL CPPFLAGS LDFLAGS INSTALL V
  cd "$work" &&
    CONFIG_SHELL=/bin/sh CXX=no sh configure --host="$(${CC:-gcc} -dumpmachine)" --prefix=/ --libdir=/lib --enable-lib-only --disable-shared \
      --disable-dependency-tracking --with-pic --with-gnutls --without-openssl \
      CFLAGS="${NGTCP2_OPT:--O2 -fstack-protector-strong -D_FORTIFY_SOURCE=2} -ffunction-sections -fdata-sections" &&
    make -j "$(nproc)" && make install DESTDIR="$work/out"
)

build() { # directory
  for program in patch xz; do
    command -v "$program" >/dev/null || die 69 "the program $program is missing"
  done
  get_sources any
  unpack
  echo "ngtcp2: building version $version for static linking" >&2
  if ! compile >"$work/log" 2>&1; then
    tail -n 30 "$work/log" >&2
    die 1 "the build failed (see above)"
  fi
  mkdir -p "$1"
  cp -R "$work/out/include" "$work/out/lib" "$1/"
  printf '==== ngtcp2 %s\n\n%s\n\n' "$version" "$(cat "$work/$licence")" >"$1/notice"
  echo "$version" >"$1/version"
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM HUP
verified=$work/verified
mkdir "$verified"
: >"$work/failures"
case $#:${1:-} in
  2:--download)
    get_sources pinned
    mkdir -p "$2"
    cp "$verified"/* "$2/"
    ;;
  1:[!-]*) build "$1" ;;
  *) die 64 "usage: packaging/ngtcp2.sh [--download] DIR" ;;
esac
