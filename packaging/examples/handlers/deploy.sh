#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# /etc/p2pos/handlers.d/deploy: activates a release, which is a .tar.gz archive or a directory. Send it with
# `p2posctl msg send NODE... --topic deploy --file PATH`. P2POS_MSG_FILE is the verified copy in the inbox.
# Never build that path from the name: an older file can have the same name.
set -eu
releases=/srv/releases

fail() {
  echo "$1" >&2
  exit 1
}

[ -n "${P2POS_MSG_FILE:-}" ] || fail "${P2POS_MSG_FILE_ERROR:-the message does not name a file that was sent to this node}"
name=${P2POS_MSG_FILE_NAME%.tar.gz}
[ "$name" != current ] || fail "'current' is not allowed as the name of a release"
release=$releases/$name
staging=$releases/.$name.new

rm -rf "$staging" # left by a failed attempt
mkdir -p "$staging"
if [ -d "$P2POS_MSG_FILE" ]; then
  cp -R --preserve=timestamps "$P2POS_MSG_FILE/." "$staging"
  chmod -R a+rX "$staging"
else
  tar -xzf "$P2POS_MSG_FILE" -C "$staging" --no-same-owner --no-same-permissions
fi
rm -rf "$release"
mv "$staging" "$release"
ln -sfnT "$release" "$releases/current"
rm -r "$P2POS_MSG_FILE"
echo "runs $name"
