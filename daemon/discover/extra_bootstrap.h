/* SPDX-License-Identifier: Apache-2.0 */
/* extra_bootstrap.h: the entries from `p2posctl bootstrap add`, which supplement init_connections.
 *
 * The configuration file belongs to the operator, so these entries are stored in the database. The record has a line
 * for each entry: '+' (enabled) or '-' (disabled), followed by the address. This module performs no I/O. */
#ifndef P2POS_DISCOVER_EXTRA_BOOTSTRAP_H
#define P2POS_DISCOVER_EXTRA_BOOTSTRAP_H

#include "config/config.h"

#define EXTRA_BOOTSTRAP_MAX 32 /* the next entry replaces a disabled one, or is refused */

/* A zeroed struct is empty. */
struct extra_bootstrap {
	size_t count;
	struct extra_entry *at; /* owned; NULL until the first entry */
};

void extra_bootstrap_deinit(struct extra_bootstrap *a);

/* Adds the entries of a stored record. Lines that cannot be parsed are skipped. */
void extra_bootstrap_load(struct extra_bootstrap *a, struct bytes record);

/* Returns the i-th of the enabled entries, or of the disabled ones. It is borrowed; NULL past the end. */
const struct config_bootstrap *extra_bootstrap_at(const struct extra_bootstrap *a, bool is_enabled, size_t i);

/* Enables or disables an entry. After a change, `record` holds the new record to store. Returns 0, P2P_ERR_INVALID,
 * P2P_ERR_NOT_FOUND, P2P_ERR_DENIED (an entry of `config` cannot be disabled), or P2P_ERR_FULL if the table or `record`
 * has no room. An error leaves the entries unchanged. */
int extra_bootstrap_set(struct extra_bootstrap *a, const struct config *config, struct bytes address, bool on,
	struct buf *record, bool *ret_changed);

#endif
