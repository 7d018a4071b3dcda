/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/backfill.h"

#include <assert.h>
#include <string.h>

#include "proto/base/text.h"
#include "proto/p2pos/json.h"

void backfill_deinit(struct backfill *b)
{
	snapshot_deinit(&b->fetched);
}

static bool is_same_hash(const uint8_t *a, const uint8_t *b)
{
	return memcmp(a, b, SNAPSHOT_HASH_BYTES) == 0;
}

static bool has_parent(const struct snapshot *s)
{
	return s->chain.is_given && !s->chain.is_first;
}

/* ---- the walk ---- */

/* Any peer can drop a link, and a stolen admin key can sign another. The child also names its grandparent. */
static bool has_expected_link(const struct backfill *b, const struct snapshot *s)
{
	if (b->child.before_count == 0)
		return true;
	return has_parent(s) && memcmp(s->chain.prev, b->child.before[0], CHAIN_BEFORE_BYTES) == 0;
}

static bool is_wanted(struct backfill *b, struct snapshot *s)
{
	if (!is_same_hash(s->hash, b->wanted))
		return false;
	if (!has_expected_link(b, s))
		return false;
	if (!snapshot_check_chain(s) || !snapshot_check_description(s))
		return false;
	return key_history_verify(&b->keys, b->cluster_id, s) == SNAPSHOT_OK;
}

static bool take_snapshot(struct backfill *b, struct bytes json)
{
	if (json.len == 0 || snapshot_parse(json, &b->fetched, NULL))
		return false;
	if (is_wanted(b, &b->fetched))
		return true;
	snapshot_deinit(&b->fetched);
	return false;
}

static bool is_last(const struct backfill *b, const struct snapshot *s)
{
	if (!has_parent(s))
		return true;
	if (is_same_hash(s->chain.prev, b->complete))
		return true;
	return b->count >= b->count_max || b->bytes >= b->bytes_max;
}

static void go_to_parent(struct backfill *b)
{
	b->count++;
	b->bytes += b->fetched.raw.len;
	b->state = is_last(b, &b->fetched) ? BACKFILL_MARK_DUE : BACKFILL_READ_DUE;
	b->child = b->fetched.chain;
	memcpy(b->wanted, b->child.prev, sizeof(b->wanted));
	snapshot_deinit(&b->fetched);
}

/* The walk begins by reading the current snapshot, so that the owner knows the row that its ancestors precede. */
static void start_walk(struct backfill *b, const struct backfill_facts *f)
{
	b->state = BACKFILL_READ_DUE;
	b->keys = (struct key_history){.key = *f->system};
	b->child = (struct chain){0};
	b->count = b->bytes = 0;
	memcpy(b->cluster_id, f->current->cluster_id, sizeof(b->cluster_id));
	memcpy(b->wanted, f->current->hash, sizeof(b->wanted));
}

static void follow_current(struct backfill *b, const struct backfill_facts *f)
{
	const struct snapshot *s = f->current;

	assert(b->state == BACKFILL_IDLE || b->state == BACKFILL_ASK_DUE);
	if (!s || !f->system)
		return;
	if (!s->chain.is_given) /* a member may still supply the link */
		return;
	if (is_same_hash(s->hash, b->newest))
		return;
	if (is_same_hash(s->hash, b->complete))
		b->state = BACKFILL_IDLE;
	else if (s->chain.is_first || is_same_hash(s->chain.prev, b->complete))
		b->state = BACKFILL_MARK_DUE;
	else if (b->state == BACKFILL_IDLE || !is_same_hash(s->chain.prev, b->newest))
		start_walk(b, f);
	memcpy(b->newest, s->hash, sizeof(b->newest));
}

static void pause_asking(struct backfill *b, mono_t now)
{
	b->state = BACKFILL_ASK_DUE;
	b->failures = 0;
	b->ask_at = mono_add_ms(now, b->pause_ms);
	b->pause_ms = 2 * b->pause_ms < BACKFILL_PAUSE_MS_MAX ? 2 * b->pause_ms : BACKFILL_PAUSE_MS_MAX;
}

static enum backfill_action ask_member(struct backfill *b, const struct backfill_facts *f)
{
	if (mono_before(f->now, b->ask_at))
		return BACKFILL_WAIT;
	if (b->failures >= f->source_count || b->failures >= BACKFILL_SOURCES_MAX) {
		pause_asking(b, f->now);
		return BACKFILL_WAIT;
	}
	b->source %= f->source_count;
	b->state = BACKFILL_ASKING;
	return BACKFILL_ASK;
}

enum backfill_action backfill_step(struct backfill *b, const struct backfill_facts *f)
{
	if (b->state == BACKFILL_IDLE || b->state == BACKFILL_ASK_DUE)
		follow_current(b, f);
	switch (b->state) {
	case BACKFILL_READ_DUE:
		b->state = BACKFILL_READING;
		return BACKFILL_READ;
	case BACKFILL_ASK_DUE: return ask_member(b, f);
	case BACKFILL_STORE_DUE:
		b->state = BACKFILL_STORING;
		return BACKFILL_STORE;
	case BACKFILL_MARK_DUE:
		b->state = BACKFILL_IDLE;
		memcpy(b->complete, b->newest, sizeof(b->complete));
		return BACKFILL_MARK;
	case BACKFILL_IDLE:
	case BACKFILL_READING:
	case BACKFILL_ASKING:
	case BACKFILL_STORING: break;
	}
	return BACKFILL_WAIT;
}

mono_t backfill_deadline(const struct backfill *b)
{
	return b->state == BACKFILL_ASK_DUE ? b->ask_at : MONO_NEVER;
}

/* ---- results ---- */

void backfill_note_read(struct backfill *b, struct bytes json)
{
	assert(b->state == BACKFILL_READING);
	if (take_snapshot(b, json)) {
		go_to_parent(b);
		return;
	}
	b->state = BACKFILL_ASK_DUE;
	b->failures = 0;
	b->pause_ms = BACKFILL_PAUSE_MS_MIN;
	b->ask_at = MONO_ZERO;
}

void backfill_note_response(struct backfill *b, struct bytes json)
{
	assert(b->state == BACKFILL_ASKING);
	if (take_snapshot(b, json)) {
		b->state = BACKFILL_STORE_DUE;
		return;
	}
	b->state = BACKFILL_ASK_DUE;
	b->failures++;
	b->source++;
}

void backfill_note_stored(struct backfill *b, bool ok, mono_t now)
{
	assert(b->state == BACKFILL_STORING);
	if (ok) {
		go_to_parent(b);
		return;
	}
	snapshot_deinit(&b->fetched);
	pause_asking(b, now);
}

/* The short wait lets the member announce its protocols, and limits the requests that a flapping member causes. */
void backfill_note_member(struct backfill *b, mono_t now)
{
	b->pause_ms = BACKFILL_PAUSE_MS_MIN;
	b->ask_at = mono_min(b->ask_at, mono_add_ms(now, BACKFILL_PAUSE_MS_MIN));
}

void backfill_note_loss(struct backfill *b)
{
	memset(b->complete, 0, sizeof(b->complete));
	memset(b->newest, 0, sizeof(b->newest));
}

/* ---- the request ---- */

void backfill_print_request(const struct backfill *b, struct buf *out)
{
	(void)buf_put_str(out, "{\"hash\":\"");
	(void)text_hex(out, bytes_of(b->wanted, sizeof(b->wanted)));
	(void)buf_put_str(out, "\"}\n");
}

bool backfill_parse_request(struct bytes json, uint8_t ret_hash[SNAPSHOT_HASH_BYTES])
{
	static const struct json_limits limits = BACKFILL_REQUEST_LIMITS;
	bool is_valid;
	json_t *o;

	if (message_load(json, &limits, &o))
		return false;
	is_valid = message_hex(o, "hash", ret_hash, SNAPSHOT_HASH_BYTES) == 0;
	json_decref(o);
	return is_valid;
}
