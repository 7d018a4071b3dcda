#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# /etc/p2pos/handlers.d/certificate: installs a certificate and reloads the web server. The message names a PEM
# file (certificate and key) that `p2posctl file send` delivers to the inbox. If the file has not arrived yet, the
# handler fails and is retried.
set -eu
inbox=/var/lib/p2pos/inbox
certificate=/etc/ssl/private/site.pem
service=nginx

name=$(cat)
case $name in '' | .* | */*) echo "'$name' is not the name of a certificate" && exit 0 ;; esac
grep -q 'BEGIN CERTIFICATE' "$inbox/$name"
mkdir -p "${certificate%/*}"
install -m 600 "$inbox/$name" "$certificate.new"
mv "$certificate.new" "$certificate"
systemctl reload "$service"
rm "$inbox/$name"
echo "$service has the new certificate"
