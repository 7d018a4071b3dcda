/* SPDX-License-Identifier: Apache-2.0 */
/* forwarder.c: store-and-forward for offline members. It has three roles: the sender, which seals a message and
 * gives it to a mailbox node; the mailbox node; and the recipient, which opens it.
 *
 * A member gives each of its mailbox nodes a stock of one-time keys (sealed_message.h). A sender requests some of
 * them from the mailbox node while the member is offline. */
#include <stdlib.h>

#include "daemon/messages/messenger_private.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/messages/acceptance.h"
#include "proto/messages/prekey_stock.h"
#include "proto/messages/prekeys.h"

#define RESTOCK_MS    5000  /* a request for keys waits this long for a connected member to send a new batch */
#define GAP_WAIT_MS   3000  /* copies whose predecessor is missing are refused for this long, and then discarded */
#define GAP_FORGET_MS 60000 /* a later gap counts as a new one; a mailbox node retries sooner than this */

/* The prekeys of another member. */
struct key_set {
	struct peer_id of;
	struct prekey_stock keys;
	/* In `stock` only. */
	bool is_asked; /* a new batch has been requested from the member */
	mono_t asked_at;
	/* In `lent` only. */
	struct peer_id mailbox; /* the node that is asked for keys; no other may respond */
	bool is_exhausted;      /* as in struct prekey_supply */
	mono_t request_due;
	struct sealed_order sent, held; /* the last message that the current mailbox node was sent, and has stored */
	struct sealed_order before;     /* the one before `held`, or the same if that is unknown */
	UT_hash_handle hh;
};

struct forwarder {
	struct messenger *m;
	struct mailbox_routes *routes;
	struct timer timer;
	struct key_set *stock; /* of members for which this node is a mailbox node; also on disk */
	struct key_set *lent;  /* of offline members to which this node sends messages */
	struct secrets *secrets;
	bool is_loading; /* `stock` is being read from disk */
	mono_t gap_at;   /* when a predecessor was first missed; MONO_ZERO once a copy has been stored */
};

static mono_t now(const struct forwarder *b)
{
	return loop_now(b->m->o.loop);
}

static const struct peer_id *get_self(const struct forwarder *b)
{
	return swarm_self(b->m->o.swarm);
}

/* ---- key sets ---- */

static struct key_set *get_key_set(struct key_set **sets, const struct peer_id *of, bool make)
{
	struct key_set *r;

	HASH_FIND(hh, *sets, of, sizeof(*of), r);
	if (r || !make)
		return r;
	r = xcalloc(1, sizeof(*r));
	r->of = *of;
	HASH_ADD(hh, *sets, of, sizeof(r->of), r);
	return r;
}

static void delete_key_set(struct key_set **sets, struct key_set *r)
{
	if (!r)
		return;
	HASH_DEL(*sets, r);
	free(r);
}

static void store_key_set(struct forwarder *b, const struct key_set *r, msgdb_fn *fn, void *arg)
{
	struct buf record = BUF_INIT;

	prekey_stock_encode(&record, &r->keys, &r->of);
	msgdb_put_record(b->m->msgdb, MSGDB_RECORD_KEYS, peer_id_bytes(&r->of), buf_bytes(&record), fn, arg);
	buf_deinit(&record);
}

static void load_key_set(struct forwarder *b, struct bytes record)
{
	struct seal_keys k;
	struct frames f;
	struct bytes one;

	frames_init(&f, record.len);
	frames_feed(&f, record);
	while (frames_next(&f, &one) == 0)
		if (seal_keys_parse(one, &k) == 0)
			prekey_stock_add(&get_key_set(&b->stock, &k.of, true)->keys, &k);
	frames_deinit(&f);
}

/* ---- key requests ---- */

static void on_sent(void *arg, int err, const struct message_id *id)
{
	(void)arg;
	(void)err; /* a sender repeats its request, and a mailbox node that runs low asks for more */
	(void)id;
}

void forwarder_send_keys(struct forwarder *b, const struct peer_id *to, const struct seal_keys *keys)
{
	struct buf body = BUF_INIT;
	struct message m = {.to = *to, .topic = BYTES_LIT(SEALED_KEYS_TOPIC)};

	seal_keys_encode(&body, keys);
	m.body = buf_bytes(&body);
	(void)messenger_send(b->m, &m, MESSAGE_LIFE_MS_DEFAULT, false, on_sent, NULL); /* the message is always valid */
	buf_deinit(&body);
}

static void request_keys(struct forwarder *b, const struct peer_id *whom, const struct peer_id *of)
{
	const struct seal_keys request = {.of = *of, .is_request = true};

	forwarder_send_keys(b, whom, &request);
}

static struct prekey_supply get_supply(const struct key_set *lent)
{
	return (struct prekey_supply){.count = lent->keys.count,
		.has_fallback = lent->keys.has_fallback,
		.is_exhausted = lent->is_exhausted,
		.request_due = lent->request_due};
}

static void request_keys_if_low(struct forwarder *b, struct key_set *lent, const struct peer_id *mailbox)
{
	const struct prekey_supply supply = get_supply(lent);

	if (!prekey_must_request(&supply, now(b)))
		return;
	lent->request_due = mono_add_ms(now(b), PREKEY_REQUEST_MS);
	request_keys(b, mailbox, &lent->of);
}

/* Starts over with another mailbox node. This node may have the recipient's fallback key in its own stock. */
static void switch_mailbox(struct forwarder *b, const struct peer_id *to, const struct peer_id *mailbox)
{
	struct key_set *lent = get_key_set(&b->lent, to, true);
	const struct key_set *stock = get_key_set(&b->stock, to, false);

	lent->mailbox = *mailbox;
	lent->is_exhausted = false;
	lent->request_due = MONO_ZERO;
	lent->sent = lent->held = lent->before = (struct sealed_order){0};
	if (!lent->keys.has_fallback && stock && stock->keys.has_fallback) {
		lent->keys.has_fallback = true;
		lent->keys.fallback = stock->keys.fallback;
	}
	request_keys_if_low(b, lent, mailbox);
	if (lent->keys.count > 0)
		mailbox_routes_on_keys(b->routes, to);
}

/* ---- routes ---- */

size_t forwarder_rank_mailboxes(
	const struct forwarder *b, const struct peer_id *to, struct peer_id ret[MAILBOX_NODES_MAX])
{
	const struct snapshot *list = core_snapshot(b->m->o.core);
	size_t count = list ? list->member_count : 0, voters = 0, found;
	struct peer_id *members = xcalloc(count + 1, sizeof(*members));

	/* A non-voting member is not connected to others of its kind, and may be gone when the recipient returns. */
	for (size_t i = 0; i < count; i++)
		if (!list->members[i].is_non_voting)
			members[voters++] = list->members[i].peer;
	found = core_is_member(b->m->o.core, to) ? mailbox_rank_nodes(to, members, voters, ret) : 0;
	free(members);
	return found;
}

/* If `to` is online but reachable only through another member, that member comes first, because it is the only one
 * that is known to reach `to`. */
size_t forwarder_find_mailboxes(
	const struct forwarder *b, const struct peer_id *to, struct peer_id ret[MAILBOX_NODES_MAX])
{
	size_t found = forwarder_rank_mailboxes(b, to, ret), reached = 0;
	struct core_member m = {0};

	if (found && core_member_get(b->m->o.core, to, loop_wall(b->m->o.loop), now(b), &m) && m.online &&
		messenger_can_reach(b->m, &m.forwarder))
		found = mailbox_prefer_node(&m.forwarder, ret, found);
	for (size_t i = 0; i < found; i++)
		if (!peer_id_eq(&ret[i], get_self(b)) && messenger_can_reach(b->m, &ret[i]))
			ret[reached++] = ret[i];
	return reached;
}

static void on_timer(void *arg, mono_t at);

static void apply_route_decisions(struct forwarder *b)
{
	struct peer_id mailboxes[MAILBOX_NODES_MAX];
	struct mailbox_route_decision x;
	size_t count;

	while (mailbox_routes_next(b->routes, &x))
		switch (x.what) {
		case MAILBOX_ROUTE_CHOOSE:
			count = forwarder_find_mailboxes(b, &x.to, mailboxes);
			mailbox_routes_set_candidates(b->routes, &x.to, mailboxes, count, now(b));
			break;
		case MAILBOX_ROUTE_REQUEST_KEYS: switch_mailbox(b, &x.to, &x.mailbox); break;
		case MAILBOX_ROUTE_OPEN: delivery_set_mailbox_route(b->m->delivery, &x.to, true, now(b)); break;
		case MAILBOX_ROUTE_CLOSE: delivery_set_mailbox_route(b->m->delivery, &x.to, false, now(b)); break;
		}
	messenger_schedule_delivery(b->m);
	loop_timer_set(b->m->o.loop, &b->timer, mailbox_routes_deadline(b->routes));
}

static void on_timer(void *arg, mono_t at)
{
	struct forwarder *b = arg;

	mailbox_routes_tick(b->routes, at);
	apply_route_decisions(b);
}

void forwarder_request_route(struct forwarder *b, const struct peer_id *to)
{
	if (messenger_can_reach(b->m, to) || !core_is_member(b->m->o.core, to))
		return;
	mailbox_routes_request(b->routes, to, now(b));
	apply_route_decisions(b);
}

void forwarder_end_route(struct forwarder *b, const struct peer_id *to)
{
	mailbox_routes_on_recipient_up(b->routes, to);
	delete_key_set(&b->lent, get_key_set(&b->lent, to, false));
	apply_route_decisions(b);
}

void forwarder_set_reachable(struct forwarder *b, const struct peer_id *peer, bool is_reachable)
{
	if (is_reachable) {
		forwarder_end_route(b, peer);
		mailbox_routes_on_node_up(b->routes);
		secrets_supply(b->secrets);
	} else {
		mailbox_routes_on_node_down(b->routes, peer);
		if (delivery_is_pending(b->m->delivery, peer, NULL))
			forwarder_request_route(b, peer);
	}
	apply_route_decisions(b);
}

/* ---- the sender ---- */

/* Returns P2P_ERR_AGAIN while keys are on their way, or an error of sealed_message_encode(). */
static int seal_message(struct forwarder *b, struct key_set *lent, struct bytes raw, struct buf *out)
{
	const struct prekey_supply supply = get_supply(lent);
	enum prekey_choice choice = prekey_choose(&supply);
	const struct seal_key *key = NULL;
	int err;

	switch (choice) {
	case PREKEY_WAIT: return P2P_ERR_AGAIN;
	case PREKEY_ONE_TIME: key = &lent->keys.keys[lent->keys.count - 1].key; break;
	case PREKEY_FALLBACK: key = &lent->keys.fallback.key; break;
	case PREKEY_IDENTITY: break;
	}
	err = sealed_message_encode(out, raw, b->m->o.identity, &lent->of, key, &lent->held);
	if (!err && choice == PREKEY_ONE_TIME)
		lent->keys.count--;
	return err;
}

void forwarder_send(struct forwarder *b, const struct peer_id *to, struct bytes raw)
{
	const struct peer_id *mailbox = mailbox_routes_get_node(b->routes, to);
	struct buf sealed = BUF_INIT, body = BUF_INIT, held = BUF_INIT;
	struct key_set *lent = get_key_set(&b->lent, to, false);
	struct message m, h = {.topic = BYTES_LIT(SEALED_HOLD_TOPIC),
				  .from = *get_self(b),
				  .created_ms = messenger_unix_ms(b->m)};
	int err = mailbox && lent ? message_parse(raw, &m) : P2P_ERR_CLOSED;

	if (err)
		return; /* `delivery` learns of the closed route separately */
	err = m.expires_ms - h.created_ms < MESSAGE_LIFE_MS_MIN ? P2P_ERR_STALE : seal_message(b, lent, raw, &sealed);
	request_keys_if_low(b, lent, mailbox);
	/* The recipient can look up only the messages that it stores. */
	lent->sent =
		!m.read.len && summary_covers_topic(m.topic) ? (struct sealed_order){m.id, m.expires_ms} : lent->held;
	if (!err) {
		sealed_encode_hold(&body, to, buf_bytes(&sealed));
		h.id = sealed_wrap_id(m.id);
		h.to = *mailbox;
		h.body = buf_bytes(&body);
		h.expires_ms = m.expires_ms;
		err = message_encode(&held, &h);
	}
	if (err) /* too large, about to expire or without a key yet: it waits here, and so do the later ones */
		delivery_on_ack(b->m->delivery, to, &(struct message_ack){m.id, MESSAGE_FULL}, now(b));
	else
		messenger_transmit(b->m, mailbox, buf_bytes(&held), false);
	buf_deinit(&sealed);
	buf_deinit(&body);
	buf_deinit(&held);
}

void forwarder_on_withdrawal(struct forwarder *b, const struct peer_id *to, const struct message_id *id)
{
	struct key_set *lent = get_key_set(&b->lent, to, false);

	if (lent && message_id_eq(&lent->held.previous, id))
		lent->held = lent->before;
}

void forwarder_on_ack(struct forwarder *b, const struct peer_id *mailbox, const struct message_ack *v)
{
	const struct message_id id = sealed_unwrap_id(v->id);
	const struct peer_id *at;
	struct peer_id to;

	for (size_t i = 0; (at = mailbox_routes_get_recipient(b->routes, mailbox, i)); i++) {
		if (!delivery_is_pending(b->m->delivery, at, &id))
			continue;
		to = *at;
		if (v->refusal == MESSAGE_NONE) {
			struct key_set *lent = get_key_set(&b->lent, &to, true);

			if (!message_id_eq(&lent->sent.previous, &lent->held.previous))
				lent->before = lent->held;
			lent->held = lent->sent;
			delivery_on_held(b->m->delivery, &to, &id, now(b));
		} else {
			delivery_on_ack(b->m->delivery, &to, &(struct message_ack){id, MESSAGE_FULL}, now(b));
			mailbox_routes_on_refused(b->routes, &to);
			apply_route_decisions(b);
		}
		return;
	}
}

/* ---- the mailbox node and the recipient ---- */

static enum message_refusal acknowledge_now(msgdb_fn *on_stored, void *stored_arg)
{
	static const struct msgdb_result fine;

	on_stored(stored_arg, &fine);
	return MESSAGE_NONE;
}

/* An acknowledgement that waits for a disk write. */
struct pending_ack {
	struct forwarder *b;
	msgdb_fn *fn;
	void *arg;
	struct seal_key key; /* the one-time key to delete after the write */
	bool has_key;
};

static struct pending_ack *new_pending_ack(struct forwarder *b, msgdb_fn *fn, void *arg)
{
	struct pending_ack *w = xcalloc(1, sizeof(*w));

	w->b = b;
	w->fn = fn;
	w->arg = arg;
	return w;
}

static void on_held(void *arg, int err, const struct message_id *id)
{
	struct pending_ack *w = arg;
	const struct msgdb_result a = {.err = err};

	(void)id;
	w->fn(w->arg, &a);
	free(w);
}

static enum message_refusal handle_hold(void *arg, const struct message *m, msgdb_fn *on_stored, void *stored_arg)
{
	struct message on = {.id = m->id, .topic = BYTES_LIT(SEALED_TOPIC)};
	struct forwarder *b = arg;
	int64_t life = m->expires_ms - messenger_unix_ms(b->m);
	enum message_refusal refusal;

	if (m->is_reply)
		return withdrawal_handle_request(b->m, m, on_stored, stored_arg);
	if (sealed_parse_hold(m->body, &on.to, &on.body) || !sealed_is_wrapped_id(&m->id))
		return MESSAGE_INVALID;
	refusal = acceptance_check_hold(&(struct acceptance_hold){.self = get_self(b),
		.recipient = &on.to,
		.life_ms = life,
		.is_for_member = core_is_member(b->m->o.core, &on.to),
		.has_mailbox = b->m->o.limits.mailbox_bytes > 0});
	if (refusal)
		return refusal;
	if (messenger_send(b->m, &on, life < PREKEY_MAILBOX_MS ? life : PREKEY_MAILBOX_MS, false, on_held,
		    new_pending_ack(b, on_stored, stored_arg)))
		return MESSAGE_INVALID; /* impossible: it is shorter than the message that carried it */
	return MESSAGE_NONE;
}

/* A missing predecessor may only be late: it was refused while this node was starting, or a mailbox node of an earlier
 * release sends it out of order. */
static bool may_await_predecessor(struct forwarder *b)
{
	if (!b->gap_at.ns || mono_since_ms(now(b), b->gap_at) > GAP_FORGET_MS)
		b->gap_at = now(b);
	return mono_since_ms(now(b), b->gap_at) < GAP_WAIT_MS;
}

static void on_opened(void *arg, const struct msgdb_result *a)
{
	struct pending_ack *w = arg;
	struct msgdb_result outcome = *a;

	/* Without its predecessor, the copy is refused so that it comes again. If the gap remains, it is discarded, and
	 * the sender delivers both in order when it connects. */
	if (a->err == P2P_ERR_NOT_FOUND)
		outcome.err = may_await_predecessor(w->b) ? P2P_ERR_FULL : 0;
	else if (!a->err)
		w->b->gap_at = MONO_ZERO;
	if (!outcome.err && w->has_key)
		secrets_consume(w->b->secrets, &w->key);
	w->fn(w->arg, &outcome);
	free(w);
}

static enum message_refusal handle_sealed(void *arg, const struct message *m, msgdb_fn *on_stored, void *stored_arg)
{
	struct buf raw = BUF_INIT;
	struct forwarder *b = arg;
	struct seal_key key;
	bool has_key = sealed_get_key(m->body, &key);
	const struct seal_secret *s = has_key ? secrets_find(b->secrets, &key) : NULL;
	struct sealed_order order;
	enum message_refusal refusal;
	struct message inner;
	struct pending_ack *w;
	int err;

	if (b->is_loading || !secrets_are_loaded(b->secrets))
		return MESSAGE_FULL; /* the peer retries */
	if (has_key && !s)           /* a duplicate, or only its sender can deliver it now */
		return acknowledge_now(on_stored, stored_arg);
	err = sealed_message_open(&raw, m->body, s, b->m->o.identity, &order);
	if (err || message_parse(buf_bytes(&raw), &inner) || !peer_id_eq(&inner.to, get_self(b))) {
		log_info("MESSAGE", "message_refused", kv_peer("peer_id", &m->from), kv_text("protocol", "mailbox"),
			kv_err("reason", err));
		buf_deinit(&raw);
		return MESSAGE_INVALID;
	}
	w = new_pending_ack(b, on_stored, stored_arg);
	w->key = key;
	w->has_key = has_key;
	refusal = messenger_receive_unsealed(b->m, &inner, buf_bytes(&raw), &order, on_opened, w);
	if (refusal)
		free(w);
	if (refusal && refusal != MESSAGE_FULL && has_key)
		secrets_consume(b->secrets, &key);
	buf_deinit(&raw);
	return refusal;
}

static enum message_refusal lend_keys(
	struct forwarder *b, const struct message *m, const struct peer_id *of, msgdb_fn *on_stored, void *stored_arg)
{
	bool is_served = b->m->o.limits.mailbox_bytes > 0 && core_is_member(b->m->o.core, of);
	bool is_connected = is_served && messenger_can_reach(b->m, of);
	struct key_set *r = get_key_set(&b->stock, of, is_connected);
	struct seal_keys some = {.of = *of};

	if (!r) {
		forwarder_send_keys(b, &m->from, &some);
		return acknowledge_now(on_stored, stored_arg);
	}
	if (is_served && r->keys.count < PREKEY_STOCK_LOW + PREKEY_LENT && !r->is_asked) {
		r->is_asked = true;
		r->asked_at = now(b);
		request_keys(b, of, of);
	}
	if (r->keys.count == 0 && is_connected && mono_since_ms(now(b), r->asked_at) < RESTOCK_MS)
		return MESSAGE_FULL; /* the sender repeats the request */
	prekey_stock_lend(&r->keys, &some);
	forwarder_send_keys(b, &m->from, &some);
	store_key_set(b, r, on_stored, stored_arg);
	return MESSAGE_NONE;
}

static enum message_refusal handle_keys(void *arg, const struct message *m, msgdb_fn *on_stored, void *stored_arg)
{
	struct forwarder *b = arg;
	struct seal_keys k;
	struct key_set *r;

	if (b->is_loading || !secrets_are_loaded(b->secrets))
		return MESSAGE_FULL; /* the peer retries */
	if (seal_keys_parse(m->body, &k))
		return MESSAGE_INVALID;
	if (k.is_request && !peer_id_eq(&k.of, get_self(b)))
		return lend_keys(b, m, &k.of, on_stored, stored_arg);
	if (k.is_request) {
		if (!secrets_replenish(b->secrets, &m->from))
			return MESSAGE_FULL;      /* the peer retries */
	} else if (peer_id_eq(&k.of, &m->from)) { /* this node is a mailbox node of the sender */
		if (b->m->o.limits.mailbox_bytes == 0)
			return MESSAGE_DENIED;
		r = get_key_set(&b->stock, &k.of, true);
		r->is_asked = false;
		prekey_stock_update(&r->keys, &k);
		store_key_set(b, r, on_stored, stored_arg);
		return MESSAGE_NONE;
	} else if ((r = get_key_set(&b->lent, &k.of, false)) && peer_id_eq(&r->mailbox, &m->from)) { /* requested */
		prekey_stock_add(&r->keys, &k);
		r->is_exhausted = k.count == 0;
		if (k.count > 0)
			r->request_due = MONO_ZERO;
		mailbox_routes_on_keys(b->routes, &k.of);
		apply_route_decisions(b);
	}
	return acknowledge_now(on_stored, stored_arg);
}

/* ---- lifecycle ---- */

void forwarder_maintain(struct forwarder *b)
{
	secrets_maintain(b->secrets);
}

static void on_stock_loaded(void *arg, const struct msgdb_result *a)
{
	struct forwarder *b = arg;

	b->is_loading = false;
	for (size_t i = 0; i < a->count; i++)
		load_key_set(b, a->rows[i].raw);
}

struct forwarder *forwarder_new(struct messenger *m)
{
	struct forwarder *b = xcalloc(1, sizeof(*b));

	b->m = m;
	b->routes = mailbox_routes_new();
	b->timer = TIMER(on_timer, b);
	messenger_register_topic(m, SEALED_HOLD_TOPIC, handle_hold, b);
	messenger_register_topic(m, SEALED_TOPIC, handle_sealed, b);
	messenger_register_topic(m, SEALED_KEYS_TOPIC, handle_keys, b);
	b->secrets = secrets_new(m);
	b->is_loading = msgdb_exists(m->msgdb);
	if (b->is_loading)
		msgdb_list_records(m->msgdb, MSGDB_RECORD_KEYS, on_stock_loaded, b);
	return b;
}

static void free_key_sets(struct key_set *r)
{
	struct key_set *at = r, *next;

	HASH_CLEAR(hh, r); /* frees only the table; the items stay linked */
	for (; at; at = next) {
		next = at->hh.next;
		free(at);
	}
}

void forwarder_free(struct forwarder *b)
{
	loop_timer_stop(b->m->o.loop, &b->timer);
	free_key_sets(b->stock);
	free_key_sets(b->lent);
	secrets_free(b->secrets);
	mailbox_routes_free(b->routes);
	free(b);
}
