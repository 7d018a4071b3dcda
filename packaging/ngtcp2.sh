#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# ngtcp2.sh: builds the QUIC library for static linking, from Debian 13's source package with its patches. The Makefile
# runs it where the system's ngtcp2 is too old. It installs nothing, and needs no root.
#
#   packaging/ngtcp2.sh DIR              writes DIR/include, DIR/lib, DIR/notice and, last, DIR/version
#   packaging/ngtcp2.sh --download DIR   only saves the two source files, for a machine without a network
#
# P2POS_NGTCP2_SOURCE names a directory with those files. Nothing is downloaded then. CC and PKG_CONFIG apply.
# Exit: 0, 1 (the build failed), 64 (usage), 65 (wrong checksum), 69 (a file or program is not available).
set -eu

VERSION=1.11.0-1+deb13u1
UPSTREAM=ngtcp2_${VERSION%-*}.orig.tar.xz
UPSTREAM_SHA256=382c15bf66b630f26021631b25b7eb1feac42c67c1d6826189d61091dfaa4d09
PATCHES=ngtcp2_$VERSION.debian.tar.xz
PATCHES_SHA256=5d45f3e07ebaf4fff773d6ec32eee78c8514e17bac67dee8e268fa97af440854
# Mirrors drop a version that is superseded. Debian's snapshot service keeps each file under its SHA-1.
UPSTREAM_SHA1=adcdbb69d93488640aadf30fb977c58123c80238
PATCHES_SHA1=e053e30efb46e5b65aac402dab3b7c751c9ae21f
APT_HELPER=/usr/lib/apt/apt-helper

die() { # exit code, message
  printf 'ngtcp2: %s\n' "$2" >&2
  exit "$1"
}

has_checksum() { [ "$(sha256sum <"$1")" = "$2  -" ]; } # file, SHA-256

list_urls() { # file name, SHA-1
  # shellcheck disable=SC2016 # APT's variable
  own=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 2>/dev/null | head -n 1)
  for mirror in $own http://deb.debian.org/debian/; do echo "${mirror}pool/main/n/ngtcp2/$1"; done | uniq
  echo "http://snapshot.debian.org/file/$2"
}

# APT's downloader knows the machine's proxy. The checksum makes TLS unnecessary.
download() { # URL, file
  rm -f "$2"
  if [ -x "$APT_HELPER" ]; then
    "$APT_HELPER" -qq download-file "$1" "$2"
  else
    curl --fail --silent --show-error --location --retry 3 --max-time 300 --output "$2" "$1"
  fi
}

get_file() { # file name, SHA-256, SHA-1
  if [ -n "${P2POS_NGTCP2_SOURCE:-}" ]; then
    cp "$P2POS_NGTCP2_SOURCE/$1" "$work/" 2>/dev/null ||
      die 69 "$P2POS_NGTCP2_SOURCE lacks $1; on a machine with a network, run: packaging/ngtcp2.sh --download DIR"
    has_checksum "$work/$1" "$2" || die 65 "$P2POS_NGTCP2_SOURCE/$1 has the wrong checksum"
    return
  fi
  for url in $(list_urls "$1" "$3"); do
    download "$url" "$work/$1" >>"$work/log" 2>&1 || continue
    if has_checksum "$work/$1" "$2"; then return; fi
    echo "the download has the wrong checksum" >>"$work/log"
  done
  cat "$work/log" >&2
  die 69 "cannot download $1; see 'Build from source' in docs/start/install.md"
}

get_sources() {
  get_file "$UPSTREAM" "$UPSTREAM_SHA256" "$UPSTREAM_SHA1"
  get_file "$PATCHES" "$PATCHES_SHA256" "$PATCHES_SHA1"
}

unpack() {
  tar -xf "$work/$UPSTREAM" -C "$work" --no-same-owner --strip-components 1
  tar -xf "$work/$PATCHES" -C "$work" --no-same-owner
  while read -r name; do
    patch --silent --batch --fuzz 0 -p 1 -d "$work" -i "debian/patches/$name"
  done <"$work/debian/patches/series"
}

# The variables of the calling make are not meant for this build.
compile() (
  unset MAKEFLAGS MFLAGS MAKELEVEL CPPFLAGS LDFLAGS INSTALL V
  cd "$work" &&
    sh configure --host="$(${CC:-gcc} -dumpmachine)" --prefix=/ --libdir=/lib --enable-lib-only --disable-shared \
      --disable-dependency-tracking --with-pic --with-gnutls --without-openssl \
      CFLAGS="-O2 -fstack-protector-strong -D_FORTIFY_SOURCE=2 -ffunction-sections -fdata-sections" &&
    make -j "$(nproc)" && make install DESTDIR="$work/out"
)

build() { # directory
  for program in patch xz; do
    command -v "$program" >/dev/null || die 69 "the program $program is missing"
  done
  echo "ngtcp2: building version $VERSION for static linking" >&2
  get_sources
  unpack
  if ! compile >"$work/log" 2>&1; then
    tail -n 30 "$work/log" >&2
    die 1 "the build failed (see above)"
  fi
  mkdir -p "$1"
  cp -R "$work/out/include" "$work/out/lib" "$1/"
  printf '==== ngtcp2 %s\n\n%s\n\n' "$VERSION" "$(cat "$work/debian/copyright")" >"$1/notice"
  echo "$VERSION" >"$1/version"
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM HUP
case $#:${1:-} in
  2:--download)
    get_sources
    mkdir -p "$2"
    cp "$work/$UPSTREAM" "$work/$PATCHES" "$2/"
    ;;
  1:[!-]*) build "$1" ;;
  *) die 64 "usage: packaging/ngtcp2.sh [--download] DIR" ;;
esac
