#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# container-entrypoint.sh: joins a cluster and runs p2posd. It needs no root, and can be restarted.
#
#   P2POS_JOIN             an invitation or a join string, or @FILE for a mounted secret; needed at the first start
#   P2POS_ARCHIVE          instead, this node's archive from `p2posctl init --hosts`
#   P2POS_DATA_DIR         the volume for the node's key, configuration and database (default: /data)
#   CREDENTIALS_DIRECTORY  optional: a mounted secret that contains the node's key as p2pos.node-key
#
# Arguments are passed to `p2posctl join`, for example --announce ADDR. The node's name is the container's host name.
set -eu

dir=${P2POS_DATA_DIR:-/data}

[ -z "${P2POS_ARCHIVE:-}" ] || p2posctl node restore "$P2POS_ARCHIVE" --data-dir "$dir"

case ${P2POS_JOIN:-} in
'')
  if [ ! -e "$dir/config.json" ]; then
    echo "container-entrypoint.sh: $dir contains no node yet; set P2POS_JOIN to an invitation, or to @FILE" >&2
    exit 64
  fi
  ;;
@*) p2posctl join "$P2POS_JOIN" --data-dir "$dir" "$@" ;;
# An argument would show the invitation in the process list of the host.
*) printf '%s\n' "$P2POS_JOIN" | p2posctl join - --data-dir "$dir" "$@" ;;
esac

unset P2POS_JOIN
exec p2posd --data-dir "$dir"
