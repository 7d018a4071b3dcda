#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# /etc/p2pos/handlers.d/deploy: activates a release, which is a .tar.gz archive or a directory. Send it with
# `p2posctl msg send NODE... --topic deploy --file PATH`. P2POS_MSG_FILE is the verified copy in the inbox.
# Never build that path from the name: an older file can have the same name.
# The link `previous` names the release before `current`. No release is replaced or deleted: a name that is taken becomes
# NAME~2, and you remove the old ones. Keep the default of --late, which rejects an older release.
set -eu
releases=/srv/releases

fail() {
  echo "$1" >&2
  exit 1
}

is_public() { [ -n "$(find "$1" -maxdepth 0 -perm -o=rx)" ]; }
describe() { (cd "$1" && find . -printf '%p %m %l\n' -type f -exec sha256sum {} + | sort); }

[ -n "${P2POS_MSG_FILE:-}" ] || fail "${P2POS_MSG_FILE_ERROR:-the message does not name a file that was sent to this node}"
name=${P2POS_MSG_FILE_NAME%.tar.gz}
case $name in current | previous) fail "'$name' is not allowed as the name of a release" ;; esac
live=
[ ! -d "$releases/current" ] || live=$(realpath "$releases/current")
[ -z "$live" ] || [ -L "$releases/current" ] || fail "$releases/current must be a symbolic link"
staging=$releases/.$name.new
release=$releases/$name
number=1
while [ -e "$release" ]; do
  number=$((number + 1))
  release=$releases/$name~$number
done

trap 'rm -rf "$staging"' EXIT
rm -rf "$staging" # left by a crash
mkdir -p "$staging"
if [ -d "$P2POS_MSG_FILE" ]; then
  cp -R --preserve=mode,timestamps "$P2POS_MSG_FILE/." "$staging"
else
  tar -xzf "$P2POS_MSG_FILE" -C "$staging" --no-same-owner --no-same-permissions
fi
# Add the checks of your application here.
[ -n "$(ls -A "$staging")" ] || fail "$P2POS_MSG_FILE_NAME is empty"
if [ -n "$live" ] && is_public "$live" && ! is_public "$staging"; then # as from mktemp -d
  fail "unlike the current release, other users cannot read $P2POS_MSG_FILE_NAME; run chmod 755 on its top directory"
fi
if [ -n "$live" ] && [ "$(describe "$staging")" = "$(describe "$live")" ]; then # keep the way back
  rm -r "$P2POS_MSG_FILE"
  echo "already runs $name"
  exit 0
fi
mv "$staging" "$release"
[ -z "$live" ] || ln -sfnT "$live" "$releases/previous"
ln -sfnT "$release" "$releases/current"
rm -r "$P2POS_MSG_FILE"
echo "runs $name"
