/* SPDX-License-Identifier: Apache-2.0 */
/* files_codes.c: download codes (proto/messages/file_code.h). A member that proves that it knows a code gets an
 * ordinary offer. */
#include <sodium.h>
#include <stdlib.h>

#include "daemon/messages/files_private.h"
#include "daemon/messages/messenger_private.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/p2pos/protocols.h"

#define REQUEST_MS   10000
#define CONNECT_MS   5000 /* for a member that is connected only on demand */
#define GUESSES_MAX  10 /* wrong codes from one member within GUESS_MS; then it is throttled */
#define GUESS_MS     60000
#define GUESSERS_MAX 64 /* members with recent wrong codes; while the table is full, all others are throttled */

struct code {
	struct list node;
	struct file_code code;
	struct file_offer offer;
	int64_t expires_ms;
};

struct guesser {
	struct peer_id peer;
	unsigned wrong;
	mono_t since;
};

struct codes {
	struct list all; /* struct code */
	size_t count;
	struct guesser guessers[GUESSERS_MAX];
	struct list claims; /* struct claim */
};

/* ---- codes of this node ---- */

static void on_stored(void *arg, const struct msgdb_result *a)
{
	(void)arg;
	(void)a;
}

/* The attributes of a code's file are a record of their own, which earlier releases skip. Its key sorts after that
 * of the code, so it is loaded second. An empty `type` deletes it. */
static void store_attributes(struct files *f, const struct file_code *code, struct bytes type)
{
	struct buf value = BUF_INIT;

	(void)buf_put(&value, bytes_of(code->secret, sizeof(code->secret)));
	(void)buf_put_u8(&value, ' ');
	(void)buf_put(&value, type);
	msgdb_put_record(messenger_db(f->o.messenger), MSGDB_RECORD_FILE,
		bytes_head(buf_bytes(&value), sizeof(code->secret) + 1), type.len ? buf_bytes(&value) : BYTES_NONE,
		on_stored, NULL);
	buf_deinit(&value);
}

static void delete_code(struct files *f, struct code *c)
{
	store_attributes(f, &c->code, BYTES_NONE);
	msgdb_put_record(messenger_db(f->o.messenger), MSGDB_RECORD_FILE,
		bytes_of(c->code.secret, sizeof(c->code.secret)), BYTES_NONE, on_stored, NULL);
	list_remove(&c->node);
	f->codes->count--;
	free(c);
}

static void delete_expired_codes(struct files *f)
{
	int64_t now = messenger_earliest_ms(f->o.messenger);

	list_each(node, &f->codes->all)
		if (list_entry(node, struct code, node)->expires_ms <= now)
			delete_code(f, list_entry(node, struct code, node));
}

static void add_code(struct files *f, const struct code *what)
{
	struct code *c = xcalloc(1, sizeof(*c));

	*c = *what;
	c->node = (struct list){0};
	list_append(&f->codes->all, &c->node);
	f->codes->count++;
}

int files_code_new(struct files *f, const struct file_offer *offer, int64_t life_ms, struct file_code *ret,
	msgdb_fn *fn, void *arg)
{
	struct code c = {.offer = *offer, .expires_ms = files_unix_ms(f) + life_ms};
	struct buf value = BUF_INIT;
	char type[MESSAGE_TYPE_MAX + 1];

	delete_expired_codes(f);
	if (f->codes->count == FILES_CODES_MAX)
		return P2P_ERR_FULL;
	file_code_make(&c.code, swarm_self(f->o.swarm), swarm_rng(f->o.swarm));
	add_code(f, &c);
	store_attributes(f, &c.code, file_attributes_print(&offer->attributes, type));
	(void)buf_put(&value, bytes_of(c.code.secret, sizeof(c.code.secret)));
	(void)buf_printf(&value, "%lld ", (long long)c.expires_ms);
	(void)file_offer_print(&value, offer); /* the name has been validated */
	msgdb_put_record(messenger_db(f->o.messenger), MSGDB_RECORD_FILE,
		bytes_of(c.code.secret, sizeof(c.code.secret)), buf_bytes(&value), fn, arg);
	buf_deinit(&value);
	*ret = c.code;
	return 0;
}

void codes_load(struct files *f, struct bytes value)
{
	struct code c = {0};
	size_t i = sizeof(c.code.secret);

	if (value.len <= i)
		return;
	memcpy(c.code.secret, value.at, i);
	for (; i < value.len && value.at[i] != ' '; i++)
		c.expires_ms = c.expires_ms * 10 + (value.at[i] - '0');
	if (i == value.len)
		return;
	if (file_offer_parse(bytes_from(value, i + 1), &c.offer) == 0) {
		add_code(f, &c);
		return;
	}
	list_each(node, &f->codes->all) {
		struct code *known = list_entry(node, struct code, node);

		if (memcmp(known->code.secret, c.code.secret, sizeof(c.code.secret)) == 0)
			file_attributes_parse(bytes_from(value, i + 1), &known->offer.attributes);
	}
}

bool files_code_drop(struct files *f, const struct file_code *code)
{
	list_each(node, &f->codes->all) {
		struct code *c = list_entry(node, struct code, node);

		if (memcmp(c->code.secret, code->secret, sizeof(code->secret)) == 0) {
			delete_code(f, c);
			spool_schedule_cleanup(f);
			return true;
		}
	}
	return false;
}

bool codes_refer_to(const struct files *f, const struct file_hash *root)
{
	for (const struct list *n = f->codes->all.next; n != &f->codes->all; n = n->next) {
		const struct code *c = list_entry(n, struct code, node);

		if (c->expires_ms > files_unix_ms(f) && file_hash_eq(&c->offer.root, root))
			return true;
	}
	return false;
}

/* ---- redeeming a code ---- */

/* Returns the entry of `peer` or a new one, or NULL if the table is full. */
static struct guesser *get_guesser(struct files *f, const struct peer_id *peer)
{
	mono_t now = loop_now(f->o.loop);
	struct guesser *empty = NULL;

	for (size_t i = 0; i < GUESSERS_MAX; i++) {
		struct guesser *g = &f->codes->guessers[i];

		if (g->wrong && mono_reached(mono_add_ms(g->since, GUESS_MS), now))
			g->wrong = 0;
		if (g->wrong && peer_id_eq(&g->peer, peer))
			return g;
		empty = g->wrong ? empty : g;
	}
	if (empty)
		*empty = (struct guesser){.peer = *peer, .since = now};
	return empty;
}

static const struct code *find_by_proof(
	const struct files *f, const struct file_hash *proof, const struct peer_id *requester)
{
	struct file_hash right;

	for (const struct list *n = f->codes->all.next; n != &f->codes->all; n = n->next) {
		const struct code *c = list_entry(n, struct code, node);

		file_code_proof(&c->code, requester, swarm_self(f->o.swarm), &right);
		if (sodium_memcmp(right.at, proof->at, sizeof(right.at)) == 0 && c->expires_ms > files_unix_ms(f))
			return c;
	}
	return NULL;
}

struct redemption {
	struct files *f;
	struct buf text;
	codes_redeemed_fn *fn;
	void *arg;
};

static void on_offered(void *arg, int err, const struct message_id *id)
{
	struct redemption *s = arg;
	struct buf data = BUF_INIT;

	if (!files_finish_job(s->f))
		err = P2P_ERR_CLOSED;
	if (!err) {
		(void)buf_put(&data, bytes_of(id->at, sizeof(id->at)));
		(void)buf_put(&data, buf_bytes(&s->text));
	}
	s->fn(s->arg, &(struct file_response){.is_gone = err != 0, .data = buf_bytes(&data)});
	buf_deinit(&data);
	buf_deinit(&s->text);
	free(s);
}

void codes_redeem(struct files *f, const struct file_hash *proof, const struct peer_id *requester,
	codes_redeemed_fn *fn, void *arg)
{
	struct guesser *g = get_guesser(f, requester);
	const struct code *c = g && g->wrong < GUESSES_MAX ? find_by_proof(f, proof, requester) : NULL;
	struct message m = {.to = *requester, .topic = BYTES_LIT(FILE_TOPIC), .wants_receipt = true};
	char type[MESSAGE_TYPE_MAX + 1];
	struct redemption *s;

	if (!core_is_member(f->o.core, requester))
		c = NULL; /* codes are for members */
	if (!c) {
		bool is_throttled = !g || g->wrong >= GUESSES_MAX;

		if (g && !is_throttled && ++g->wrong == GUESSES_MAX)
			log_warn("MESSAGE", "file_codes_guessed", kv_peer("peer_id", requester));
		fn(arg, &(struct file_response){.is_gone = true, .is_throttled = is_throttled});
		return;
	}
	s = xcalloc(1, sizeof(*s));
	s->f = f;
	s->fn = fn;
	s->arg = arg;
	(void)file_offer_print(&s->text, &c->offer); /* no maximum, and the name has been validated */
	m.body = buf_bytes(&s->text);
	m.type = file_attributes_print(&c->offer.attributes, type);
	f->jobs++;
	if (messenger_send(f->o.messenger, &m, MESSAGE_LIFE_MS_DEFAULT, false, on_offered, s)) /* impossible */
		on_offered(s, P2P_ERR_INVALID, NULL);
}

/* ---- claiming a file from another member ---- */

struct claim {
	struct list node;
	struct files *f;
	struct file_code code;
	size_t next;            /* the index of the next member to try */
	bool is_holder_offline; /* a member that may have issued the code is unreachable */
	struct peer_id peer;    /* the member that is being asked */
	struct timer timer;     /* runs while that member is dialled */
	struct stream *s;       /* NULL meanwhile */
	struct frames in;
	struct unsent out;
	files_claimed_fn *fn;
	void *arg;
};

static void end_claim(struct claim *c, int err, const struct message_id *id, const struct file_offer *offer)
{
	loop_timer_stop(c->f->o.loop, &c->timer);
	if (c->s)
		stream_reset(c->s);
	frames_deinit(&c->in);
	buf_deinit(&c->out.data);
	list_remove(&c->node);
	c->fn(c->arg, err, id, &c->peer, offer);
	free(c);
}

static void finish_claim(struct claim *c, int err, const struct message_id *id, const struct file_offer *offer)
{
	struct files *f = c->f;

	end_claim(c, err, id, offer);
	files_process_offers(f); /* offers from that member were postponed during the claim */
}

static void try_next_member(struct claim *c);

static void on_data(struct stream *s, struct bytes in)
{
	struct claim *c = stream_user(s);
	struct file_response part;
	struct file_offer offer;
	struct message_id id;
	struct bytes frame;
	int err;

	frames_feed(&c->in, in);
	err = frames_next(&c->in, &frame);
	if (err == P2P_ERR_AGAIN)
		return;
	if (!err)
		err = file_response_parse(frame, &part);
	if (err) {
		finish_claim(c, P2P_ERR_PROTOCOL, NULL, NULL);
	} else if (part.is_throttled) {
		finish_claim(c, P2P_ERR_BUSY, NULL, NULL);
	} else if (part.is_gone || part.data.len < sizeof(id.at) ||
		   file_offer_parse(bytes_from(part.data, sizeof(id.at)), &offer)) {
		stream_reset(s);
		c->s = NULL;
		try_next_member(c);
	} else {
		memcpy(id.at, part.data.at, sizeof(id.at));
		finish_claim(c, 0, &id, &offer);
	}
}

static void on_room(struct stream *s)
{
	struct claim *c = stream_user(s);

	unsent_flush(&c->out, s);
}

static void on_gone(struct stream *s, int err)
{
	struct claim *c = stream_user(s);

	(void)err; /* it disconnected, or runs a release without codes */
	c->s = NULL;
	c->is_holder_offline = true;
	try_next_member(c);
}

static bool send_claim(struct claim *c, uint64_t conn)
{
	static const struct stream_handler handler = {.on_data = on_data, .on_room = on_room, .on_gone = on_gone};
	struct files *f = c->f;
	struct file_request w = {.has_code = true};
	struct buf frame = BUF_INIT;

	if (stream_open(f->o.streams, conn, PROTOCOL_FILE, &handler, c, mono_add_ms(loop_now(f->o.loop), REQUEST_MS),
		    &c->s)) {
		c->s = NULL;
		return false;
	}
	frames_deinit(&c->in);
	frames_init(&c->in, FILE_OFFER_MAX + 64);
	file_code_proof(&c->code, swarm_self(f->o.swarm), &c->peer, &w.root);
	file_request_encode(&frame, &w);
	frames_put(&c->out.data, buf_bytes(&frame));
	buf_deinit(&frame);
	unsent_flush(&c->out, c->s);
	return true;
}

/* The code contains only 16 bits of its issuer's hash, so several members can match, although usually only one does. */
static void try_next_member(struct claim *c)
{
	const struct snapshot *s = core_snapshot(c->f->o.core);

	while (s && c->next < s->member_count) {
		const struct peer_id *peer = &s->members[c->next++].peer;

		if (peer_id_is_none(peer) || !file_code_matches_node(&c->code, peer))
			continue;
		c->peer = *peer;
		if (peer_id_eq(peer, swarm_self(c->f->o.swarm))) {
			finish_claim(c, P2P_ERR_EXISTS, NULL, NULL);
			return;
		}
		if (files_find_member_conn(c->f, peer) && send_claim(c, files_find_member_conn(c->f, peer)))
			return;
		if (core_is_dialable(c->f->o.core, peer)) {
			loop_timer_in_ms(c->f->o.loop, &c->timer, CONNECT_MS);
			c->f->o.on_wanted(c->f->o.arg, peer);
			return;
		}
		c->is_holder_offline = true;
	}
	finish_claim(c, c->is_holder_offline ? P2P_ERR_UNREACHABLE : P2P_ERR_NOT_FOUND, NULL, NULL);
}

static void on_dial_ended(void *arg, mono_t now)
{
	struct claim *c = arg;
	uint64_t conn = files_find_member_conn(c->f, &c->peer);

	(void)now;
	if (conn && send_claim(c, conn))
		return;
	c->is_holder_offline = true;
	try_next_member(c);
}

void codes_note_conn(struct files *f, const struct peer_id *peer)
{
	list_each (node, &f->codes->claims) {
		struct claim *c = list_entry(node, struct claim, node);

		if (!c->s && peer_id_eq(&c->peer, peer))
			loop_timer_in_ms(f->o.loop, &c->timer, 0);
	}
}

void files_claim(struct files *f, const struct file_code *code, files_claimed_fn *fn, void *arg)
{
	struct claim *c = xcalloc(1, sizeof(*c));

	c->f = f;
	c->code = *code;
	c->fn = fn;
	c->arg = arg;
	c->timer = TIMER(on_dial_ended, c);
	list_append(&f->codes->claims, &c->node);
	try_next_member(c);
}

bool codes_is_claiming(const struct files *f, const struct peer_id *peer)
{
	for (const struct list *n = f->codes->claims.next; n != &f->codes->claims; n = n->next)
		if (peer_id_eq(&list_entry(n, struct claim, node)->peer, peer))
			return true;
	return false;
}

/* ---- lifecycle ---- */

void codes_open(struct files *f)
{
	f->codes = xcalloc(1, sizeof(*f->codes));
	list_init(&f->codes->all);
	list_init(&f->codes->claims);
}

void codes_free(struct files *f)
{
	list_each(node, &f->codes->claims)
		end_claim(list_entry(node, struct claim, node), P2P_ERR_CLOSED, NULL, NULL);
	list_each(node, &f->codes->all) {
		list_remove(node);
		free(list_entry(node, struct code, node));
	}
	free(f->codes);
	f->codes = NULL;
}
