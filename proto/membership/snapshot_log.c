/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/snapshot_log.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/trust/key_history.h"

struct snapshot_log *snapshot_log_new(void)
{
	return xcalloc(1, sizeof(struct snapshot_log));
}

void snapshot_log_free(struct snapshot_log *log)
{
	for (size_t i = 0; i < log->count; i++)
		snapshot_deinit(&log->entries[i].snapshot);
	free(log);
}

int snapshot_log_add(struct snapshot_log *log, struct snapshot *take_snapshot)
{
	struct snapshot_log_entry *e = log->entries, *end = e + log->count;

	while (e != end && snapshot_cmp(&e->snapshot, take_snapshot) > 0)
		e++;
	if (e != end && snapshot_cmp(&e->snapshot, take_snapshot) == 0) {
		/* Older versions drop the link when they store or forward a snapshot. */
		if (e->snapshot.chain.is_given && (e->snapshot.description.body || !take_snapshot->description.body)) {
			snapshot_deinit(take_snapshot);
		} else {
			snapshot_deinit(&e->snapshot);
			e->snapshot = *take_snapshot;
		}
		return 0;
	}
	if (log->count == SNAPSHOT_LOG_MAX) {
		snapshot_deinit(take_snapshot);
		return P2P_ERR_FULL;
	}
	memmove(e + 1, e, (size_t)(end - e) * sizeof(*e));
	*e = (struct snapshot_log_entry){.snapshot = *take_snapshot};
	log->count++;
	return 0;
}

/* Returns the index of the parent of `s`, or `log->count` if it names none or the log does not have it. */
static size_t find_parent(const struct snapshot_log *log, const struct snapshot *s)
{
	size_t i = 0;

	if (!s->chain.is_given || s->chain.is_first)
		return log->count;
	while (i < log->count && memcmp(log->entries[i].snapshot.hash, s->chain.prev, CHAIN_HASH_BYTES) != 0)
		i++;
	return i;
}

/* What the log holds before a given snapshot. */
struct older_snapshots {
	size_t count;  /* without the lost ones */
	bool has_link; /* any of them, lost or not, comes from a version that records its parent */
};

/* Marks the older snapshots that the one at `index` shows to be lost, and describes what remains. */
static struct older_snapshots mark_lost(struct snapshot_log *log, size_t index)
{
	const struct snapshot *s = &log->entries[index].snapshot;
	struct older_snapshots older = {0};

	for (size_t i = index + 1; i < log->count; i++) {
		struct snapshot_log_entry *e = &log->entries[i];

		if (snapshot_left_out(s, &e->snapshot) || key_history_is_voided(&s->reset, &e->snapshot))
			e->is_lost = true;
	}
	for (const struct snapshot_log_entry *e = log->entries; e < log->entries + log->count; e++) {
		if (e->is_in_chain || wall_cmp(e->snapshot.issued_at, s->issued_at) >= 0)
			continue;
		older.count += !e->is_lost;
		older.has_link = older.has_link || e->snapshot.chain.is_given;
	}
	return older;
}

/* Explains why the chain ends at a valid snapshot that has no older parent in the log. */
static enum snapshot_log_end classify_end(const struct chain *link, const struct older_snapshots *older)
{
	if (link->is_given && link->is_first)
		return older->count ? SNAPSHOT_LOG_FALSE_FIRST : SNAPSHOT_LOG_COMPLETE;
	if (older->count == 0)
		return SNAPSHOT_LOG_TRUNCATED;
	if (link->is_given)
		return SNAPSHOT_LOG_MISSING_PARENT;
	/* Once the admins' tools record parents, a snapshot without one is a gap and not a legacy. */
	return older->has_link ? SNAPSHOT_LOG_UNLINKED : SNAPSHOT_LOG_LEGACY;
}

struct snapshot_log_proof snapshot_log_verify(struct snapshot_log *log, const struct key_public *system)
{
	struct key_history keys = {.key = system ? *system : (struct key_public){{0}}};
	struct snapshot_log_proof proof = {.reason = SNAPSHOT_OK};

	for (size_t i = 0; i < log->count; i++)
		log->entries[i].is_in_chain = false;
	for (;;) {
		struct older_snapshots older;
		struct snapshot *s;
		size_t parent;

		assert(proof.last < log->count && proof.verified_count < log->count);
		log->entries[proof.last].is_in_chain = true;
		s = &log->entries[proof.last].snapshot;
		older = mark_lost(log, proof.last);
		if (system)
			proof.reason = key_history_verify(&keys, log->entries[0].snapshot.cluster_id, s);
		if (proof.reason != SNAPSHOT_OK) {
			proof.end = SNAPSHOT_LOG_INVALID;
			return proof;
		}
		if (system && !snapshot_check_chain(s)) {
			proof.end = SNAPSHOT_LOG_FORGED_LINK;
			return proof;
		}
		if (system && !snapshot_check_description(s)) {
			proof.end = SNAPSHOT_LOG_FORGED_DESCRIPTION;
			return proof;
		}
		proof.verified_count++;
		parent = find_parent(log, s);
		/* A parent can precede its child in the log, if an outdated node has attached a later reset to it. */
		if (parent == log->count || log->entries[parent].is_in_chain) {
			proof.end = classify_end(&s->chain, &older);
			proof.legacy_count = proof.end == SNAPSHOT_LOG_LEGACY ? older.count : 0;
			return proof;
		}
		proof.last = parent;
	}
}

const struct snapshot *snapshot_log_find_base(const struct snapshot_log *log, size_t index)
{
	const struct snapshot *s;
	size_t base;

	assert(index < log->count);
	s = &log->entries[index].snapshot;
	base = find_parent(log, s);
	if (base == log->count && !s->chain.is_first) {
		base = index + 1;
		while (base < log->count && log->entries[base].is_lost)
			base++;
	}
	return base < log->count ? &log->entries[base].snapshot : NULL;
}
