#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# /etc/p2pos/handlers.d/certificate: installs a PEM file (certificate and key) and reloads the web server. Send it
# with `p2posctl msg send NODE... --topic certificate --file PATH`. P2POS_MSG_FILE is the verified copy in the inbox.
# If you adapt it to keep one certificate for each P2POS_MSG_FILE_NAME, add `--late by-name` to the LIMITS of its unit.
set -eu
certificate=/etc/ssl/private/site.pem
service=nginx

fail() {
  echo "$1" >&2
  exit 1
}

[ -n "${P2POS_MSG_FILE:-}" ] || fail "${P2POS_MSG_FILE_ERROR:-the message does not name a file that was sent to this node}"
grep -q 'BEGIN CERTIFICATE' "$P2POS_MSG_FILE" || fail "$P2POS_MSG_FILE_NAME contains no certificate"
mkdir -p "${certificate%/*}"
install -m 600 "$P2POS_MSG_FILE" "$certificate.new"
mv "$certificate.new" "$certificate"
systemctl reload "$service"
rm "$P2POS_MSG_FILE"
echo "$service has the new certificate"
