/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/history_sim.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "tests/lib/p2ptest.h"

struct history_row {
	uint8_t hash[SNAPSHOT_HASH_BYTES];
	struct buf raw;
};

void sim_history_deinit(struct sim_history *h)
{
	while (h->count > 0)
		buf_deinit(&h->rows[--h->count].raw);
	free(h->rows);
	*h = (struct sim_history){0};
}

static struct history_row *find_row(const struct sim_history *h, const uint8_t *hash)
{
	for (size_t i = 0; i < h->count; i++)
		if (memcmp(h->rows[i].hash, hash, SNAPSHOT_HASH_BYTES) == 0)
			return &h->rows[i];
	return NULL;
}

static void put_row(struct sim_history *h, const uint8_t *hash, struct bytes raw)
{
	struct history_row *row = find_row(h, hash);

	if (!row) {
		h->rows = xrealloc(h->rows, ++h->count * sizeof(*h->rows));
		row = &h->rows[h->count - 1];
		*row = (struct history_row){.raw = BUF_INIT};
		memcpy(row->hash, hash, sizeof(row->hash));
	}
	buf_reset(&row->raw);
	assert_ok(buf_put(&row->raw, raw));
}

void sim_history_copy(struct sim_history *to, const struct sim_history *from)
{
	sim_history_deinit(to);
	for (size_t i = 0; i < from->count; i++)
		put_row(to, from->rows[i].hash, buf_bytes(&from->rows[i].raw));
	memcpy(to->complete, from->complete, sizeof(to->complete));
}

void sim_history_put(struct sim_history *h, const struct snapshot *s)
{
	put_row(h, s->hash, buf_bytes(&s->raw));
}

struct bytes sim_history_find(const struct sim_history *h, const uint8_t hash[SNAPSHOT_HASH_BYTES])
{
	const struct history_row *row = find_row(h, hash);

	return row ? buf_bytes(&row->raw) : BYTES_NONE;
}

static void ask_source(struct backfill *b, const struct sim_history *source)
{
	uint8_t hash[SNAPSHOT_HASH_BYTES];
	struct buf request = BUF_INIT;

	backfill_print_request(b, &request);
	assert_true(backfill_parse_request(buf_bytes(&request), hash));
	backfill_note_response(b, find_row(source, hash) ? sim_history_find(source, hash) : BYTES_LIT("{}"));
	buf_deinit(&request);
}

enum backfill_action sim_history_step(struct sim_history *h, struct backfill *b, const struct backfill_facts *f,
	const struct sim_history *const *sources)
{
	enum backfill_action action = backfill_step(b, f);

	switch (action) {
	case BACKFILL_WAIT: break;
	case BACKFILL_READ: backfill_note_read(b, sim_history_find(h, b->wanted)); break;
	case BACKFILL_ASK: ask_source(b, sources[b->source]); break;
	case BACKFILL_STORE:
		sim_history_put(h, &b->fetched);
		backfill_note_stored(b, true, f->now);
		break;
	case BACKFILL_MARK: memcpy(h->complete, b->complete, sizeof(h->complete)); break;
	}
	return action;
}

struct snapshot_log_proof sim_history_audit(const struct sim_history *h, const struct key_public *system)
{
	struct snapshot_log *log = snapshot_log_new();
	struct snapshot_log_proof proof;

	for (size_t i = h->count; i-- > 0;) {
		struct snapshot s;

		assert_ok(snapshot_parse(buf_bytes(&h->rows[i].raw), &s, NULL));
		assert_ok(snapshot_log_add(log, &s));
	}
	proof = snapshot_log_verify(log, system);
	snapshot_log_free(log);
	return proof;
}
