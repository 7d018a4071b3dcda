/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/messages/contacts.h"

#include <stdlib.h>
#include <strings.h>

#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

#define SEEN_MS    60000 /* the precision with which `seen_ms` is stored */
#define DIAL_ADDRS (1 + CONTACT_LEARNED_MAX + CONTACTS_HINTS_MAX + CONTACTS_RELAYS_MAX)
#define STABLE_MS  90000 /* a connection that lasts so long ends the backoff; a mere guest is closed earlier */

struct entry {
	struct contacts *owner;
	struct contact c; /* borrows from `raw` */
	struct buf raw;
	char name[1 + NODE_NAME_SIZE];
	struct dial *dial;        /* NULL unless a dial is in progress */
	unsigned failures;        /* in a row */
	int err;                  /* of the last dial */
	mono_t next_dial_at;      /* the end of the backoff */
	int64_t stored_seen_ms;   /* the value of `seen_ms` on disk */
	mono_t dialled_at, up_at; /* MONO_ZERO: never; not connected */
	struct maddr *hints;      /* owned, CONTACTS_HINTS_MAX; NULL before the first one */
	size_t hint_count;        /* ever received */
	enum contact_answer answer;
	bool is_watched;
	UT_hash_handle hh;
};

struct contacts {
	struct contacts_opts o;
	struct entry *table;    /* by peer */
	struct entry **ordered; /* by name */
	size_t count, cap;
	size_t dialling;
	struct entry *watched[CONTACTS_WATCHED_MAX];
	size_t watched_count;
	struct timer timer;
	bool is_stopping;
	bool is_querying; /* a query for the backlogs is outstanding */
};

static int64_t unix_ms(const struct contacts *c)
{
	return wall_to_ms(loop_wall(c->o.loop));
}

/* ---- the table ---- */

static struct entry *find_entry(const struct contacts *c, const struct peer_id *peer)
{
	struct entry *e;

	HASH_FIND(hh, c->table, peer, sizeof(*peer), e);
	return e;
}

static int compare_entries(const struct entry *a, const struct entry *b)
{
	int by_name = strcasecmp(a->name, b->name);

	if (!a->name[0] != !b->name[0])
		return a->name[0] ? -1 : 1;
	return by_name ? by_name : peer_id_cmp(&a->c.peer, &b->c.peer);
}

/* Returns the index that `e` has, or would have, in `ordered`. */
static size_t find_position(const struct contacts *c, const struct entry *e)
{
	size_t from = 0, to = c->count;

	while (from < to) {
		size_t middle = from + (to - from) / 2;

		if (compare_entries(c->ordered[middle], e) < 0)
			from = middle + 1;
		else
			to = middle;
	}
	return from;
}

static void remove_from_order(struct contacts *c, struct entry *e)
{
	size_t at = find_position(c, e);

	c->count--;
	memmove(&c->ordered[at], &c->ordered[at + 1], (c->count - at) * sizeof(struct entry *));
}

static void insert_in_order(struct contacts *c, struct entry *e)
{
	size_t at = find_position(c, e);

	if (c->count == c->cap) {
		c->cap = c->cap ? 2 * c->cap : 16;
		c->ordered = xrealloc(c->ordered, c->cap * sizeof(struct entry *));
	}
	memmove(&c->ordered[at + 1], &c->ordered[at], (c->count - at) * sizeof(struct entry *));
	c->ordered[at] = e;
	c->count++;
}

static void end_dial(struct entry *e)
{
	if (!e->dial)
		return;
	dial_cancel(e->dial);
	e->dial = NULL;
	e->owner->dialling--;
}

static bool is_active(const struct entry *e)
{
	return !e->c.is_blocked && !e->c.is_removed;
}

static void unwatch(struct contacts *c, struct entry *e)
{
	for (size_t i = 0; e->is_watched && i < c->watched_count; i++)
		if (c->watched[i] == e) {
			c->watched[i] = c->watched[--c->watched_count];
			e->is_watched = false;
		}
}

static int64_t active_ms(const struct entry *e)
{
	return e->c.seen_ms > e->c.added_ms ? e->c.seen_ms : e->c.added_ms;
}

/* Watches it if it is among the most recently active contacts. */
static void watch(struct contacts *c, struct entry *e)
{
	if (e->is_watched || !is_active(e))
		return;
	if (c->watched_count == (c->o.is_for_participants ? CONTACTS_PARTICIPANTS_WATCHED_MAX : CONTACTS_WATCHED_MAX)) {
		struct entry *oldest = c->watched[0];

		for (size_t i = 1; i < c->watched_count; i++)
			if (active_ms(c->watched[i]) < active_ms(oldest))
				oldest = c->watched[i];
		if (active_ms(oldest) > active_ms(e))
			return;
		unwatch(c, oldest);
	}
	c->watched[c->watched_count++] = e;
	e->is_watched = true;
}

/* Gives the slot of a contact that is no longer watched to another one. */
static void refill_watched(struct contacts *c)
{
	for (size_t i = 0; i < c->count; i++)
		watch(c, c->ordered[i]);
}

static void entry_free(struct entry *e)
{
	unwatch(e->owner, e);
	free(e->hints);
	end_dial(e);
	HASH_DEL(e->owner->table, e);
	buf_deinit(&e->raw);
	free(e);
}

/* Creates or replaces an entry. `take_raw` must hold a valid record. */
static struct entry *set_entry(struct contacts *c, struct buf *take_raw)
{
	struct contact what;
	struct entry *e;

	(void)contact_parse(buf_bytes(take_raw), &what);
	e = find_entry(c, &what.peer);
	if (e) {
		remove_from_order(c, e);
		buf_deinit(&e->raw);
	} else {
		e = xcalloc(1, sizeof(*e));
		e->owner = c;
		e->next_dial_at = MONO_ZERO;
		e->c.peer = what.peer;
		HASH_ADD(hh, c->table, c.peer, sizeof(e->c.peer), e);
	}
	e->raw = *take_raw;
	e->c = what;
	e->stored_seen_ms = what.seen_ms;
	e->name[0] = '~';
	(void)text_copy(e->name + (c->o.is_for_participants && what.name.len), NODE_NAME_SIZE, what.name);
	insert_in_order(c, e);
	return e;
}

/* ---- queries ---- */

enum contact_status contacts_get_status(const struct contacts *c, const struct peer_id *peer)
{
	const struct entry *e = find_entry(c, peer);

	return !e || e->c.is_removed ? CONTACTS_UNKNOWN : e->c.is_blocked ? CONTACTS_BLOCKED : CONTACTS_KNOWN;
}

const struct contact *contacts_get(const struct contacts *c, const struct peer_id *peer)
{
	const struct entry *e = find_entry(c, peer);

	return e ? &e->c : NULL;
}

/* Ignores the case of ASCII letters only. Stored names can differ in nothing but the case of other letters. */
static const struct contact *find_by_name(const struct contacts *c, struct bytes name)
{
	struct entry like = {0};
	size_t at;

	if (!contact_name_is_valid(name))
		return NULL;
	(void)text_copy(like.name, sizeof(like.name), name);
	at = find_position(c, &like); /* an empty peer ID sorts before all others */
	return at < c->count && strcasecmp(c->ordered[at]->name, like.name) == 0 ? &c->ordered[at]->c : NULL;
}

const struct contact *contacts_find_by_name(const struct contacts *c, struct bytes name)
{
	const struct contact *found = find_by_name(c, name);
	size_t count = 0;

	if (found || text_is_ascii(name))
		return found;
	for (size_t i = 0; i < c->count; i++)
		if (!text_is_ascii(c->ordered[i]->c.name) && unicode_equals(c->ordered[i]->c.name, name)) {
			found = &c->ordered[i]->c;
			count++;
		}
	return count == 1 ? found : NULL;
}

const struct contact *contacts_at(const struct contacts *c, size_t i)
{
	return i < c->count ? &c->ordered[i]->c : NULL;
}

const char *contacts_name(const struct contacts *c, const struct peer_id *peer)
{
	const struct entry *e = find_entry(c, peer);

	return e && !e->c.is_removed && e->name[0] ? e->name : NULL;
}

int contacts_error(const struct contacts *c, const struct peer_id *peer)
{
	const struct entry *e = find_entry(c, peer);

	return e ? e->err : 0;
}

enum contact_answer contacts_get_answer(const struct contacts *c, const struct peer_id *peer)
{
	const struct entry *e = find_entry(c, peer);

	return e ? e->answer : CONTACT_ANSWER_NONE;
}

void contacts_set_answer(struct contacts *c, const struct peer_id *peer, enum contact_answer answer)
{
	struct entry *e = find_entry(c, peer);

	if (e)
		e->answer = answer;
}

bool contacts_is_watched(const struct contacts *c, const struct peer_id *peer)
{
	const struct entry *e = find_entry(c, peer);

	return e && e->is_watched;
}

bool contacts_has_any(const struct contacts *c)
{
	return c->watched_count > 0;
}

/* ---- changes ---- */

/* An empty `raw` deletes the record. */
static void store_record(struct contacts *c, const struct peer_id *peer, struct bytes raw, msgdb_fn *fn, void *arg)
{
	if (!c->o.is_for_participants)
		msgdb_put_record(c->o.msgdb, MSGDB_RECORD_CONTACT, peer_id_bytes(peer), raw, fn, arg);
}

int contacts_put(struct contacts *c, const struct contact *what, const struct peer_id *before, msgdb_fn *fn, void *arg)
{
	struct buf raw = BUF_INIT;
	struct entry *e = find_entry(c, &what->peer);
	struct contact record = *what;
	int err;

	/* A block or a removal closes the connection, and disconnects are recorded only for active contacts. */
	if (e && is_active(e) && swarm_find(c->o.swarm, &what->peer))
		record.seen_ms = unix_ms(c);
	err = c->count >= CONTACTS_MAX && !find_entry(c, before) ? P2P_ERR_FULL : contact_encode(&raw, &record);
	if (err) {
		buf_deinit(&raw);
		return err;
	}
	/* The order matters. A power failure in between leaves two contacts with one name, which on_loaded()
	 * resolves. */
	store_record(c, &what->peer, buf_bytes(&raw), fn, arg);
	if (!peer_id_eq(before, &what->peer))
		contacts_drop(c, before, NULL, NULL);
	e = set_entry(c, &raw); /* `what` may have borrowed from either entry, so it is invalid now */
	end_dial(e);            /* the address may be new */
	if (is_active(e)) {
		watch(c, e);
	} else {
		unwatch(c, e);
		refill_watched(c);
	}
	e->answer = CONTACT_ANSWER_NONE;
	e->failures = 0;
	e->next_dial_at = MONO_ZERO;
	c->o.on_changed(c->o.arg, &e->c.peer);
	contacts_on_demand(c, &e->c.peer);
	return 0;
}

void contacts_drop(struct contacts *c, const struct peer_id *peer, msgdb_fn *fn, void *arg)
{
	struct peer_id gone = *peer; /* `peer` may point into the entry */
	struct entry *e = find_entry(c, peer);
	bool was_watched;

	store_record(c, &gone, BYTES_NONE, fn, arg);
	if (!e)
		return;
	was_watched = e->is_watched;
	remove_from_order(c, e);
	entry_free(e);
	if (was_watched)
		refill_watched(c);
	c->o.on_changed(c->o.arg, &gone);
}

/* Losing this write is harmless. */
static void store_seen_time(struct contacts *c, struct entry *e)
{
	struct contact what = e->c;
	struct buf raw = BUF_INIT;

	what.seen_ms = unix_ms(c);
	if (what.seen_ms - e->stored_seen_ms < SEEN_MS || contact_encode(&raw, &what)) {
		e->c.seen_ms = what.seen_ms;
		buf_deinit(&raw);
		return;
	}
	store_record(c, &what.peer, buf_bytes(&raw), NULL, NULL);
	(void)set_entry(c, &raw);
}

void contacts_learn(struct contacts *c, const struct identify_news *news)
{
	struct entry *e = find_entry(c, news->peer);
	struct buf learned = BUF_INIT, raw = BUF_INIT;
	struct maddr fresh[1 + SELF_ADDRS_MAX];
	struct swarm_conn conn;
	struct contact what;
	size_t count = 0;

	if (!e || !is_active(e) || !swarm_get(c->o.swarm, news->conn, &conn))
		return;
	for (; count < news->addr_count && count < SELF_ADDRS_MAX; count++)
		fresh[count] = news->addrs[count];
	if (conn.side == CONN_DIALER) /* a forwarded port may be unknown to the contact itself */
		fresh[count++] = conn.remote;
	what = e->c;
	contact_learn(&learned, &what, fresh, count);
	what.learned = buf_bytes(&learned);
	if (!bytes_eq(what.learned, e->c.learned) && contact_encode(&raw, &what) == 0) {
		store_record(c, &what.peer, buf_bytes(&raw), NULL, NULL);
		(void)set_entry(c, &raw);
	} else {
		buf_deinit(&raw);
	}
	buf_deinit(&learned);
}

/* ---- dialling ---- */

static void on_backlogs(void *arg, const struct msgdb_result *a);

static void check_dials(struct contacts *c)
{
	if (c->is_querying || c->is_stopping)
		return;
	c->is_querying = true;
	msgdb_get_backlogs(c->o.msgdb, on_backlogs, c);
}

static void schedule_check(struct contacts *c, mono_t when)
{
	if (!timer_is_armed(&c->timer) || mono_before(when, timer_when(&c->timer)))
		loop_timer_set(c->o.loop, &c->timer, when);
}

static void on_timer(void *arg, mono_t now)
{
	(void)now;
	check_dials(arg);
}

static void on_dialled(void *arg, const struct dial_result *r)
{
	struct entry *e = arg;

	e->dial = NULL;
	e->owner->dialling--;
	e->err = r->err;
	log_debug("MESSAGE", "contact_dialled", kv_peer("peer_id", &e->c.peer), kv_err("error", r->err));
	if (r->err && e->owner->o.on_lost)
		e->owner->o.on_lost(e->owner->o.arg, &e->c.peer);
	schedule_check(e->owner, loop_now(e->owner->o.loop)); /* others may have waited for their turn */
}

static size_t add_address(const struct contacts *c, struct maddr *addrs, size_t count, const struct maddr *a)
{
	struct peer_id relay;

	/* Of two simultaneous connections, a relay may close the one that is about to make a reservation. */
	if (!a->len || (contact_find_relay(a, &relay) && !swarm_find(c->o.swarm, &relay) &&
			       dialer_is_dialling(c->o.dialer, &relay)))
		return count;
	for (size_t i = 0; i < count; i++)
		if (maddr_eq(&addrs[i], a))
			return count;
	addrs[count] = *a;
	return count + 1;
}

/* A contact that uses one of this node's relays can be reached there by its peer ID alone. */
static size_t add_own_relays(const struct contacts *c, struct maddr *addrs, size_t count, const struct peer_id *peer)
{
	struct maddr relays[CONTACTS_RELAYS_MAX], circuit;
	const size_t relay_count = c->o.list_relays(c->o.arg, relays);
	struct peer_id relay;

	for (size_t i = 0; i < relay_count; i++) {
		struct peer_id named;
		struct swarm_conn conn;
		bool is_listed = false;

		if (!maddr_split_peer(&relays[i], &relay) || peer_id_eq(&relay, peer) ||
			!swarm_get(c->o.swarm, swarm_find(c->o.swarm, &relay), &conn))
			continue;
		if (maddr_dns_name(&relays[i]).len)
			relays[i] = conn.remote; /* maddr_to_circuit() needs an IP address */
		for (size_t k = 0; k < count; k++)
			is_listed |= maddr_split_circuit(&addrs[k], NULL, &named) && peer_id_eq(&named, &relay);
		if (!is_listed && maddr_to_circuit(&relays[i], &relay, &circuit) == 0)
			addrs[count++] = circuit;
	}
	return count;
}

/* A dial without addresses fails at once, which starts the discovery. */
static void dial(struct contacts *c, struct entry *e)
{
	struct maddr addrs[DIAL_ADDRS], learned[CONTACT_LEARNED_MAX], typed;
	struct dial_request req = {
		.addrs = addrs, .relay_id = DIAL_ID_UPLINK, .may_reuse = true, .on_done = on_dialled, .arg = e};
	size_t learned_count = contact_learned(&e->c, learned);

	(void)contact_address_parse(e->c.address, &typed, &req.expected); /* it was validated when it was stored */
	req.addr_count = add_address(c, addrs, 0, &typed);
	for (size_t i = 0; i < learned_count; i++)
		req.addr_count = add_address(c, addrs, req.addr_count, &learned[i]);
	for (size_t i = 0; i < e->hint_count && i < CONTACTS_HINTS_MAX; i++)
		req.addr_count = add_address(c, addrs, req.addr_count, &e->hints[i]);
	req.addr_count = add_own_relays(c, addrs, req.addr_count, &e->c.peer);
	e->dialled_at = loop_now(c->o.loop);
	e->next_dial_at =
		mono_add_ms(e->dialled_at, rng_jitter(swarm_rng(c->o.swarm), contact_retry_ms(e->failures++), 20));
	if (dialer_dial(c->o.dialer, &req, &e->dial))
		e->dial = NULL; /* too many dials are in progress; it is retried later */
	else
		c->dialling++;
}

/* Returns the time at which to check this contact again. The end of any dial also causes a check. */
static mono_t dial_if_due(struct contacts *c, struct entry *e, mono_t now)
{
	if (!e || e->dial || !is_active(e) || swarm_find(c->o.swarm, &e->c.peer) ||
		core_is_member(c->o.core, &e->c.peer))
		return MONO_NEVER;
	if (mono_reached(e->next_dial_at, now) && c->dialling < CONTACTS_DIALS_MAX)
		dial(c, e);
	return e->dial || mono_reached(e->next_dial_at, now) ? MONO_NEVER : e->next_dial_at;
}

/* Contacts with waiting messages get the free dials first. */
static void on_backlogs(void *arg, const struct msgdb_result *a)
{
	struct contacts *c = arg;
	mono_t now = loop_now(c->o.loop), next = MONO_NEVER;

	c->is_querying = false;
	if (c->is_stopping)
		return;
	for (size_t i = 0; i < a->backlog_count; i++)
		if (a->backlogs[i].out)
			next = mono_min(next, dial_if_due(c, find_entry(c, &a->backlogs[i].peer), now));
	for (size_t i = 0; i < c->watched_count; i++)
		next = mono_min(next, dial_if_due(c, c->watched[i], now));
	if (next.ns != MONO_NEVER.ns)
		schedule_check(c, next);
}

/* Dials it as soon as the minimum interval between two dials allows. */
static void end_backoff(struct contacts *c, struct entry *e)
{
	e->next_dial_at = mono_min(e->next_dial_at, mono_add_ms(e->dialled_at, CONTACT_RETRY_MS_MIN));
	schedule_check(c, mono_max(e->next_dial_at, loop_now(c->o.loop)));
}

void contacts_add_hint(struct contacts *c, const struct peer_id *peer, const struct maddr *addr)
{
	struct entry *e = find_entry(c, peer);

	if (!e || !is_active(e))
		return;
	for (size_t i = 0; i < e->hint_count && i < CONTACTS_HINTS_MAX; i++)
		if (maddr_eq(&e->hints[i], addr))
			return;
	if (!e->hints)
		e->hints = xcalloc(CONTACTS_HINTS_MAX, sizeof(*e->hints));
	e->hints[e->hint_count++ % CONTACTS_HINTS_MAX] = *addr;
	end_backoff(c, e);
}

void contacts_retry(struct contacts *c)
{
	for (size_t i = 0; i < c->watched_count; i++) {
		c->watched[i]->failures = 0;
		end_backoff(c, c->watched[i]);
	}
}

void contacts_on_demand(struct contacts *c, const struct peer_id *peer)
{
	struct entry *e = find_entry(c, peer);
	mono_t soon;

	if (!e || e->dial || e->c.is_removed || e->c.is_blocked || swarm_find(c->o.swarm, peer))
		return;
	/* A user is active, so a long backoff is shortened. The minimum keeps each message from causing a dial. */
	soon = e->failures ? mono_add_ms(loop_now(c->o.loop), CONTACTS_REDIAL_MS_MIN) : loop_now(c->o.loop);
	e->next_dial_at = mono_min(e->next_dial_at, soon);
	schedule_check(c, e->next_dial_at);
}

void contacts_on_activity(struct contacts *c, const struct peer_id *peer)
{
	struct entry *e = find_entry(c, peer);

	if (!e)
		return;
	e->failures = 0;
	e->err = 0;
	e->next_dial_at = MONO_ZERO;
}

void contacts_on_connection_change(struct contacts *c, const struct peer_id *peer)
{
	struct entry *e = find_entry(c, peer);

	if (!e || e->c.is_removed || e->c.is_blocked)
		return;
	store_seen_time(c, e);
	if (swarm_find(c->o.swarm, peer)) {
		if (!e->up_at.ns)
			e->up_at = loop_now(c->o.loop);
		watch(c, e);
		return;
	}
	if (e->up_at.ns && mono_since_ms(loop_now(c->o.loop), e->up_at) >= STABLE_MS)
		contacts_on_activity(c, peer);
	e->up_at = MONO_ZERO;
	schedule_check(c, mono_max(e->next_dial_at, loop_now(c->o.loop)));
}

/* ---- lifecycle ---- */

static void on_loaded(void *arg, const struct msgdb_result *a)
{
	struct contacts *c = arg;
	const struct contact *like;
	struct contact what;

	for (size_t i = 0; i < a->count; i++) {
		struct buf raw = BUF_INIT;

		if (contact_parse(a->rows[i].raw, &what) || find_entry(c, &what.peer)) /* added while loading */
			continue;
		like = find_by_name(c, what.name);
		if (like && like->added_ms > what.added_ms)
			continue;
		if (like)
			contacts_drop(c, &like->peer, NULL, NULL);
		(void)buf_put(&raw, a->rows[i].raw); /* no maximum */
		watch(c, set_entry(c, &raw));
	}
	c->o.on_loaded(c->o.arg);
	/* Some contacts connected before the records were loaded. */
	for (size_t i = 0; i < c->count; i++)
		if (!c->ordered[i]->c.is_removed && swarm_find(c->o.swarm, &c->ordered[i]->c.peer))
			c->o.on_changed(c->o.arg, &c->ordered[i]->c.peer);
	check_dials(c);
}

struct contacts *contacts_new(const struct contacts_opts *o)
{
	struct contacts *c = xcalloc(1, sizeof(*c));

	c->o = *o;
	c->timer = TIMER(on_timer, c);
	if (!o->is_for_participants && msgdb_exists(o->msgdb))
		msgdb_list_records(o->msgdb, MSGDB_RECORD_CONTACT, on_loaded, c);
	return c;
}

void contacts_stop(struct contacts *c)
{
	c->is_stopping = true;
	for (size_t i = 0; i < c->count; i++)
		end_dial(c->ordered[i]);
}

void contacts_free(struct contacts *c)
{
	struct entry *e, *next;

	if (!c)
		return;
	loop_timer_stop(c->o.loop, &c->timer);
	HASH_ITER(hh, c->table, e, next)
		entry_free(e);
	free(c->ordered);
	free(c);
}
