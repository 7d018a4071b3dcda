/* SPDX-License-Identifier: Apache-2.0 */
/* claims.h: what a notification hook on one node does about each incident. Members exchange the claims in the history
 * protocol, to elect one sender (proto/diagnose/election.h).
 *
 *   CLAIMS:  {KEY: {TIME: "waiting" | "sending" | "sent"}}
 *   RECEIPT: {"hook", "now", "sent": CLAIMS}
 *
 * KEY names an incident in the same way on all nodes. TIME is when it happened, by the clock of the claiming node, and
 * tells repetitions apart. The daemon keeps the claims in memory, and the notifier sets them again when it starts.
 *
 * A node that has sent a notification pushes a receipt to the members. They would otherwise repeat the notification if
 * that node went down before they asked for its claims. */
#ifndef P2POS_P2POS_CLAIMS_H
#define P2POS_P2POS_CLAIMS_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/buf.h"
#include "proto/base/clock.h"
#include "proto/base/jsonscan.h"

#define CLAIMS_MAX       512 /* per hook; further ones are dropped, which can repeat a notification */
#define CLAIMS_HOOKS_MAX 32  /* a further hook replaces the one that was set longest ago */
#define CLAIM_HOOK_SIZE  65
#define CLAIM_KEY_SIZE   128

#define CLAIMS_RECEIPT_LIMITS ((struct json_limits){128 * 1024, CLAIMS_MAX * 4 + 8, CLAIM_KEY_SIZE})

/* A notifier that has died or hangs does not renew its claims, and the other nodes take over after these times. */
#define CLAIM_WAITING_MS 15000
#define CLAIM_SENDING_MS 65000 /* a hook may run for a minute */

enum claim_state { CLAIM_NONE, CLAIM_WAITING, CLAIM_SENDING, CLAIM_SENT };

/* Returns CLAIM_NONE for anything but the name of a state. */
enum claim_state claim_read_state(const json_t *value);
void claims_add(json_t *claims, const char *key, wall_t at, enum claim_state state);
/* Returns a new object with the well-formed claims that are still valid `age_ms` after they were set. `claims` may be
 * any value, or NULL. */
json_t *claims_copy_valid(const json_t *claims, int64_t age_ms);

/* The id of a hook has 1 to 64 letters and digits. */
bool claims_hook_is_valid(const char *hook);

/* The claims of the hooks of one node. A zeroed table is empty. */
struct claims_table {
	struct claims_row {
		char hook[CLAIM_HOOK_SIZE];
		json_t *claims;   /* owned; NULL in an unused row */
		json_t *receipts; /* owned; CLAIMS that other nodes have sent, by this node's clock */
		mono_t set_at;
	} rows[CLAIMS_HOOKS_MAX];
};

/* Replaces the claims of a valid `hook`, and returns whether they have changed. */
bool claims_table_set(struct claims_table *t, const char *hook, const json_t *claims, mono_t now);
/* Returns a new object, which is empty for an unknown hook. */
json_t *claims_table_get(const struct claims_table *t, const char *hook, mono_t now);
/* Returns a new object with the receipts that other nodes have pushed. */
json_t *claims_table_get_receipts(const struct claims_table *t, const char *hook);
void claims_table_deinit(struct claims_table *t);

/* Appends a RECEIPT for the claims that are being sent in `before` and are sent in `after`. Returns false if there is
 * none. */
bool claims_encode_receipt(struct buf *out, const char *hook, const json_t *before, const json_t *after, wall_t now);
/* Returns false if `json` is no RECEIPT. One for a hook that this node does not run is dropped. */
bool claims_table_take_receipt(struct claims_table *t, struct bytes json, wall_t now);

#endif
