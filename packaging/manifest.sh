#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# manifest.sh DIR [KEY…]: writes the manifest that describes the release in DIR to p2pos-update (updates.md), and
# signs it with the keys. It is valid for 30 days. Run this again before then: servers reject an expired manifest,
# because an attacker could be withholding a newer one.
#
# P2POSCTL is the program that signs (build/p2posctl). SINCE is the oldest version that may update to this one,
# by default that of the upgrade check.
set -eu

since=${SINCE:-$(sed -n 's/^OLDEST=//p' "$(dirname "$0")/upgrade-check.sh")}

die() {
  printf 'manifest.sh: %s\n' "$*" >&2
  exit 1
}

[ $# -ge 1 ] || die "usage: manifest.sh DIR [KEY...]"
dir=$1
shift
ctl=$(realpath "${P2POSCTL:-build/p2posctl}")
files=$(cd "$dir" && ls p2pos-*-linux-*.tar.gz) || die "$dir contains no binary archive (p2pos-VERSION-linux-ARCH.tar.gz)"
version=$(printf '%s\n' "$files" | sed 's/^p2pos-//; s/-linux-.*//' | sort -u)
[ "$(printf '%s\n' "$version" | wc -l)" -eq 1 ] || die "$dir contains more than one version"
case $version in
  *-dev) channels=develop ;;
  *) channels="stable develop" ;;
esac
now=$(date +%s)
stamp() { date -u -d "@$1" +%Y-%m-%dT%H:%M:%SZ; }

manifest=$(mktemp)
trap 'rm -f "$manifest" "$manifest.signed"' EXIT
{
  printf '%s\n' "p2pos release 1" "version $version" "channels $channels" "since $since" \
    "valid $(stamp "$now") $(stamp $((now + 30 * 86400)))"
  for file in $files; do
    system=${file#"p2pos-$version-"}
    printf 'file %s %s %s %s\n' "${system%.tar.gz}" "$file" "$(stat -c %s "$dir/$file")" "$(sha256sum "$dir/$file" | cut -d ' ' -f 1)"
  done
} >"$manifest"
for key; do
  "$ctl" release sign "$manifest" --key "@${key#@}" >"$manifest.signed"
  mv "$manifest.signed" "$manifest"
done
for channel in $channels; do install -m 0644 "$manifest" "$dir/p2pos-$channel.manifest"; done
[ $# -ge 2 ] || echo "manifest.sh: $# of 2 required signatures; to add one with another release key: p2posctl release sign MANIFEST --key @FILE"
