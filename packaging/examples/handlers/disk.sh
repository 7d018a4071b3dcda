#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# /etc/p2pos/handlers.d/disk: reports the free disk space of this server.
# The order of such requests does not matter, so add `--late run` to the LIMITS of its unit.
df -h --output=avail,pcent,target / /var | tail -n +2 | sort -u
