/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/trust/key_history.h"

enum snapshot_reason key_history_verify(struct key_history *h, const char *cluster_id, const struct snapshot *s)
{
	struct key_history next = *h;
	const struct snapshot_rules rules = {.cluster_id = cluster_id, .system = &next.key, .source = SNAPSHOT_STORED};
	enum snapshot_reason reason;

	(void)snapshot_check(s, &rules, &reason);
	if (reason == SNAPSHOT_PROOF_SIGNATURE && h->has_former) {
		next = (struct key_history){.key = h->former};
		(void)snapshot_check(s, &rules, &reason);
	}
	if (reason != SNAPSHOT_OK)
		return reason;
	if (reset_get_former_key(&s->reset, &next.former))
		next.has_former = true;
	*h = next;
	return SNAPSHOT_OK;
}

/* A reset has room to name only RESET_VOID_MAX of a revoked admin's snapshots. */
bool key_history_is_voided(const struct reset *reset, const struct snapshot *s)
{
	if (reset_is_void(reset, s->hash))
		return true;
	return wall_cmp(s->issued_at, reset->from) > 0 && reset_refuses(reset, &s->issuer, s->hash);
}
