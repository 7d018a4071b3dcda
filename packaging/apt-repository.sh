#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# apt-repository.sh DIR KEY: turns DIR, which contains p2pos_*.deb, into a signed APT repository. KEY names an OpenPGP
# secret key in gpg's keyring. The script writes DIR/dists and the public key DIR/p2pos.asc.
#
# The suite `develop` lists every package, and `stable` those that are no pre-release. A suite without packages is not
# written, so that copying a pre-release to the site leaves `stable` as it is.
set -eu
umask 022

die() {
  printf 'apt-repository.sh: %s\n' "$*" >&2
  exit 1
}

write_suite() { # suite, index of all architectures
  [ -s "$2" ] || return 0
  suite=$tmp/dists/$1
  architectures=$(sed -n 's/^Architecture: //p' "$2" | sort -u | xargs)
  for architecture in $architectures; do
    mkdir -p "$suite/main/binary-$architecture"
    awk -v RS= -v ORS='\n\n' "/\\nArchitecture: $architecture\\n/" "$2" >"$suite/main/binary-$architecture/Packages"
  done
  field=APT::FTPArchive::Release
  apt-ftparchive -o "$field::Origin=p2pos" -o "$field::Label=p2pos" -o "$field::Suite=$1" -o "$field::Codename=$1" \
    -o "$field::Components=main" -o "$field::Architectures=$architectures" release "$suite" >"$tmp/Release"
  gpg --local-user "$key" --digest-algo SHA512 --output "$suite/InRelease" --clearsign "$tmp/Release" ||
    die "cannot sign with the key '$key' (see above)"
}

if [ $# -ne 2 ] || [ -z "$2" ]; then die "usage: apt-repository.sh DIR KEY"; fi
dir=$1 key=$2
ls "$dir"/p2pos_*.deb >/dev/null 2>&1 || die "$dir contains no package (p2pos_*.deb)"
"$(dirname "$0")/apt-packages.sh" apt-utils gpg gpg-agent
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

(cd "$dir" && apt-ftparchive packages .) >"$tmp/unsorted"
apt-sortpkgs "$tmp/unsorted" | sed 's|^Filename: \./|Filename: |' >"$tmp/develop"
awk -v RS= -v ORS='\n\n' '!/\nVersion: [^\n]*~dev/' "$tmp/develop" >"$tmp/stable"
write_suite stable "$tmp/stable"
write_suite develop "$tmp/develop"
gpg --armor --export-options export-minimal --export "$key" >"$tmp/p2pos.asc"
cp -r "$tmp/dists" "$tmp/p2pos.asc" "$dir/"
