/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/invites.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>

#include "proto/base/enum.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

struct entry {
	struct invite invite;
	char id[INVITE_ID_SIZE];
	bool has_members; /* one of its admitted peers is a member, or that is not known yet */
	bool unsaved;
	enum invites_fanout unsent;
	size_t reported_requests; /* the requests that invites_next() has returned */
};

struct invites {
	char cluster_id[CLUSTER_ID_SIZE];
	uint8_t snapshot_hash[SNAPSHOT_HASH_BYTES]; /* of the last invites_set_membership() */
	bool is_syncing;
	size_t count;
	struct entry *at;
	size_t gone_count; /* removed invitations that are still in the database */
	char gone[INVITES_STORED_MAX][INVITE_ID_SIZE];
};

/* ---- names ---- */

static const struct enum_label verdicts[] = {INVITES_VERDICTS(ENUM_LABEL)};

const char *invites_verdict_name(enum invites_verdict v)
{
	return ENUM_GET(verdicts, v).name;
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
	if (!b)
		return;
	for (size_t i = 0; i < b->count; i++)
		invite_deinit(&b->at[i].invite);
	free(b->at);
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

bool invites_is_expiring(const struct invite *i, wall_t now)
{
	const int64_t left_sec = i->until.sec - now.sec;

	if (invites_state(i, now) != INVITES_OPEN)
		return false;
	return left_sec < INVITES_WARN_SEC && 3 * left_sec < i->until.sec - i->from.sec;
}

static struct invite_request *find_request(const struct invite *i, const struct peer_id *peer)
{
	for (size_t k = 0; k < i->request_count; k++)
		if (peer_id_eq(&i->requests[k].peer, peer))
			return &i->requests[k];
	return NULL;
}

void invites_set_syncing(struct invites *b, bool is_syncing)
{
	b->is_syncing = is_syncing;
}

bool invites_is_syncing(const struct invites *b)
{
	return b->is_syncing;
}

bool invites_is_pending(const struct invites *b, const struct invite *i, size_t k)
{
	assert(k < i->request_count);
	if (b->is_syncing)
		return false;
	if (i->revoked)
		return false;
	return !i->requests[k].admitted;
}

const struct invite *invites_of(const struct invites *b, const struct peer_id *peer, const char **ret_name)
{
	for (size_t n = 0; n < b->count; n++) {
		const struct invite *i = &b->at[n].invite;
		const struct invite_request *k = find_request(i, peer);

		if (!k || !invites_is_pending(b, i, (size_t)(k - i->requests)))
			continue;
		if (ret_name)
			*ret_name = k->name;
		return i;
	}
	return NULL;
}

const struct invite *invites_find_grant(
	const struct invites *b, const struct peer_id *peer, const struct snapshot *held)
{
	for (size_t n = 0; n < b->count; n++) {
		const struct invite *i = &b->at[n].invite;
		const struct invite_request *k = find_request(i, peer);

		if (k && invites_is_pending(b, i, (size_t)(k - i->requests)) && snapshot_is_voter(held, &i->by))
			return i;
	}
	return NULL;
}

bool invites_is_non_voting(const struct invites *b, const struct peer_id *peer)
{
	bool was_non_voting = false, is_voting = false;

	for (size_t n = 0; n < b->count; n++) {
		const struct invite *i = &b->at[n].invite;
		const struct invite_request *k = find_request(i, peer);

		if (!k || k->admitted)
			continue;
		if (i->revoked)
			was_non_voting |= i->is_non_voting;
		else if (i->is_non_voting)
			return true;
		else
			is_voting = true;
	}
	return was_non_voting && !is_voting;
}

static uint64_t hash_fact(const struct invite *i, const struct peer_id *peer, bool flag)
{
	uint8_t text[1 + PEER_ID_BYTES_MAX] = {flag}, hash[crypto_shorthash_BYTES];
	uint64_t value = 0;

	memcpy(text + 1, peer->at, peer->len);
	(void)crypto_shorthash(hash, text, sizeof(text), i->key.at); /* cannot fail */
	for (size_t n = 0; n < sizeof(hash); n++)
		value = value << 8 | hash[n];
	return value;
}

uint64_t invites_digest(const struct invites *b)
{
	uint64_t digest = 0;

	for (size_t n = 0; n < b->count; n++) {
		const struct invite *i = &b->at[n].invite;

		digest ^= hash_fact(i, &(struct peer_id){0}, i->revoked);
		for (size_t k = 0; k < i->request_count; k++)
			digest ^= hash_fact(i, &i->requests[k].peer, i->requests[k].admitted);
	}
	return digest;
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
	if (b->gone_count < INVITES_STORED_MAX)
		memcpy(b->gone[b->gone_count++], e->id, sizeof(e->id));
	invite_deinit(&e->invite);
	*e = b->at[--b->count];
}

static bool is_past_retention(const struct invite *i, wall_t now)
{
	return wall_cmp(now, wall_add_sec(i->until, INVITES_KEPT_SEC)) > 0;
}

/* Admitted members are usually the most recent requests, so the search starts at the end. */
static bool has_members(const struct invite *i, const struct snapshot *held)
{
	for (size_t k = i->request_count; k-- > 0;)
		if (i->requests[k].admitted && snapshot_has_member(held, &i->requests[k].peer))
			return true;
	return false;
}

static void drop_pending(struct entry *e)
{
	struct invite *i = &e->invite;
	size_t kept = 0;

	for (size_t k = 0; k < i->request_count; k++)
		if (i->requests[k].admitted)
			i->requests[kept++] = i->requests[k];
	if (kept < i->request_count)
		e->unsaved = true;
	i->request_count = e->reported_requests = kept;
}

static void remove_expired(struct invites *b, wall_t now)
{
	for (size_t n = b->count; n-- > 0;) {
		struct entry *e = &b->at[n];

		if (!is_past_retention(&e->invite, now))
			continue;
		if (e->has_members)
			drop_pending(e);
		else
			remove_entry(b, e);
	}
}

/* An unexpired invitation is evicted last, because it would be open again if a node presented it. */
static bool is_evicted_before(const struct entry *a, const struct entry *b, wall_t now)
{
	bool a_is_unused = !a->has_members && wall_cmp(now, a->invite.until) > 0;
	bool b_is_unused = !b->has_members && wall_cmp(now, b->invite.until) > 0;

	if (a_is_unused != b_is_unused)
		return a_is_unused;
	return wall_cmp(a->invite.until, b->invite.until) < 0;
}

static bool make_room(struct invites *b, const struct invite *i, wall_t now)
{
	struct entry *first = NULL;
	size_t open = 0;

	for (size_t n = 0; n < b->count; n++) {
		if (invites_state(&b->at[n].invite, now) == INVITES_OPEN)
			open++;
		else if (!first || is_evicted_before(&b->at[n], first, now))
			first = &b->at[n];
	}
	if (open >= INVITES_MAX && invites_state(i, now) == INVITES_OPEN)
		return false;
	if (b->count < INVITES_STORED_MAX)
		return true;
	if (first)
		remove_entry(b, first);
	return first != NULL;
}

/* Adds the invitation without its requests, which are added one by one. */
static struct entry *add_entry(struct invites *b, const struct invite *i, wall_t now)
{
	struct entry *e;

	if (!make_room(b, i, now))
		return NULL;
	b->at = xrealloc(b->at, (b->count + 1) * sizeof(*b->at));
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

static size_t count_pending(const struct invites *b)
{
	size_t n = 0;

	for (size_t i = 0; i < b->count; i++)
		if (!b->at[i].invite.revoked)
			n += b->at[i].invite.request_count - invites_used(&b->at[i].invite);
	return n;
}

/* Drops the requests of non-members. That lowers the count of uses, so the invitation is revoked to keep it closed. */
static void compact_entry(struct entry *e, const struct snapshot *held)
{
	struct invite *i = &e->invite;
	size_t kept = 0;

	for (size_t k = 0; k < i->request_count; k++)
		if (snapshot_has_member(held, &i->requests[k].peer))
			i->requests[kept++] = i->requests[k];
	if (kept == i->request_count)
		return;
	i->request_count = e->reported_requests = kept;
	i->revoked = true;
	e->unsaved = true;
}

static void make_request_room(struct invites *b, const struct snapshot *held, wall_t now)
{
	for (size_t n = 0; n < b->count && count_requests(b) >= INVITES_REQUESTS_MAX; n++)
		if (invites_state(&b->at[n].invite, now) != INVITES_OPEN)
			compact_entry(&b->at[n], held);
}

/* An admission takes the place of a pending request if necessary, because it must not be repeated. */
static bool add_request(struct invites *b, struct entry *e, const struct invite_request *k, enum invites_fanout reach)
{
	struct invite *i = &e->invite;

	if (i->request_count < i->uses + INVITES_EXTRA && count_requests(b) < INVITES_REQUESTS_MAX) {
		if (!k->admitted && !i->revoked && count_pending(b) >= INVITES_PENDING_MAX)
			return false;
		i->requests = xrealloc(i->requests, (i->request_count + 1) * sizeof(*i->requests));
		i->requests[i->request_count++] = *k;
		mark_changed(e, reach);
		return true;
	}
	for (size_t n = 0; k->admitted && n < i->request_count; n++) {
		if (i->requests[n].admitted)
			continue;
		i->requests[n] = *k;
		mark_changed(e, reach);
		return true;
	}
	return false;
}

void invites_load(struct invites *b, const struct invite *i, wall_t now)
{
	struct entry *e =
		strcmp(i->cluster_id, b->cluster_id) == 0 && !find_entry(b, &i->key) ? add_entry(b, i, now) : NULL;

	if (!e)
		return;
	for (size_t k = 0; k < i->request_count; k++)
		(void)add_request(b, e, &i->requests[k], INVITES_NONE); /* it fitted when it was stored */
	e->has_members = invites_used(i) > 0;
	e->unsaved = false;
	e->reported_requests = e->invite.request_count;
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

static bool follows_last_snapshot(const struct invites *b, const struct snapshot *held)
{
	if (memcmp(held->hash, b->snapshot_hash, sizeof(b->snapshot_hash)) == 0)
		return true;
	if (!held->chain.is_given || held->chain.is_first)
		return false;
	return memcmp(held->chain.prev, b->snapshot_hash, sizeof(b->snapshot_hash)) == 0;
}

bool invites_set_membership(struct invites *b, const struct snapshot *held, wall_t now)
{
	bool has_gap;

	if (!held)
		return false;
	for (size_t n = 0; n < b->count; n++) {
		struct entry *e = &b->at[n];

		/* Every member sees this in the snapshot, so nothing is sent. */
		for (size_t k = 0; k < e->invite.request_count; k++)
			if (!e->invite.requests[k].admitted && snapshot_has_member(held, &e->invite.requests[k].peer))
				e->invite.requests[k].admitted = e->unsaved = true;
		if (!e->invite.revoked && !snapshot_has_member(held, &e->invite.by))
			e->invite.revoked = e->unsaved = true;
		e->has_members = has_members(&e->invite, held);
	}
	remove_expired(b, now);
	has_gap = !follows_last_snapshot(b, held);
	memcpy(b->snapshot_hash, held->hash, sizeof(b->snapshot_hash));
	return has_gap;
}

/* ---- validation ---- */

/* Finds the entry of an invitation, or creates one if the invitation is valid. It trusts the unsigned fields. */
static enum invites_verdict validate(
	struct invites *b, const struct invite *i, const struct snapshot *held, wall_t now, struct entry **ret)
{
	*ret = find_entry(b, &i->key);
	if (strcmp(i->cluster_id, b->cluster_id) != 0)
		return INVITES_FOREIGN;
	if (*ret)
		return memcmp(&(*ret)->invite.key, &i->key, sizeof(i->key)) == 0 ? INVITES_TAKEN : INVITES_FORGED;
	if (!held)
		return INVITES_FORGED;
	/* The invitation of a removed member is revoked, but it still records which members it has admitted. */
	if (!i->revoked && !snapshot_has_member(held, &i->by))
		return INVITES_FORGED;
	if (invite_verify(i))
		return INVITES_FORGED;
	if (is_past_retention(i, now) && !has_members(i, held))
		return INVITES_EXPIRED;
	*ret = add_entry(b, i, now);
	return *ret ? INVITES_TAKEN : INVITES_CROWDED;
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
	struct invite signed_part = *i;
	enum invites_verdict v;
	struct entry *e;

	signed_part.revoked = false;
	signed_part.request_count = 0;
	v = validate(b, &signed_part, held, now, &e);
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
	if (shown->lacks_key)
		return INVITES_SYSTEM_KEY;
	fresh = *shown;
	fresh.admitted = false;
	make_request_room(b, held, now);
	return add_request(b, e, &fresh, INVITES_ALL) ? INVITES_TAKEN : INVITES_CROWDED;
}

static void merge_request(
	struct invites *b, struct entry *e, struct invite_request k, const struct snapshot *held, wall_t now)
{
	struct invite_request *known = find_request(&e->invite, &k.peer);
	bool is_member, is_former;

	if (known && known->admitted)
		return;
	is_member = snapshot_has_member(held, &k.peer);
	is_former = k.admitted && !is_member;
	k.admitted |= is_member;
	if (known) {
		known->admitted = k.admitted;
		e->unsaved |= k.admitted;
		e->has_members |= is_member;
		return;
	}
	/* The request of a former member permits nothing, and verifying thousands would stall a new member. */
	if (!is_former && invite_request_verify(&e->invite, &k))
		return;
	if (is_member || invites_state(&e->invite, now) == INVITES_OPEN)
		make_request_room(b, held, now);
	/* Members learn of admissions when they compare their tables, so only a pending request is forwarded. */
	if (add_request(b, e, &k, k.admitted ? INVITES_NONE : INVITES_FEW))
		e->has_members |= is_member;
}

void invites_merge(struct invites *b, const struct invite *i, const struct snapshot *held, wall_t now)
{
	bool is_new = !find_entry(b, &i->key);
	struct entry *e;

	if (!held || validate(b, i, held, now, &e) != INVITES_TAKEN)
		return;
	if (is_new) /* a node that catches up has nothing to tell the others */
		mark_changed(e, b->is_syncing ? INVITES_NONE : INVITES_FEW);
	if (i->revoked && !e->invite.revoked)
		mark_changed(e, INVITES_FEW);
	else if (e->invite.revoked && !i->revoked)
		e->unsent = INVITES_ALL; /* the sender does not know, and others may not either */
	e->invite.revoked |= i->revoked;
	for (size_t n = 0; n < i->request_count; n++)
		merge_request(b, e, i->requests[n], held, now);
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
		ret->first_new = e->reported_requests;
		e->reported_requests = e->invite.request_count;
		ret->tell = e->unsent;
		e->unsaved = false;
		e->unsent = INVITES_NONE;
		return true;
	}
	return false;
}
