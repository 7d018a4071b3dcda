#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Mails a notification to MAIL_TO (default: root). Install it as /etc/p2pos/notify.d/mail.
set -eu

sendmail -i -t <<END
To: ${MAIL_TO:-root}
Subject: [$P2POS_NOTIFY_CLUSTER] $P2POS_NOTIFY_TEXT
Auto-Submitted: auto-generated

$P2POS_NOTIFY_TIME $P2POS_NOTIFY_TEXT
END
