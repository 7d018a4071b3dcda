/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/network/tiebreaker_claims.h"

#include <string.h>

#include "proto/base/text.h"
#include "proto/service/policy/peers.h"

/* The text is these bytes in hex. */
enum { AT_ROLE, AT_PRIORITY, AT_MAC = AT_PRIORITY + 2, AT_SERIAL = AT_MAC + TIEBREAKER_MAC_SIZE, SIZE = AT_SERIAL + 2 };

_Static_assert(TIEBREAKER_CLAIM_SIZE == 2 * SIZE + 1, "a claim fits with its NUL");

bool claim_comes_before(const struct claim *a, const struct claim *b)
{
	if (a->role != b->role)
		return a->role > b->role;
	if (a->priority != b->priority)
		return a->priority > b->priority;
	return memcmp(a->mac, b->mac, sizeof(a->mac)) < 0;
}

void claim_encode(const struct claim *c, uint16_t serial, char ret[TIEBREAKER_CLAIM_SIZE])
{
	uint8_t bytes[SIZE] = {[AT_ROLE] = (uint8_t)c->role,
		[AT_PRIORITY] = (uint8_t)(c->priority >> 8),
		[AT_PRIORITY + 1] = (uint8_t)c->priority,
		[AT_SERIAL] = (uint8_t)(serial >> 8),
		[AT_SERIAL + 1] = (uint8_t)serial};
	struct buf text = BUF_INIT;

	memcpy(bytes + AT_MAC, c->mac, sizeof(c->mac));
	(void)text_hex(&text, (struct bytes){bytes, SIZE});
	(void)text_copy(ret, TIEBREAKER_CLAIM_SIZE, buf_bytes(&text));
	buf_deinit(&text);
}

static bool decode_bytes(const uint8_t bytes[SIZE], struct claim *ret)
{
	int priority = bytes[AT_PRIORITY] << 8 | bytes[AT_PRIORITY + 1];

	if (bytes[AT_ROLE] < TIEBREAKER_CLAIMING)
		return false;
	if (bytes[AT_ROLE] > TIEBREAKER_LEASED)
		return false;
	if (priority > REPORT_PRIORITY_MAX)
		return false;
	*ret = (struct claim){.role = bytes[AT_ROLE], .priority = priority};
	memcpy(ret->mac, bytes + AT_MAC, sizeof(ret->mac));
	return true;
}

static bool decode_text(const char *text, struct claim *ret)
{
	struct buf bytes = BUF_INIT;
	bool is_valid = false;

	if (!text)
		return false;
	if (strlen(text) != TIEBREAKER_CLAIM_SIZE - 1)
		return false;
	if (text_unhex(&bytes, bytes_str(text)) == 0)
		is_valid = decode_bytes(bytes.data, ret);
	buf_deinit(&bytes);
	return is_valid;
}

static struct rivals_entry *find_entry(struct rivals *c, const char *id)
{
	for (struct rivals_entry *e = c->entries; e < c->entries + POLICY_PEERS_MAX; e++)
		if (strcmp(e->id, id) == 0)
			return e;
	return NULL;
}

static struct rivals_entry *add_entry(struct rivals *c, const char *id)
{
	struct rivals_entry *oldest = c->entries;

	for (struct rivals_entry *e = c->entries; e < c->entries + POLICY_PEERS_MAX; e++)
		if (mono_before(e->changed_at, oldest->changed_at))
			oldest = e;
	*oldest = (struct rivals_entry){0};
	(void)text_copy(oldest->id, sizeof(oldest->id), bytes_str(id));
	return oldest;
}

static void hear_claim(struct rivals *c, const char *id, const char *text, const struct claim *claim, mono_t now)
{
	struct rivals_entry *e = find_entry(c, id);

	if (!e)
		e = add_entry(c, id);
	if (e->is_listed && strcmp(e->text, text) == 0)
		return;
	if (e->state == RIVAL_EXPIRED || !e->is_listed) {
		e->state = RIVAL_SEEN;
		e->seen_at = now;
	} else if (mono_since_ms(now, e->seen_at) >= c->term_ms / 10) { /* reports that were held up arrive together */
		e->state = RIVAL_CONFIRMED;
	}
	(void)text_copy(e->text, sizeof(e->text), bytes_str(text));
	e->claim = *claim;
	e->changed_at = now;
	e->is_listed = true;
}

static void read_report(struct rivals *c, const struct policy_peer *p, const char *text, mono_t now)
{
	struct rivals_entry *e = find_entry(c, p->id);
	struct claim claim;

	if (decode_text(text, &claim)) {
		hear_claim(c, p->id, text, &claim, now);
	} else if (e) {
		e->state = RIVAL_EXPIRED;
		e->is_listed = false;
	}
}

static bool has_address(const struct policy_peer *p)
{
	return p->state == REPORT_STARTING || p->state == REPORT_RUNNING || p->state == REPORT_FAILING;
}

/* The daemon shows a report whose lease has expired as not ready, and keeps its token. */
static bool is_unreleased(const struct policy_peer *p)
{
	if (!p->token)
		return false;
	return p->state != REPORT_STOPPING && p->state != REPORT_STOPPED;
}

static void find_serving_peers(struct rivals *c, const struct policy_view *v, const char *const *texts)
{
	c->has_holder_serving = c->has_unreleased_lease = c->has_unclaimed_serving = false;
	for (size_t i = 0; i < v->count; i++) {
		const struct policy_peer *p = &v->peers[i];
		struct claim claim;

		c->has_unreleased_lease |= is_unreleased(p);
		if (!has_address(p))
			continue;
		if (p->token)
			c->has_holder_serving |= p->is_holder;
		else if (!decode_text(texts[i], &claim))
			c->has_unclaimed_serving = true;
	}
}

/* An author that has gone offline, or whose supervisor has ended, has not taken its claim back. That runs out. */
void rivals_set_view(struct rivals *c, const struct policy_view *v, const char *const *texts, mono_t now)
{
	find_serving_peers(c, v, texts);
	(void)rivals_expire(c, now);
	for (struct rivals_entry *e = c->entries; e < c->entries + POLICY_PEERS_MAX; e++)
		if (!peers_find_by_id(v, e->id))
			e->is_listed = false;
	for (size_t i = 0; i < v->count; i++)
		if (v->peers[i].state != REPORT_STOPPED)
			read_report(c, &v->peers[i], texts[i], now);
}

mono_t rivals_expire(struct rivals *c, mono_t now)
{
	mono_t next = MONO_NEVER;

	for (struct rivals_entry *e = c->entries; e < c->entries + POLICY_PEERS_MAX; e++) {
		mono_t end = mono_add_ms(e->changed_at, c->term_ms);

		if (e->state == RIVAL_EXPIRED)
			continue;
		if (mono_reached(end, now))
			e->state = RIVAL_EXPIRED;
		else
			next = mono_min(next, end);
	}
	return next;
}

const struct claim *rivals_find_first(const struct rivals *c, enum rival_state state, enum tiebreaker_role limit)
{
	const struct claim *first = NULL;

	assert(state != RIVAL_EXPIRED);
	for (const struct rivals_entry *e = c->entries; e < c->entries + POLICY_PEERS_MAX; e++) {
		if (e->state < state)
			continue;
		if (e->claim.role > limit)
			continue;
		if (!first || claim_comes_before(&e->claim, first))
			first = &e->claim;
	}
	return first;
}
