/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/premature.h"

#include <string.h>

static bool includes(const struct snapshot *s, const uint8_t hash[SNAPSHOT_HASH_BYTES])
{
	return memcmp(s->hash, hash, SNAPSHOT_HASH_BYTES) == 0 || chain_has_ancestor(&s->chain, hash);
}

bool premature_covers(const struct premature *p, const struct snapshot *s, const struct snapshot *current)
{
	static const uint8_t unused[SNAPSHOT_HASH_BYTES];

	for (size_t i = 0; i < PREMATURE_MAX && memcmp(p->hashes[i], unused, sizeof(unused)) != 0; i++)
		if (includes(s, p->hashes[i]) && !includes(current, p->hashes[i]))
			return true;
	return false;
}

bool premature_contains(const struct premature *p, const uint8_t hash[SNAPSHOT_HASH_BYTES])
{
	for (size_t i = 0; i < PREMATURE_MAX; i++)
		if (memcmp(p->hashes[i], hash, SNAPSHOT_HASH_BYTES) == 0)
			return true;
	return false;
}

void premature_add(
	struct premature *p, const struct snapshot *s, const struct snapshot *current, struct membership_events *events)
{
	struct membership_event *e;

	/* A node that is far behind, and has a slow clock, would take the current snapshot for a fork. */
	if (!includes(s, current->hash) && !chain_shares_ancestor(&s->chain, &current->chain))
		return;
	memmove(p->hashes[1], p->hashes[0], sizeof(p->hashes) - sizeof(p->hashes[0]));
	memcpy(p->hashes[0], s->hash, SNAPSHOT_HASH_BYTES);
	e = membership_emit(events, MEMBERSHIP_STORE_NOTE, NULL);
	(void)buf_put_str(&e->key, PREMATURE_NOTE); /* the buffers have no limit */
	(void)buf_put(&e->data, bytes_of(p->hashes, sizeof(p->hashes)));
}

void premature_load(struct premature *p, const char *key, struct bytes value)
{
	if (strcmp(key, PREMATURE_NOTE) == 0 && value.len == sizeof(p->hashes))
		memcpy(p->hashes, value.at, value.len);
}
