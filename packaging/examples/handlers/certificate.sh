#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# /etc/p2pos/handlers.d/certificate: installs a PEM file (certificate and key) and reloads the web server. Send it
# with `p2posctl msg send NODE... --topic certificate --file PATH`. P2POS_MSG_FILE is the verified copy in the inbox.
# It needs openssl, and keeps the last file as site.pem.previous.
# If you adapt it to keep one certificate for each P2POS_MSG_FILE_NAME, add `--late by-name` to the LIMITS of its unit.
set -eu
certificate=/etc/ssl/private/site.pem
service=nginx

fail() {
  echo "$1" >&2
  exit 1
}

[ -n "${P2POS_MSG_FILE:-}" ] || fail "${P2POS_MSG_FILE_ERROR:-the message does not name a file that was sent to this node}"
expected=$(openssl x509 -in "$P2POS_MSG_FILE" -noout -pubkey) || fail "$P2POS_MSG_FILE_NAME contains no certificate"
found=$(openssl pkey -in "$P2POS_MSG_FILE" -passin pass: -pubout) || fail "$P2POS_MSG_FILE_NAME contains no unencrypted key"
[ "$found" = "$expected" ] || fail "the key in $P2POS_MSG_FILE_NAME does not belong to its first certificate"
openssl crl2pkcs7 -nocrl -certfile "$P2POS_MSG_FILE" >/dev/null || fail "the chain in $P2POS_MSG_FILE_NAME is damaged"
openssl x509 -in "$P2POS_MSG_FILE" -noout -checkend 0 >/dev/null || fail "the certificate has expired"

mkdir -p "${certificate%/*}"
if ! cmp -s "$P2POS_MSG_FILE" "$certificate"; then # an interrupted attempt may have installed it
  install -m 600 "$P2POS_MSG_FILE" "$certificate.new"
  [ ! -e "$certificate" ] || cp -p "$certificate" "$certificate.previous"
  touch "$certificate.untested"
  mv "$certificate.new" "$certificate"
fi
if ! systemctl reload "$service"; then
  [ -e "$certificate.untested" ] || fail "$service cannot reload; it already had this certificate"
  [ -e "$certificate.previous" ] || fail "$service cannot reload"
  cp -p "$certificate.previous" "$certificate.new"
  mv "$certificate.new" "$certificate"
  rm "$certificate.untested"
  fail "$service cannot reload; the previous certificate is back in place"
fi
rm -f "$certificate.untested" "$P2POS_MSG_FILE"
echo "$service has the new certificate"
