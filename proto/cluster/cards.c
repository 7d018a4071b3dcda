/* SPDX-License-Identifier: Apache-2.0 */
/* cards.c: what members say of themselves: taken in, passed on, and whose the names in them are
 * (docs/p2pos.md, cards).
 *
 * A card that changed goes to everybody who is connected at once, and each who hears it for the first
 * time tells others, so that it reaches those whom its author does not reach. What is lost on
 * the way is found when two compare the sums of what they have: at each new connection, and with one
 * member each half minute. */
#include "proto/cluster/core_parts.h"

#include "proto/p2pos/peers.h"
#include <stdio.h>

#define GATHER_MS      200 /* changes that come together travel together */
#define PUT_OFF_MS     10000 /* others' cards wait while a large cluster comes together */
#define PASS_TO        4   /* members that are told of a card of somebody else; where nobody is connected
			    * to everybody, all neighbours are, … */
#define WIDE_BURST     8   /* … of so many cards at once, … */
#define WIDE_EACH_MS   4000 /* … then of one in that time */
#define ALL_BURST      4   /* answers with all cards … */
#define ALL_EACH_MS    1000 /* … then one each second: at a start everybody lacks everything */
#define CHANGE_BURST   32   /* new cards taken of one member … */
#define CHANGE_EACH_MS 5000 /* … then one in that time; the newest comes with the next comparison */

/* ---- what is remembered: "card:ID" has the card, "name:NAME" whose it is ---- */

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

static void store_card(struct core *c, const struct peer *p, struct bytes sealed)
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

static void tell_conflict(struct core *c, const struct peer *p, struct bytes name, wall_t wall)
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

static void claim(struct core *c, struct peer *p, struct bytes name, bool is_news, wall_t wall)
{
	struct name_owner changed;
	bool is_his = names_claim(&c->names, name, &p->id, wall, &changed);

	if (is_his)
		store_owner(c, &changed);
	else if (is_news)
		tell_conflict(c, p, name, wall);
	held_metadata_set_name(p->card, name, !is_his);
}

static void leave(struct core *c, const struct peer *p, wall_t wall)
{
	struct bytes name = held_metadata_name(p->card);
	struct name_owner changed, forgotten;

	if (!name.len || !names_leave(&c->names, name, &p->id, wall, &changed, &forgotten))
		return;
	store_owner(c, &changed);
	store_owner(c, &forgotten);
}

/* Evaluates again whether `p` owns the name that it uses. */
static void claim_again(struct core *c, struct peer *p, wall_t wall)
{
	struct bytes name = held_metadata_name(p->card);
	char copy[NODE_NAME_SIZE];

	(void)snprintf(copy, sizeof(copy), "%.*s", (int)name.len, (const char *)name.at);
	claim(c, p, bytes_str(copy), false, wall);
}

void cards_review(struct core *c, wall_t wall)
{
	for (struct peer *p = c->peers; p; p = p->hh.next)
		if (p->card && held_metadata_is_contested(p->card))
			claim_again(c, p, wall);
}

int core_accept_name(struct core *c, struct bytes name, const struct peer_id *peer, wall_t wall)
{
	struct peer *p = peer_find(c, peer);
	struct name_owner changed;

	if (!p || !p->card || !name.len || !metadata_name_eq(held_metadata_name(p->card), name))
		return P2P_ERR_NOT_FOUND;
	names_accept(&c->names, name, &p->id, &changed);
	store_owner(c, &changed);
	for (struct peer *o = c->peers; o; o = o->hh.next)
		if (o->card && metadata_name_eq(held_metadata_name(o->card), name))
			claim_again(c, o, wall);
	return 0;
}

/* ---- taking them in ---- */

static void put_card(struct core *c, struct peer *p, struct bytes sealed, const struct metadata *card,
	bool is_news, wall_t wall)
{
	struct held_metadata *h = held_metadata_new(sealed, card), *old = p->card;
	bool renamed = !old || !bytes_eq(held_metadata_name(old), card->name);

	if (is_news && wall_cmp(held_metadata_drained_at(old), held_metadata_drained_at(h)) != 0) {
		struct news *n = news_add(c, CORE_MEMBER_DRAINED);

		n->d.peer = p->id;
		n->d.u.is_drained = card->drained_sec != 0;
		n->d.why = card->drained_sec ? "drained" : "undrained";
	}
	c->cards_sum += held_metadata_checksum(h) - held_metadata_checksum(old);
	if (old && renamed)
		leave(c, p, wall);
	if (old && !renamed)
		held_metadata_set_name(h, held_metadata_name(old), held_metadata_is_contested(old));
	p->card = h;
	free(old);
	if (renamed && card->name.len)
		claim(c, p, card->name, is_news, wall);
}

void card_forget(struct core *c, struct peer *p, wall_t wall)
{
	if (!p->card)
		return;
	leave(c, p, wall);
	c->cards_sum -= held_metadata_checksum(p->card);
	store_card(c, p, BYTES_NONE);
	free(p->card);
	p->card = NULL;
}

static void tell_soon(struct core *c, struct peer *p, mono_t now)
{
	held_metadata_set_unsent(p->card, true);
	core_arm_by(c, TIMER_CARDS, mono_add_ms(now, GATHER_MS));
}

static void seal_own(struct core *c, const struct metadata *own, wall_t wall, mono_t now)
{
	struct buf sealed = BUF_INIT;

	if (metadata_seal(&sealed, c->identity, own) == 0) { /* checked texts fit */
		put_card(c, c->me, buf_bytes(&sealed), own, true, wall);
		store_card(c, c->me, buf_bytes(&sealed));
		tell_soon(c, c->me, now);
	}
	buf_deinit(&sealed);
}

static bool says_the_same(const struct metadata *a, const struct metadata *b)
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

	if (c->me->card)
		held_metadata_read(c->me->card, &old);
	if (c->me->card && says_the_same(&own, &old))
		return;
	own.peer = c->self;
	/* The clock lets it grow also where the database was lost. */
	own.seq = wall.sec > 0 ? (uint64_t)wall_to_ms(wall) : 1;
	if (own.seq <= old.seq)
		own.seq = old.seq + 1;
	seal_own(c, &own, wall, now);
	core_settle(c, wall, now);
}

/* Somebody has a newer one of ours than we do: of a run that we do not remember. What we say now counts. */
static void outdo(struct core *c, uint64_t seq, wall_t wall, mono_t now)
{
	struct held_metadata *h = c->me->card;
	struct buf copy = BUF_INIT;
	struct metadata own;

	if (!h || seq < held_metadata_seq(h) || seq == UINT64_MAX)
		return;
	(void)buf_put(&copy, held_metadata_sealed(h)); /* no maximum */
	metadata_read(buf_bytes(&copy), &own);
	own.seq = seq + 1;
	seal_own(c, &own, wall, now);
	buf_deinit(&copy);
}

static bool is_held(const struct core *c, struct bytes sealed)
{
	struct peer_id author;
	const struct peer *p;

	if (!sealed_author(sealed, &author))
		return false;
	p = peer_find(c, &author);
	return p && p->card && bytes_eq(held_metadata_sealed(p->card), sealed);
}

static int learn(struct core *c, struct bytes sealed, bool is_news, wall_t wall, mono_t now)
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
	if (p && p->is_self && is_news) {
		outdo(c, card.seq, wall, now);
		return 0;
	}
	if (!p || (!p->is_member && !p->is_self))
		return P2P_ERR_REFUSED;
	if (!held_metadata_is_replaced_by(p->card, &card, sealed))
		return P2P_ERR_STALE;
	if (is_news && !bucket_take(&p->card_rate, CHANGE_BURST, CHANGE_EACH_MS, now))
		return P2P_ERR_FULL;
	put_card(c, p, sealed, &card, is_news, wall);
	if (is_news) {
		store_card(c, p, sealed);
		tell_soon(c, p, now);
	}
	return 0;
}

void cards_load(struct core *c, const struct core_note *notes, size_t count, wall_t wall, mono_t now)
{
	for (size_t i = 0; i < count; i++)
		if (strncmp(notes[i].key, "name:", 5) == 0)
			load_owner(c, notes[i].key + 5, notes[i].value, wall);
	for (size_t i = 0; i < count; i++)
		if (strncmp(notes[i].key, "card:", 5) == 0 && learn(c, notes[i].value, false, wall, now))
			store_note(c, "card", notes[i].key + 5, BYTES_NONE); /* of a former member, or odd */
}

/* ---- telling others ---- */

static bool can_hear(const struct link *l)
{
	return link_is_member(l) && l->speaks & CORE_SPEAKS_PEERS && !l->no_cards;
}

static void tell(struct core *c, struct link *l, const struct buf *json, bool has_own)
{
	if (!can_hear(l))
		return;
	(void)buf_put(&news_link(c, CORE_TELL_CARDS, l, NULL)->bytes, buf_bytes(json));
	if (has_own)
		l->card_told = held_metadata_seq(c->me->card);
}

static bool goes_wide(struct core *c, size_t cards, mono_t now)
{
	return !core_is_mesh(c) && cards > 0 && cards <= WIDE_BURST &&
	       bucket_take_many(&c->cards_wide_rate, (unsigned)cards, WIDE_BURST, WIDE_EACH_MS, now);
}

void cards_flush(struct core *c, mono_t now)
{
	struct buf json = BUF_WITH_MAX(PEERS_BYTES_MAX);
	bool own = c->me->card && held_metadata_is_unsent(c->me->card);
	struct link *to[PASS_TO];
	size_t n, count = 0;

	if (!own && core_is_gathering(c, now)) {
		core_arm(c, TIMER_CARDS, mono_add_ms(now, rng_jitter(c->rng, PUT_OFF_MS, 50)));
		return;
	}
	(void)peers_begin_cards(&json); /* fits */
	for (struct peer *p = c->peers; p; p = p->hh.next) {
		if (!p->card || !held_metadata_is_unsent(p->card))
			continue;
		if (peers_add(&json, held_metadata_sealed(p->card)) == P2P_ERR_FULL) {
			core_arm_by(c, TIMER_CARDS, mono_add_ms(now, GATHER_MS));
			break;
		}
		held_metadata_set_unsent(p->card, false);
		count++;
	}
	(void)peers_end_cards(&json, c->cards_sum); /* peers_add() leaves room for it */
	if (c->configured && (own || goes_wide(c, count, now))) {
		list_each (node, &c->by_heard)
			tell(c, list_entry(node, struct link, order), &json, true);
	} else if (c->configured) {
		n = links_pick(c, to, PASS_TO, CORE_SPEAKS_PEERS, NULL);
		while (n > 0)
			tell(c, to[--n], &json, false);
	}
	buf_deinit(&json);
}

void cards_compare(struct core *c, struct link *l)
{
	struct buf json = BUF_WITH_MAX(PEERS_BYTES_MAX);

	if (!c->configured || !c->me->card || !can_hear(l))
		return;
	(void)peers_begin_cards(&json); /* there is room for one */
	(void)peers_add(&json, held_metadata_sealed(c->me->card));
	(void)peers_end_cards(&json, c->cards_sum);
	tell(c, l, &json, true);
	buf_deinit(&json);
}

void cards_in(struct core *c, struct link *l, const struct peers *m, wall_t wall, mono_t now)
{
	for (size_t i = 0; i < m->card_count; i++)
		(void)learn(c, peers_at(m, m->count + i), true, wall, now); /* each alone */
	l->cards_asked = m->about_cards;
	l->cards_differ = m->about_cards && m->held != c->cards_sum;
}

/* As many as fit, from anywhere on, so that who asks again gets others. */
static void add_all(const struct core *c, struct buf *out)
{
	for (const struct peer *first = peer_any(c), *p = first; p; p = peer_after(c, p, first))
		if (p->card && (p->is_member || p->is_self) && peers_add(out, held_metadata_sealed(p->card)) == P2P_ERR_FULL)
			return;
}

bool core_cards_answer(struct core *c, uint64_t conn, struct buf *out, mono_t now)
{
	struct link *l = link_find(c, conn);

	if (!l || !l->cards_asked)
		return false;
	(void)peers_begin_cards(out); /* `out` is empty, and has room for one */
	if (l->cards_differ && !core_is_gathering(c, now) && bucket_take(&c->cards_rate, ALL_BURST, ALL_EACH_MS, now))
		add_all(c, out);
	else if (l->cards_differ && c->me->card)
		(void)peers_add(out, held_metadata_sealed(c->me->card));
	(void)peers_end_cards(out, c->cards_sum);
	return true;
}

void core_cards_told(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now)
{
	struct link *l = link_find(c, conn);

	if (core_peers_in(c, conn, json, wall, now) || !l)
		return;
	l->no_cards = !l->cards_asked;
	l->card_known = l->card_told;
}

size_t core_card_known(const struct core *c, size_t *ret_members)
{
	size_t known = 0;

	*ret_members = 0;
	list_each (node, &c->by_heard) {
		const struct link *l = list_entry(node, struct link, order);

		if (!can_hear(l) || !c->me->card)
			continue;
		++*ret_members;
		known += l->card_known == held_metadata_seq(c->me->card);
	}
	return known;
}

wall_t card_drained_at(const struct peer *p)
{
	return held_metadata_drained_at(p->card);
}

/* ---- questions ---- */

const char *core_name(const struct core *c, const struct peer_id *peer)
{
	const struct peer *p = peer_find(c, peer);

	return p && p->card ? held_metadata_label(p->card) : NULL;
}

const char *core_display_name(const struct core *c, const struct peer_id *id, char *to)
{
	const struct peer *p = peer_find(c, id);
	bool is_sure = p && p->card && held_metadata_label(p->card) && !held_metadata_is_contested(p->card);

	return is_sure ? held_metadata_label(p->card) : peer_id_text(id, to);
}

bool core_card(const struct core *c, const struct peer_id *peer, struct metadata *ret)
{
	const struct peer *p = peer_find(c, peer);

	if (!p || !p->card)
		return false;
	held_metadata_read(p->card, ret);
	return true;
}

struct bytes core_own_card(const struct core *c)
{
	return c->me->card ? held_metadata_sealed(c->me->card) : BYTES_NONE;
}

size_t core_named(const struct core *c, struct bytes name, struct peer_id *ret, size_t max)
{
	size_t n = 0;

	for (const struct peer *p = c->peers; p && n < max; p = p->hh.next)
		if (p->card && (p->is_member || p->is_self) && name.len && metadata_name_eq(held_metadata_name(p->card), name))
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
