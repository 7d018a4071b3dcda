#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# /etc/p2pos/handlers.d/deploy: unpacks and activates a release. The message names an archive that
# `p2posctl file send` delivers to the inbox. If the archive has not arrived yet, the handler fails and is retried.
set -eu
inbox=/var/lib/p2pos/inbox
releases=/srv/releases

name=$(cat)
case $name in
  '' | .* | */*)
    echo "'$name' is not the name of a release"
    exit 0
    ;;
esac
release=$releases/${name%.tar.gz}
mkdir -p "$release.new"
tar -xzf "$inbox/$name" -C "$release.new"
rm -rf "$release"
mv "$release.new" "$release"
ln -sfn "$release" "$releases/current"
rm "$inbox/$name"
echo "runs ${name%.tar.gz}"
