/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/invites.h"

#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

struct entry {
	struct invite invite;
	char id[INVITE_ID_SIZE];
	bool unsaved;
	enum invites_fanout unsent;
	size_t reported_requests; /* the requests that invites_next() has returned */
};

struct invites {
	char cluster_id[CLUSTER_ID_SIZE];
	size_t count;
	struct entry at[INVITES_MAX];
	size_t gone_count; /* removed invitations that are still in the database */
	char gone[INVITES_MAX][INVITE_ID_SIZE];
};

/* ---- names ---- */

static const struct {
	const char *name, *text;
} verdicts[] = {
#define X(id, name, text) {name, text},
	INVITES_VERDICTS(X)
#undef X
};

const char *invites_verdict_name(enum invites_verdict v)
{
	return v < INVITES_VERDICT_COUNT ? verdicts[v].name : "unknown";
}

const char *invites_verdict_text(enum invites_verdict v)
{
	return v < INVITES_VERDICT_COUNT ? verdicts[v].text : "the invitation was rejected";
}

enum invites_verdict invites_verdict_of(struct bytes name)
{
	unsigned v = 0;

	while (v < INVITES_VERDICT_COUNT && !bytes_eq(name, bytes_str(verdicts[v].name)))
		v++;
	return (enum invites_verdict)v;
}

const char *invites_state_name(enum invites_state s)
{
	switch (s) {
	case INVITES_OPEN: return "open";
	case INVITES_IS_USED_UP: return "used_up";
	case INVITES_IS_EXPIRED: return "expired";
	case INVITES_IS_REVOKED: return "revoked";
	}
	return "unknown";
}

/* ---- queries ---- */

struct invites *invites_new(const char *cluster_id)
{
	struct invites *b = xcalloc(1, sizeof(*b));

	(void)text_copy(b->cluster_id, sizeof(b->cluster_id), bytes_str(cluster_id));
	return b;
}

void invites_free(struct invites *b)
{
	for (size_t i = 0; b && i < b->count; i++)
		invite_deinit(&b->at[i].invite);
	free(b);
}

const struct invite *invites_at(const struct invites *b, size_t i)
{
	return i < b->count ? &b->at[i].invite : NULL;
}

unsigned invites_used(const struct invite *i)
{
	unsigned used = 0;

	for (size_t k = 0; k < i->request_count; k++)
		used += i->requests[k].admitted;
	return used;
}

enum invites_state invites_state(const struct invite *i, wall_t now)
{
	if (i->revoked)
		return INVITES_IS_REVOKED;
	if (invites_used(i) >= i->uses)
		return INVITES_IS_USED_UP;
	return wall_cmp(now, i->until) > 0 ? INVITES_IS_EXPIRED : INVITES_OPEN;
}

static struct invite_request *find_request(const struct invite *i, const struct peer_id *peer)
{
	for (size_t k = 0; k < i->request_count; k++)
		if (peer_id_eq(&i->requests[k].peer, peer))
			return &i->requests[k];
	return NULL;
}

const struct invite *invites_of(const struct invites *b, const struct peer_id *peer, const char **ret_name)
{
	for (size_t i = 0; i < b->count; i++) {
		const struct invite_request *k = find_request(&b->at[i].invite, peer);

		if (!k || k->admitted || b->at[i].invite.revoked)
			continue;
		if (ret_name)
			*ret_name = k->name;
		return &b->at[i].invite;
	}
	return NULL;
}

/* Orders two requests of one peer in the same way on every member. Their times are whole seconds, so ties occur. */
static bool is_later(const struct invite *a, wall_t a_at, const struct invite *b, wall_t b_at)
{
	if (wall_cmp(a_at, b_at) != 0)
		return wall_cmp(a_at, b_at) > 0;
	if (wall_cmp(a->from, b->from) != 0)
		return wall_cmp(a->from, b->from) > 0;
	return memcmp(&a->key, &b->key, sizeof(a->key)) > 0;
}

const struct invite *invites_find_admission(const struct invites *b, const struct peer_id *peer, wall_t *ret_at)
{
	const struct invite *found = NULL;
	wall_t found_at = WALL_ZERO;

	for (size_t n = 0; n < b->count; n++) {
		const struct invite *i = &b->at[n].invite;
		const struct invite_request *k = find_request(i, peer);

		if (!k || !k->admitted)
			continue;
		if (found && !is_later(i, k->at, found, found_at))
			continue;
		found = i;
		found_at = k->at;
	}
	if (found && ret_at)
		*ret_at = found_at;
	return found;
}

static struct entry *find_entry(struct invites *b, const struct key_public *key)
{
	char id[INVITE_ID_SIZE];

	invite_id(key, id);
	for (size_t i = 0; i < b->count; i++)
		if (strcmp(b->at[i].id, id) == 0)
			return &b->at[i];
	return NULL;
}

/* ---- adding and removing ---- */

static void remove_entry(struct invites *b, struct entry *e)
{
	if (b->gone_count < INVITES_MAX)
		memcpy(b->gone[b->gone_count++], e->id, sizeof(e->id));
	invite_deinit(&e->invite);
	*e = b->at[--b->count];
}

static void remove_expired(struct invites *b, wall_t now)
{
	for (size_t i = b->count; i-- > 0;)
		if (wall_cmp(now, wall_add_sec(b->at[i].invite.until, INVITES_KEPT_SEC)) > 0)
			remove_entry(b, &b->at[i]);
}

/* Makes room for one more invitation by evicting the one that expired first. */
static bool make_room(struct invites *b, wall_t now)
{
	struct entry *first = NULL;

	remove_expired(b, now);
	if (b->count < INVITES_MAX)
		return true;
	for (size_t i = 0; i < b->count; i++)
		if (invites_state(&b->at[i].invite, now) != INVITES_OPEN &&
			(!first || wall_cmp(b->at[i].invite.until, first->invite.until) < 0))
			first = &b->at[i];
	if (first)
		remove_entry(b, first);
	return first != NULL;
}

/* Adds the invitation without its requests, which are added one by one. */
static struct entry *add_entry(struct invites *b, const struct invite *i, wall_t now)
{
	struct entry *e;

	if (!make_room(b, now))
		return NULL;
	e = &b->at[b->count++];
	*e = (struct entry){.invite = *i};
	e->invite.requests = NULL;
	e->invite.request_count = 0;
	invite_id(&i->key, e->id);
	return e;
}

static size_t count_requests(const struct invites *b)
{
	size_t n = 0;

	for (size_t i = 0; i < b->count; i++)
		n += b->at[i].invite.request_count;
	return n;
}

static void mark_changed(struct entry *e, enum invites_fanout reach)
{
	e->unsaved = true;
	if (e->unsent < reach)
		e->unsent = reach;
}

static bool add_request(struct invites *b, struct entry *e, const struct invite_request *k, enum invites_fanout reach)
{
	struct invite *i = &e->invite;

	if (i->request_count >= i->uses + INVITES_EXTRA || count_requests(b) >= INVITES_REQUESTS_MAX)
		return false;
	i->requests = xrealloc(i->requests, (i->request_count + 1) * sizeof(*i->requests));
	i->requests[i->request_count++] = *k;
	mark_changed(e, reach);
	return true;
}

void invites_load(struct invites *b, const struct invite *i, wall_t now)
{
	struct entry *e =
		strcmp(i->cluster_id, b->cluster_id) == 0 && !find_entry(b, &i->key) ? add_entry(b, i, now) : NULL;

	for (size_t k = 0; e && k < i->request_count; k++)
		(void)add_request(b, e, &i->requests[k], INVITES_NONE); /* it fitted when it was stored */
	if (e) {
		e->unsaved = false;
		e->reported_requests = e->invite.request_count;
	}
}

int invites_add(struct invites *b, const struct invite *i, wall_t now)
{
	struct entry *e = find_entry(b, &i->key) ? NULL : add_entry(b, i, now);

	if (!e)
		return P2P_ERR_FULL;
	mark_changed(e, INVITES_ALL);
	return 0;
}

bool invites_revoke(struct invites *b, const struct invite *i)
{
	struct entry *e = find_entry(b, &i->key);

	if (!e || e->invite.revoked)
		return false;
	e->invite.revoked = true;
	mark_changed(e, INVITES_ALL);
	return true;
}

void invites_set_membership(struct invites *b, const struct snapshot *held, wall_t now)
{
	remove_expired(b, now);
	for (size_t n = 0; held && n < b->count; n++) {
		struct entry *e = &b->at[n];

		/* Every member sees this in the snapshot, so nothing is sent. */
		for (size_t k = 0; k < e->invite.request_count; k++)
			if (!e->invite.requests[k].admitted && snapshot_has_member(held, &e->invite.requests[k].peer))
				e->invite.requests[k].admitted = e->unsaved = true;
		if (!e->invite.revoked && !snapshot_has_member(held, &e->invite.by))
			e->invite.revoked = e->unsaved = true;
	}
}

/* ---- validation ---- */

/* Finds the entry of a presented invitation, or creates one if the invitation is valid. */
static enum invites_verdict validate(
	struct invites *b, const struct invite *i, const struct snapshot *held, wall_t now, struct entry **ret)
{
	*ret = find_entry(b, &i->key);
	if (strcmp(i->cluster_id, b->cluster_id) != 0)
		return INVITES_FOREIGN;
	if (*ret)
		return memcmp(&(*ret)->invite.key, &i->key, sizeof(i->key)) == 0 ? INVITES_TAKEN : INVITES_FORGED;
	if (!held || !snapshot_has_member(held, &i->by) || invite_verify(i))
		return INVITES_FORGED;
	*ret = wall_cmp(now, wall_add_sec(i->until, INVITES_KEPT_SEC)) > 0 ? NULL : add_entry(b, i, now);
	if (!*ret)
		return wall_cmp(now, i->until) > 0 ? INVITES_EXPIRED : INVITES_CROWDED;
	(*ret)->invite.revoked = false;
	return INVITES_TAKEN;
}

static bool is_clock_off(const struct invite *i, const struct invite_request *k, wall_t now)
{
	return wall_cmp(k->at, wall_add_sec(now, INVITES_CLOCK_SEC)) > 0 ||
	       wall_cmp(k->at, wall_add_sec(i->from, -INVITES_CLOCK_SEC)) < 0;
}

enum invites_verdict invites_add_request(struct invites *b, const struct invite *i, const struct peer_id *guest,
	const struct snapshot *held, wall_t now)
{
	const struct invite_request *shown = find_request(i, guest), *known;
	struct invite_request fresh;
	struct entry *e;
	enum invites_verdict v = validate(b, i, held, now, &e);

	if (v != INVITES_TAKEN)
		return v;
	if (!shown || invite_request_verify(&e->invite, shown))
		return INVITES_FORGED;
	if (e->invite.revoked)
		return INVITES_REVOKED;
	known = find_request(&e->invite, guest);
	if (known)
		return known->admitted ? INVITES_USED_UP : INVITES_TAKEN;
	if (invites_state(&e->invite, now) == INVITES_IS_USED_UP)
		return INVITES_USED_UP;
	if (is_clock_off(&e->invite, shown, now))
		return INVITES_CLOCK;
	if (invites_state(&e->invite, now) == INVITES_IS_EXPIRED)
		return INVITES_EXPIRED;
	fresh = *shown;
	fresh.admitted = false;
	return add_request(b, e, &fresh, INVITES_ALL) ? INVITES_TAKEN : INVITES_CROWDED;
}

static void merge_entry(struct invites *b, struct entry *e, const struct invite *i, const struct snapshot *held)
{
	if (i->revoked && !e->invite.revoked)
		mark_changed(e, INVITES_FEW);
	else if (e->invite.revoked && !i->revoked)
		e->unsent = INVITES_ALL; /* the sender does not know, and others may not either */
	e->invite.revoked |= i->revoked;
	for (size_t n = 0; n < i->request_count; n++) {
		struct invite_request k = i->requests[n], *known = find_request(&e->invite, &k.peer);

		k.admitted |= snapshot_has_member(held, &k.peer);
		if (known && k.admitted && !known->admitted)
			known->admitted = e->unsaved = true;
		else if (!known && invite_request_verify(&e->invite, &k) == 0)
			(void)add_request(b, e, &k, INVITES_FEW); /* it is dropped if the table is full */
	}
}

void invites_merge(struct invites *b, const struct invite *i, const struct snapshot *held, wall_t now)
{
	size_t before = b->count;
	struct entry *e;

	if (!held || validate(b, i, held, now, &e) != INVITES_TAKEN)
		return;
	if (b->count != before)
		mark_changed(e, INVITES_FEW);
	merge_entry(b, e, i, held);
}

/* ---- actions ---- */

bool invites_next(struct invites *b, wall_t now, struct invites_action *ret)
{
	remove_expired(b, now);
	*ret = (struct invites_action){0};
	if (b->gone_count) {
		memcpy(ret->id, b->gone[--b->gone_count], sizeof(ret->id));
		return true;
	}
	for (size_t i = 0; i < b->count; i++) {
		struct entry *e = &b->at[i];

		if (!e->unsaved && !e->unsent)
			continue;
		memcpy(ret->id, e->id, sizeof(ret->id));
		ret->invite = &e->invite;
		if (e->reported_requests < e->invite.request_count) {
			ret->newcomer = e->invite.requests[e->reported_requests++].peer;
			if (e->reported_requests < e->invite.request_count)
				return true; /* the rest follows in the next call; the last one sends */
		}
		ret->tell = e->unsent;
		e->unsaved = false;
		e->unsent = INVITES_NONE;
		return true;
	}
	return false;
}
