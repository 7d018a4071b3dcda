/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/gossip_private.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/p2pos/gap_report.h"

#define BATCH_MS          200   /* changes within this time share one message */
#define DEFER_MS          10000 /* the records of others wait while a large cluster is forming */
#define BROADCAST_BURST   8     /* beyond a full mesh: rate limit for forwarding to all neighbours instead */
#define BROADCAST_EACH_MS 4000
#define ALL_BURST         4     /* rate limit for responses with all records, which all nodes need at start */
#define ALL_EACH_MS       1000
#define CHANGE_BURST      32    /* rate limit for new records of one member; a comparison catches up later */
#define CHANGE_EACH_MS    5000

struct gossip_peer *gossip_find_peer(const struct gossip *g, const struct peer_id *id)
{
	struct gossip_peer *p = NULL;

	HASH_FIND(hh, g->peers, id, sizeof(*id), p);
	return p;
}

struct held_metadata *const *gossip_add_peer(struct gossip *g, const struct peer_id *id)
{
	struct gossip_peer *p = gossip_find_peer(g, id);

	if (p)
		return &p->metadata;
	p = xcalloc(1, sizeof(*p));
	p->id = *id;
	HASH_ADD(hh, g->peers, id, sizeof(p->id), p);
	return &p->metadata;
}

void gossip_remove_peer(struct gossip *g, const struct peer_id *id)
{
	struct gossip_peer *p = gossip_find_peer(g, id);

	assert(p);
	if (p == g->self)
		return;
	g->checksum -= held_metadata_checksum(p->metadata);
	HASH_DEL(g->peers, p);
	free(p->metadata);
	free(p);
}

void gossip_init(struct gossip *g, const struct key_pair *identity, struct rng *rng, struct membership_events *events)
{
	struct peer_id self;

	*g = (struct gossip){.identity = identity, .rng = rng, .events = events};
	key_pair_peer_id(identity, &self);
	gossip_add_peer(g, &self);
	g->self = g->peers;
	gap_report_encode(&g->own_gaps, &(struct gap_report){0});
}

void gossip_deinit(struct gossip *g)
{
	struct gossip_peer *p = g->peers, *next;

	HASH_CLEAR(hh, g->peers);
	for (; p; p = next) {
		next = p->hh.next;
		free(p->metadata);
		free(p);
	}
	names_deinit(&g->names);
	json_decref(g->description);
	buf_deinit(&g->own_gaps);
	*g = (struct gossip){0};
}

void gossip_check(const struct gossip *g)
{
	uint64_t checksum = 0;

	for (const struct gossip_peer *p = g->peers; p; p = p->hh.next) {
		assert(!p->metadata || p->is_member || p == g->self);
		checksum += held_metadata_checksum(p->metadata);
	}
	assert(checksum == g->checksum);
}

/* ---- storage: "card:ID" holds a record, "name:NAME" the owner of a name ---- */

struct membership_event *gossip_store_note(struct gossip *g, const char *kind, const char *of, struct bytes value)
{
	struct membership_event *e = membership_emit(g->events, MEMBERSHIP_STORE_NOTE, NULL);

	(void)buf_printf(&e->key, "%s:%s", kind, of); /* no maximum */
	(void)buf_put(&e->data, value);
	return e;
}

static void store_record(struct gossip *g, const struct gossip_peer *p, struct bytes sealed)
{
	char id[PEER_ID_TEXT_SIZE];

	gossip_store_note(g, "card", peer_id_text(&p->id, id), sealed)->peer = p->id;
}

/* ---- receiving ---- */

static bool has_same_name_and_tags(const struct metadata *a, const struct metadata *b)
{
	bool same = bytes_eq(a->name, b->name) && a->tag_count == b->tag_count;

	for (size_t i = 0; same && i < a->tag_count; i++)
		same = bytes_eq(a->tags[i].key, b->tags[i].key) && bytes_eq(a->tags[i].value, b->tags[i].value);
	return same;
}

static void replace_record(struct gossip *g, struct gossip_peer *p, struct bytes sealed, const struct metadata *meta,
	bool is_new, wall_t wall)
{
	struct held_metadata *h = held_metadata_new(sealed, meta), *old = p->metadata;
	const struct bytes name = gossip_choose_name(g, meta);
	bool renamed = !old || !bytes_eq(held_metadata_name(old), name);
	struct metadata before = {0};

	if (old)
		held_metadata_read(old, &before);
	if (is_new && !has_same_name_and_tags(&before, meta))
		(void)membership_emit(g->events, MEMBERSHIP_METADATA, &p->id);
	if (is_new && wall_cmp(held_metadata_drained_at(old), held_metadata_drained_at(h)) != 0)
		membership_emit(g->events, MEMBERSHIP_DRAINED, &p->id)->u.is_drained = meta->drained_sec != 0;
	g->checksum += held_metadata_checksum(h) - held_metadata_checksum(old);
	if (old && renamed)
		gossip_release_name(g, p, wall);
	if (old && !renamed)
		held_metadata_set_name(h, held_metadata_name(old), held_metadata_is_contested(old));
	p->metadata = h;
	p->is_confirmed = is_new;
	free(old);
	if (renamed && name.len)
		gossip_claim_name(g, p, name, is_new, wall);
}

void gossip_add_member(struct gossip *g, const struct peer_id *id)
{
	struct gossip_peer *p = gossip_find_peer(g, id);

	assert(p && !p->is_member);
	p->is_member = true;
}

void gossip_remove_member(struct gossip *g, const struct peer_id *id, wall_t wall)
{
	struct gossip_peer *p = gossip_find_peer(g, id);

	assert(p && p->is_member);
	p->is_member = false;
	if (p == g->self)
		return;
	gossip_release_name(g, p, wall);
	if (!p->metadata)
		return;
	g->checksum -= held_metadata_checksum(p->metadata);
	store_record(g, p, BYTES_NONE);
	free(p->metadata);
	p->metadata = NULL;
}

static void schedule_send(struct gossip *g, struct gossip_peer *p, mono_t now)
{
	held_metadata_set_unsent(p->metadata, true);
	membership_advance_timer(g->events, MEMBERSHIP_TIMER_METADATA, mono_add_ms(now, BATCH_MS));
}

static void sign_own(struct gossip *g, const struct metadata *own, bool must_store, wall_t wall, mono_t now)
{
	struct buf sealed = BUF_INIT;

	if (metadata_seal_with_gaps(&sealed, g->identity, own, buf_bytes(&g->own_gaps)) == 0 ||
		metadata_seal(&sealed, g->identity, own) == 0) { /* validated texts fit */
		replace_record(g, g->self, buf_bytes(&sealed), own, true, wall);
		if (must_store)
			store_record(g, g->self, buf_bytes(&sealed));
		schedule_send(g, g->self, now);
	}
	buf_deinit(&sealed);
}

/* Apart from `cannot_vote`. */
static bool has_same_content(const struct metadata *a, const struct metadata *b)
{
	return has_same_name_and_tags(a, b) && bytes_eq(a->version, b->version) && a->drained_sec == b->drained_sec &&
	       a->leaves == b->leaves && a->slow_sync_ms == b->slow_sync_ms && a->protocol == b->protocol &&
	       a->start_obstacle == b->start_obstacle && bytes_eq(a->system_keys, b->system_keys) &&
	       bytes_eq(a->drained_by, b->drained_by);
}

bool gossip_publish(struct gossip *g, const struct metadata *what, wall_t wall, mono_t now)
{
	struct metadata own = *what, old = {0};
	bool is_same;

	if (g->self->metadata)
		held_metadata_read(g->self->metadata, &old);
	is_same = g->self->metadata && has_same_content(&own, &old) &&
		  bytes_eq(held_metadata_gaps(g->self->metadata), buf_bytes(&g->own_gaps));
	if (is_same && own.cannot_vote == old.cannot_vote)
		return false;
	own.peer = g->self->id;
	/* The clock keeps the sequence number growing even if the database was lost. */
	own.seq = wall.sec > 0 ? (uint64_t)wall_to_ms(wall) : 1;
	if (own.seq <= old.seq)
		own.seq = old.seq + 1;
	/* The news of a full disk must not use up the space that is reserved for snapshots. */
	sign_own(g, &own, !is_same || !own.cannot_vote, wall, now);
	return true;
}

/* Signs the current content again, with a sequence number above `seq`. That is also needed if another node holds a
 * newer record of this node, from a run that this node does not remember. */
static void supersede_own(struct gossip *g, uint64_t seq, wall_t wall, mono_t now)
{
	struct held_metadata *h = g->self->metadata;
	struct buf copy = BUF_INIT;
	struct metadata own;

	if (!h || seq < held_metadata_seq(h) || seq == UINT64_MAX)
		return;
	(void)buf_put(&copy, held_metadata_sealed(h)); /* no maximum */
	metadata_read(buf_bytes(&copy), &own);
	own.seq = seq + 1;
	sign_own(g, &own, !own.cannot_vote, wall, now);
	buf_deinit(&copy);
}

static void set_own_gaps(struct gossip *g, struct bytes report)
{
	buf_reset(&g->own_gaps);
	(void)buf_put(&g->own_gaps, report); /* no maximum */
}

void gossip_publish_gaps(struct gossip *g, struct bytes report, wall_t wall, mono_t now)
{
	set_own_gaps(g, report);
	if (!g->self->metadata || bytes_eq(held_metadata_gaps(g->self->metadata), report))
		return;
	supersede_own(g, held_metadata_seq(g->self->metadata), wall, now);
	membership_advance_timer(g->events, MEMBERSHIP_TIMER_METADATA, now);
}

struct bytes gossip_get_own_gaps(const struct gossip *g)
{
	return buf_bytes(&g->own_gaps);
}

bool gossip_find_gaps(const struct gossip *g, const struct peer_id *id, struct bytes *ret)
{
	const struct gossip_peer *p = gossip_find_peer(g, id);

	if (!p || !p->metadata || !(p->is_confirmed || g->has_matched))
		return false;
	*ret = held_metadata_gaps(p->metadata);
	return true;
}

/* Returns whether this very record is held. */
static bool confirm_held(struct gossip *g, struct bytes sealed)
{
	struct peer_id author;
	struct gossip_peer *p;

	if (!peers_envelope_author(sealed, &author))
		return false;
	p = gossip_find_peer(g, &author);
	if (!p || !p->metadata || !bytes_eq(held_metadata_sealed(p->metadata), sealed))
		return false;
	p->is_confirmed = true;
	return true;
}

static int accept_record(struct gossip *g, struct bytes sealed, bool is_new, wall_t wall, mono_t now)
{
	struct metadata meta;
	struct gossip_peer *p;
	int err;

	if (confirm_held(g, sealed))
		return P2P_ERR_STALE;
	err = metadata_open(sealed, &meta);
	if (err)
		return err;
	p = gossip_find_peer(g, &meta.peer);
	if (p == g->self && is_new) {
		supersede_own(g, meta.seq, wall, now);
		return 0;
	}
	if (!p || (!p->is_member && p != g->self))
		return P2P_ERR_REFUSED;
	if (!held_metadata_is_replaced_by(p->metadata, &meta, sealed))
		return P2P_ERR_STALE;
	if (is_new && !bucket_take(&p->change_rate, CHANGE_BURST, CHANGE_EACH_MS, now))
		return P2P_ERR_FULL;
	replace_record(g, p, sealed, &meta, is_new, wall);
	if (p == g->self && held_metadata_gaps(p->metadata).len > 0)
		set_own_gaps(g, held_metadata_gaps(p->metadata));
	if (is_new) {
		store_record(g, p, sealed);
		schedule_send(g, p, now);
	}
	return 0;
}

void gossip_receive(struct gossip *g, struct gossip_conn *conn, const struct peers *m, wall_t wall, mono_t now)
{
	for (size_t i = 0; i < m->metadata_count; i++)
		(void)accept_record(g, peers_at(m, m->count + i), true, wall, now); /* independently */
	conn->is_request = m->has_metadata;
	conn->differs = m->has_metadata && m->held != g->checksum;
	if (m->has_metadata && !conn->differs)
		g->has_matched = true;
}

void gossip_load_record(struct gossip *g, const char *key, struct bytes value, wall_t wall, mono_t now)
{
	if (strncmp(key, "card:", 5) == 0 && accept_record(g, value, false, wall, now))
		gossip_store_note(g, "card", key + 5, BYTES_NONE); /* of a former member, or invalid */
}

/* ---- sending ---- */

static bool may_broadcast(struct gossip *g, size_t records, mono_t now)
{
	return records > 0 && records <= BROADCAST_BURST &&
	       bucket_take_many(&g->broadcast_rate, (unsigned)records, BROADCAST_BURST, BROADCAST_EACH_MS, now);
}

enum gossip_audience gossip_flush(struct gossip *g, bool is_mesh, bool is_forming, struct buf *out, mono_t now)
{
	bool own = g->self->metadata && held_metadata_is_unsent(g->self->metadata);
	size_t count = 0;

	if (!own && is_forming) {
		membership_set_timer(
			g->events, MEMBERSHIP_TIMER_METADATA, mono_add_ms(now, rng_jitter(g->rng, DEFER_MS, 50)));
		return GOSSIP_TO_NONE;
	}
	(void)peers_begin_metadata(out); /* fits */
	for (struct gossip_peer *p = g->peers; p; p = p->hh.next) {
		if (!p->metadata || !held_metadata_is_unsent(p->metadata))
			continue;
		if (peers_add(out, held_metadata_sealed(p->metadata)) == P2P_ERR_FULL) {
			membership_advance_timer(g->events, MEMBERSHIP_TIMER_METADATA, mono_add_ms(now, BATCH_MS));
			break;
		}
		held_metadata_set_unsent(p->metadata, false);
		count++;
	}
	(void)peers_end_metadata(out, g->checksum); /* peers_add() leaves room for it */
	if (!g->self->is_member)
		return GOSSIP_TO_NONE;
	return own || (!is_mesh && may_broadcast(g, count, now)) ? GOSSIP_TO_ALL : GOSSIP_TO_SOME;
}

bool gossip_encode_comparison(const struct gossip *g, struct buf *out)
{
	if (!g->self->is_member || !g->self->metadata)
		return false;
	(void)peers_begin_metadata(out); /* there is room for one */
	(void)peers_add(out, held_metadata_sealed(g->self->metadata));
	(void)peers_end_metadata(out, g->checksum);
	return true;
}

void gossip_note_sent(const struct gossip *g, struct gossip_conn *conn)
{
	if (g->self->metadata)
		conn->sent = held_metadata_seq(g->self->metadata);
}

void gossip_note_response(struct gossip_conn *conn)
{
	conn->is_unsupported = !conn->is_request;
	conn->acked = conn->sent;
}

/* Adds as many records as fit, from a random position, so that a repeated request gets different ones. */
static void add_all(const struct gossip *g, struct buf *out)
{
	const struct gossip_peer *p = g->peers;
	size_t count = HASH_COUNT(g->peers);

	assert(p);
	for (size_t skip = rng_below(g->rng, count); skip > 0; skip--)
		p = p->hh.next;
	for (; count > 0; count--, p = p->hh.next ? p->hh.next : g->peers)
		if (p->metadata && peers_add(out, held_metadata_sealed(p->metadata)) == P2P_ERR_FULL)
			return;
}

void gossip_set_dependents(struct gossip *g, unsigned count)
{
	g->dependents = count;
}

uint64_t gossip_checksum(const struct gossip *g)
{
	return g->checksum;
}

static bool may_send_all(struct gossip *g, mono_t now)
{
	int64_t each_ms = (ALL_EACH_MS + g->dependents) / (1 + g->dependents);

	return bucket_take(&g->all_rate, ALL_BURST + g->dependents, each_ms, now);
}

bool gossip_encode_response(struct gossip *g, const struct gossip_conn *conn, bool is_forming, struct buf *out,
	mono_t now)
{
	if (!conn->is_request)
		return false;
	(void)peers_begin_metadata(out); /* `out` is empty, and has room for one */
	if (conn->differs && !is_forming && may_send_all(g, now))
		add_all(g, out);
	else if (conn->differs && g->self->metadata)
		(void)peers_add(out, held_metadata_sealed(g->self->metadata));
	(void)peers_end_metadata(out, g->checksum);
	return true;
}

/* ---- queries ---- */

bool gossip_is_supported(const struct gossip_conn *conn)
{
	return !conn->is_unsupported;
}

bool gossip_is_acknowledged(const struct gossip *g, const struct gossip_conn *conn)
{
	return g->self->metadata && conn->acked == held_metadata_seq(g->self->metadata);
}

const struct held_metadata *gossip_find(const struct gossip *g, const struct peer_id *id)
{
	const struct gossip_peer *p = gossip_find_peer(g, id);

	return p ? p->metadata : NULL;
}
