/* SPDX-License-Identifier: Apache-2.0 */
/* metadata_gossip.c: receives, stores and gossips the metadata of members, and tracks who owns the names in it
 * (docs/p2pos.md 3.9). On the wire and in the database, a metadata record is called a card.
 *
 * A node sends its changed record to all connected members. Each node that receives a new record forwards it, so that
 * it reaches members to which its author is not connected. Lost records are found by comparing checksums: on each new
 * connection, and with one member every half minute. */
#include "proto/cluster/core_parts.h"

#include "proto/p2pos/peers.h"
#include <stdio.h>

#define BATCH_MS          200   /* changes within this time share one message */
#define DEFER_MS          10000 /* the records of others wait while a large cluster is forming */
#define FANOUT            4     /* the number of members to which another member's record is forwarded */
#define BROADCAST_BURST   8     /* beyond a full mesh: rate limit for forwarding to all neighbours instead */
#define BROADCAST_EACH_MS 4000
#define ALL_BURST         4     /* rate limit for responses with all records, which all nodes need at start */
#define ALL_EACH_MS       1000
#define CHANGE_BURST      32    /* rate limit for new records of one member; a comparison catches up later */
#define CHANGE_EACH_MS    5000

/* ---- storage: "card:ID" holds a record, "name:NAME" the owner of a name ---- */

static struct news *store_note(struct core *c, const char *kind, const char *of, struct bytes value)
{
	struct news *n = news_add(c, CORE_STORE_NOTE);
	size_t size = strlen(kind) + strlen(of) + 2;

	(void)buf_put(&n->bytes, value); /* no maximum */
	n->key = xmalloc(size);
	(void)snprintf(n->key, size, "%s:%s", kind, of);
	n->d.text = n->key;
	return n;
}

static void store_record(struct core *c, const struct peer *p, struct bytes sealed)
{
	char id[PEER_ID_TEXT_SIZE];

	store_note(c, "card", peer_id_text(&p->id, id), sealed)->d.peer = p->id;
}

static void store_owner(struct core *c, const struct name_owner *o)
{
	char text[PEER_ID_TEXT_SIZE + 24] = "", id[PEER_ID_TEXT_SIZE];

	if (!o->name[0])
		return;
	if (!peer_id_is_none(&o->peer))
		(void)snprintf(text, sizeof(text), "%s %lld", peer_id_text(&o->peer, id),
			wall_is_zero(o->left) ? 0LL : (long long)o->left.sec);
	store_note(c, "name", o->name, bytes_str(text));
}

static void load_owner(struct core *c, const char *name, struct bytes value, wall_t wall)
{
	const uint8_t *gap = memchr(value.at, ' ', value.len);
	struct name_owner o = {.left = WALL_ZERO};
	char digits[24];
	long long left;

	(void)snprintf(o.name, sizeof(o.name), "%s", name);
	if (gap && peer_id_parse(bytes_head(value, (size_t)(gap - value.at)), &o.peer) == 0) {
		(void)snprintf(digits, sizeof(digits), "%.*s", (int)(value.at + value.len - gap - 1),
			(const char *)gap + 1);
		left = strtoll(digits, NULL, 10);
		if (left > 0)
			o.left = (wall_t){left, 0};
		if (names_load(&c->names, &o, wall))
			return;
	}
	store_note(c, "name", name, BYTES_NONE);
}

/* ---- names ---- */

static void report_name_conflict(struct core *c, const struct peer *p, struct bytes name, wall_t wall)
{
	struct name_owner o;
	struct news *n;

	if (!names_owner(&c->names, name, wall, &o))
		return;
	n = news_add(c, CORE_NAME_CONFLICT);
	n->d.peer = p->id;
	n->d.u.old = o.peer;
	(void)buf_put(&n->bytes, name); /* no maximum */
	n->d.text = buf_cstr(&n->bytes);
}

static void claim_name(struct core *c, struct peer *p, struct bytes name, bool is_new, wall_t wall)
{
	struct name_owner changed;
	bool is_owner = names_claim(&c->names, name, &p->id, wall, &changed);

	if (is_owner)
		store_owner(c, &changed);
	else if (is_new)
		report_name_conflict(c, p, name, wall);
	held_metadata_set_name(p->metadata, name, !is_owner);
}

static void release_name(struct core *c, const struct peer *p, wall_t wall)
{
	struct bytes name = held_metadata_name(p->metadata);
	struct name_owner changed, forgotten;

	if (!name.len || !names_release(&c->names, name, &p->id, wall, &changed, &forgotten))
		return;
	store_owner(c, &changed);
	store_owner(c, &forgotten);
}

/* Evaluates again whether `p` owns the name that it uses. */
static void reclaim_name(struct core *c, struct peer *p, wall_t wall)
{
	struct bytes name = held_metadata_name(p->metadata);
	char copy[NODE_NAME_SIZE];

	(void)snprintf(copy, sizeof(copy), "%.*s", (int)name.len, (const char *)name.at);
	claim_name(c, p, bytes_str(copy), false, wall);
}

void gossip_review_names(struct core *c, wall_t wall)
{
	for (struct peer *p = c->peers; p; p = p->hh.next)
		if (p->metadata && held_metadata_is_contested(p->metadata))
			reclaim_name(c, p, wall);
}

int core_accept_name(struct core *c, struct bytes name, const struct peer_id *peer, wall_t wall)
{
	struct peer *p = peer_find(c, peer);
	struct name_owner changed;

	if (!p || !p->metadata || !name.len || !metadata_name_eq(held_metadata_name(p->metadata), name))
		return P2P_ERR_NOT_FOUND;
	names_accept(&c->names, name, &p->id, &changed);
	store_owner(c, &changed);
	for (struct peer *o = c->peers; o; o = o->hh.next)
		if (o->metadata && metadata_name_eq(held_metadata_name(o->metadata), name))
			reclaim_name(c, o, wall);
	return 0;
}

/* ---- receiving ---- */

static void replace_record(struct core *c, struct peer *p, struct bytes sealed, const struct metadata *card,
	bool is_new, wall_t wall)
{
	struct held_metadata *h = held_metadata_new(sealed, card), *old = p->metadata;
	bool renamed = !old || !bytes_eq(held_metadata_name(old), card->name);

	if (is_new && wall_cmp(held_metadata_drained_at(old), held_metadata_drained_at(h)) != 0) {
		struct news *n = news_add(c, CORE_MEMBER_DRAINED);

		n->d.peer = p->id;
		n->d.u.is_drained = card->drained_sec != 0;
		n->d.why = card->drained_sec ? "drained" : "undrained";
	}
	c->metadata_sum += held_metadata_checksum(h) - held_metadata_checksum(old);
	if (old && renamed)
		release_name(c, p, wall);
	if (old && !renamed)
		held_metadata_set_name(h, held_metadata_name(old), held_metadata_is_contested(old));
	p->metadata = h;
	free(old);
	if (renamed && card->name.len)
		claim_name(c, p, card->name, is_new, wall);
}

void gossip_forget_metadata(struct core *c, struct peer *p, wall_t wall)
{
	if (!p->metadata)
		return;
	release_name(c, p, wall);
	c->metadata_sum -= held_metadata_checksum(p->metadata);
	store_record(c, p, BYTES_NONE);
	free(p->metadata);
	p->metadata = NULL;
}

static void schedule_send(struct core *c, struct peer *p, mono_t now)
{
	held_metadata_set_unsent(p->metadata, true);
	core_arm_by(c, TIMER_METADATA, mono_add_ms(now, BATCH_MS));
}

static void sign_own(struct core *c, const struct metadata *own, wall_t wall, mono_t now)
{
	struct buf sealed = BUF_INIT;

	if (metadata_seal(&sealed, c->identity, own) == 0) { /* validated texts fit */
		replace_record(c, c->me, buf_bytes(&sealed), own, true, wall);
		store_record(c, c->me, buf_bytes(&sealed));
		schedule_send(c, c->me, now);
	}
	buf_deinit(&sealed);
}

static bool has_same_content(const struct metadata *a, const struct metadata *b)
{
	bool same = bytes_eq(a->name, b->name) && bytes_eq(a->version, b->version) &&
		    a->drained_sec == b->drained_sec && a->leaves == b->leaves &&
		    a->tag_count == b->tag_count;

	for (size_t i = 0; same && i < a->tag_count; i++)
		same = bytes_eq(a->tags[i].key, b->tags[i].key) &&
		       bytes_eq(a->tags[i].value, b->tags[i].value);
	return same;
}

void core_describe(struct core *c, const struct metadata *what, wall_t wall, mono_t now)
{
	struct metadata own = *what, old = {0};

	if (c->me->metadata)
		held_metadata_read(c->me->metadata, &old);
	if (c->me->metadata && has_same_content(&own, &old))
		return;
	own.peer = c->self;
	/* The clock keeps the sequence number growing even if the database was lost. */
	own.seq = wall.sec > 0 ? (uint64_t)wall_to_ms(wall) : 1;
	if (own.seq <= old.seq)
		own.seq = old.seq + 1;
	sign_own(c, &own, wall, now);
	core_settle(c, wall, now);
}

/* Another node holds a newer record of this node, from a run that this node does not remember. The current content is
 * signed again with a higher sequence number. */
static void supersede_own(struct core *c, uint64_t seq, wall_t wall, mono_t now)
{
	struct held_metadata *h = c->me->metadata;
	struct buf copy = BUF_INIT;
	struct metadata own;

	if (!h || seq < held_metadata_seq(h) || seq == UINT64_MAX)
		return;
	(void)buf_put(&copy, held_metadata_sealed(h)); /* no maximum */
	metadata_read(buf_bytes(&copy), &own);
	own.seq = seq + 1;
	sign_own(c, &own, wall, now);
	buf_deinit(&copy);
}

static bool is_held(const struct core *c, struct bytes sealed)
{
	struct peer_id author;
	const struct peer *p;

	if (!sealed_author(sealed, &author))
		return false;
	p = peer_find(c, &author);
	return p && p->metadata && bytes_eq(held_metadata_sealed(p->metadata), sealed);
}

static int accept_record(struct core *c, struct bytes sealed, bool is_new, wall_t wall, mono_t now)
{
	struct metadata card;
	struct peer *p;
	int err;

	if (is_held(c, sealed))
		return P2P_ERR_STALE;
	err = metadata_open(sealed, &card);
	if (err)
		return err;
	p = peer_find(c, &card.peer);
	if (p && p->is_self && is_new) {
		supersede_own(c, card.seq, wall, now);
		return 0;
	}
	if (!p || (!p->is_member && !p->is_self))
		return P2P_ERR_REFUSED;
	if (!held_metadata_is_replaced_by(p->metadata, &card, sealed))
		return P2P_ERR_STALE;
	if (is_new && !bucket_take(&p->metadata_rate, CHANGE_BURST, CHANGE_EACH_MS, now))
		return P2P_ERR_FULL;
	replace_record(c, p, sealed, &card, is_new, wall);
	if (is_new) {
		store_record(c, p, sealed);
		schedule_send(c, p, now);
	}
	return 0;
}

void gossip_load_metadata(struct core *c, const struct core_note *notes, size_t count, wall_t wall, mono_t now)
{
	for (size_t i = 0; i < count; i++)
		if (strncmp(notes[i].key, "name:", 5) == 0)
			load_owner(c, notes[i].key + 5, notes[i].value, wall);
	for (size_t i = 0; i < count; i++)
		if (strncmp(notes[i].key, "card:", 5) == 0 && accept_record(c, notes[i].value, false, wall, now))
			store_note(c, "card", notes[i].key + 5, BYTES_NONE); /* of a former member, or invalid */
}

/* ---- sending ---- */

static bool accepts_metadata(const struct link *l)
{
	return link_is_member(l) && l->speaks & CORE_SPEAKS_PEERS && !l->lacks_metadata;
}

static void send_metadata(struct core *c, struct link *l, const struct buf *json, bool has_own)
{
	if (!accepts_metadata(l))
		return;
	(void)buf_put(&news_link(c, CORE_TELL_CARDS, l, NULL)->bytes, buf_bytes(json));
	if (has_own)
		l->metadata_sent = held_metadata_seq(c->me->metadata);
}

static bool may_broadcast(struct core *c, size_t cards, mono_t now)
{
	return !core_is_mesh(c) && cards > 0 && cards <= BROADCAST_BURST &&
	       bucket_take_many(&c->metadata_broadcast_rate, (unsigned)cards, BROADCAST_BURST, BROADCAST_EACH_MS, now);
}

void gossip_flush_metadata(struct core *c, mono_t now)
{
	struct buf json = BUF_WITH_MAX(PEERS_BYTES_MAX);
	bool own = c->me->metadata && held_metadata_is_unsent(c->me->metadata);
	struct link *to[FANOUT];
	size_t n, count = 0;

	if (!own && core_is_forming(c, now)) {
		core_arm(c, TIMER_METADATA, mono_add_ms(now, rng_jitter(c->rng, DEFER_MS, 50)));
		return;
	}
	(void)peers_begin_cards(&json); /* fits */
	for (struct peer *p = c->peers; p; p = p->hh.next) {
		if (!p->metadata || !held_metadata_is_unsent(p->metadata))
			continue;
		if (peers_add(&json, held_metadata_sealed(p->metadata)) == P2P_ERR_FULL) {
			core_arm_by(c, TIMER_METADATA, mono_add_ms(now, BATCH_MS));
			break;
		}
		held_metadata_set_unsent(p->metadata, false);
		count++;
	}
	(void)peers_end_cards(&json, c->metadata_sum); /* peers_add() leaves room for it */
	if (c->configured && (own || may_broadcast(c, count, now))) {
		list_each (node, &c->by_heard)
			send_metadata(c, list_entry(node, struct link, order), &json, true);
	} else if (c->configured) {
		n = links_pick(c, to, FANOUT, CORE_SPEAKS_PEERS, NULL);
		while (n > 0)
			send_metadata(c, to[--n], &json, false);
	}
	buf_deinit(&json);
}

void gossip_compare_metadata(struct core *c, struct link *l)
{
	struct buf json = BUF_WITH_MAX(PEERS_BYTES_MAX);

	if (!c->configured || !c->me->metadata || !accepts_metadata(l))
		return;
	(void)peers_begin_cards(&json); /* there is room for one */
	(void)peers_add(&json, held_metadata_sealed(c->me->metadata));
	(void)peers_end_cards(&json, c->metadata_sum);
	send_metadata(c, l, &json, true);
	buf_deinit(&json);
}

void gossip_receive_metadata(struct core *c, struct link *l, const struct peers *m, wall_t wall, mono_t now)
{
	for (size_t i = 0; i < m->card_count; i++)
		(void)accept_record(c, peers_at(m, m->count + i), true, wall, now); /* independently */
	l->metadata_requested = m->about_cards;
	l->metadata_differs = m->about_cards && m->held != c->metadata_sum;
}

/* Adds as many records as fit, from a random position, so that a repeated request gets different ones. */
static void add_all(const struct core *c, struct buf *out)
{
	for (const struct peer *first = peer_any(c), *p = first; p; p = peer_after(c, p, first))
		if (p->metadata && (p->is_member || p->is_self) &&
			peers_add(out, held_metadata_sealed(p->metadata)) == P2P_ERR_FULL)
			return;
}

bool core_cards_answer(struct core *c, uint64_t conn, struct buf *out, mono_t now)
{
	struct link *l = link_find(c, conn);

	if (!l || !l->metadata_requested)
		return false;
	(void)peers_begin_cards(out); /* `out` is empty, and has room for one */
	if (l->metadata_differs && !core_is_forming(c, now) &&
		bucket_take(&c->metadata_all_rate, ALL_BURST, ALL_EACH_MS, now))
		add_all(c, out);
	else if (l->metadata_differs && c->me->metadata)
		(void)peers_add(out, held_metadata_sealed(c->me->metadata));
	(void)peers_end_cards(out, c->metadata_sum);
	return true;
}

void core_cards_told(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);

	if (core_peers_in(c, conn, json, wall, now) || !l)
		return;
	l->lacks_metadata = !l->metadata_requested;
	l->metadata_acked = l->metadata_sent;
}

size_t core_card_known(const struct core *c, size_t *ret_members)
{
	size_t known = 0;

	*ret_members = 0;
	list_each (node, &c->by_heard) {
		const struct link *l = list_entry(node, struct link, order);

		if (!accepts_metadata(l) || !c->me->metadata)
			continue;
		++*ret_members;
		known += l->metadata_acked == held_metadata_seq(c->me->metadata);
	}
	return known;
}

wall_t peer_drained_at(const struct peer *p)
{
	return held_metadata_drained_at(p->metadata);
}

/* ---- queries ---- */

const char *core_name(const struct core *c, const struct peer_id *peer)
{
	const struct peer *p = peer_find(c, peer);

	return p && p->metadata ? held_metadata_label(p->metadata) : NULL;
}

const char *core_display_name(const struct core *c, const struct peer_id *id, char *to)
{
	const struct peer *p = peer_find(c, id);
	bool has_name =
		p && p->metadata && held_metadata_label(p->metadata) && !held_metadata_is_contested(p->metadata);

	return has_name ? held_metadata_label(p->metadata) : peer_id_text(id, to);
}

bool core_card(const struct core *c, const struct peer_id *peer, struct metadata *ret)
{
	const struct peer *p = peer_find(c, peer);

	if (!p || !p->metadata)
		return false;
	held_metadata_read(p->metadata, ret);
	return true;
}

struct bytes core_own_card(const struct core *c)
{
	return c->me->metadata ? held_metadata_sealed(c->me->metadata) : BYTES_NONE;
}

size_t core_named(const struct core *c, struct bytes name, struct peer_id *ret, size_t max)
{
	size_t n = 0;

	for (const struct peer *p = c->peers; p && n < max; p = p->hh.next)
		if (p->metadata && (p->is_member || p->is_self) && name.len &&
			metadata_name_eq(held_metadata_name(p->metadata), name))
			ret[n++] = p->id;
	return n;
}

bool core_name_owner(const struct core *c, struct bytes name, wall_t wall, struct peer_id *ret)
{
	struct name_owner o;

	if (!metadata_name_is_valid(name) || !names_owner(&c->names, name, wall, &o))
		return false;
	*ret = o.peer;
	return true;
}
