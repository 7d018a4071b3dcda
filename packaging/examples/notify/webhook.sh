#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Posts a notification as JSON to WEBHOOK_URL. Install it as /etc/p2pos/notify.d/webhook.
set -eu

: "${WEBHOOK_URL:?set it in /etc/p2pos/notify.conf}"
body=$(cat)
# The URL often contains a secret, so it stays out of the process list.
printf 'url = "%s"\n' "$WEBHOOK_URL" |
  curl --config - --fail --silent --show-error --max-time 20 --header 'Content-Type: application/json' --data-raw "$body"
