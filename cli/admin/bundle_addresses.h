/* SPDX-License-Identifier: Apache-2.0 */
/* bundle_addresses.h: puts the addresses of several members into an admin bundle, so that the web UI can still connect
 * when one of them is down. */
#ifndef P2POS_CLI_ADMIN_BUNDLE_ADDRESSES_H
#define P2POS_CLI_ADMIN_BUNDLE_ADDRESSES_H

#include "cli/cli.h"
#include "proto/p2pos/tokens.h"

/* Replaces the addresses in `b` with one address per member, online members first. Returns false and changes nothing
 * if no daemon responds, or if the daemon belongs to another cluster. */
bool bundle_fetch_addresses(struct cli *c, struct admin_bundle *b);

/* Updates the addresses in the file admin.bundle beside --admin-key, if it is unencrypted and belongs to this user.
 * Reports no error, because the bundle remains usable with its old addresses. */
void bundle_update_file(struct cli *c);
/* Replaces a bundle atomically, with mode 0600. Returns false if the old file remains. */
bool bundle_replace_file(const char *path, struct bytes text);

#endif
