/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/messages/invitations.h"

#include <stdio.h>
#include <stdlib.h>

#include "daemon/net/ask.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/cluster/clocks.h"
#include "proto/p2pos/protocols.h"

#define ANSWER_MS      15000 /* after that, the request is repeated on the next connection */
#define CLOCK_CHECK_MS 60000 /* expiry follows the wall clock, which can jump */
#define ID_TAIL_LEN    7     /* of the peer ID, in a substitute for a name that is taken */

/* A request of this node that waits for its answer. There is at most one for each connection to a contact. */
struct outgoing {
	struct list node;
	struct invitations *v;
	struct peer_id peer;
	uint64_t conn;
	uint8_t secret[CONTACT_SECRET_BYTES]; /* that it presents; zero if none */
	struct ask *ask;
};

struct invitations {
	struct invitations_opts o;
	struct contact_invites *table; /* owned; NULL while the node takes no requests */
	struct timer expiry;
	struct list outgoing;
};

static int64_t unix_ms(const struct invitations *v)
{
	return wall_to_ms(loop_wall(v->o.loop));
}

/* An invitation is refused by the wall clock, but deleted only by this time. */
static int64_t earliest_ms(const struct invitations *v)
{
	return wall_to_ms(core_assess_clock(v->o.core, loop_wall(v->o.loop), loop_now(v->o.loop)).earliest);
}

/* Deletes the record if the node takes no requests. */
static void store_table(struct invitations *v, msgdb_fn *fn, void *arg)
{
	struct buf raw = BUF_INIT;

	if (v->table)
		contact_invites_encode(&raw, v->table);
	msgdb_put_record(v->o.msgdb, MSGDB_RECORD_INVITATIONS, BYTES_LIT("all"), buf_bytes(&raw), fn, arg);
	buf_deinit(&raw);
}

/* ---- answering requests ---- */

static void send_answer(struct ask_call *call, enum contact_answer answer)
{
	struct buf text = BUF_INIT;

	contact_answer_print(&text, answer);
	ask_answer(call, buf_bytes(&text));
	buf_deinit(&text);
}

static void on_contact_stored(void *arg, const struct msgdb_result *a)
{
	send_answer(arg, a->err ? CONTACT_ANSWER_BUSY : CONTACT_ANSWER_ACCEPTED);
}

/* An invited node never takes over a name. It gets NAME-TAIL or contact-TAIL instead, and none if those are taken. */
static void choose_name(
	const struct invitations *v, const struct peer_id *peer, const char *claimed, char ret[NODE_NAME_SIZE])
{
	char id[PEER_ID_TEXT_SIZE];
	const size_t len = strlen(peer_id_text(peer, id));
	const char *tail = id + len - ID_TAIL_LEN;

	(void)snprintf(ret, NODE_NAME_SIZE, "%s", claimed);
	if (ret[0] && !v->o.is_name_taken(v->o.arg, ret))
		return;
	if (!claimed[0] || snprintf(ret, NODE_NAME_SIZE, "%s-%s", claimed, tail) >= NODE_NAME_SIZE)
		(void)snprintf(ret, NODE_NAME_SIZE, "contact-%s", tail);
	if (v->o.is_name_taken(v->o.arg, ret))
		ret[0] = '\0';
}

void invitations_propose_name(const struct invitations *v, const struct peer_id *peer, char ret[NODE_NAME_SIZE])
{
	const struct contact_waiting_request *request =
		v && v->table ? contact_invites_find_request(v->table, peer) : NULL;

	ret[0] = '\0';
	if (request && request->name[0])
		choose_name(v, peer, request->name, ret);
}

/* The answer waits for the disk, because the other node discards the secret when it gets the answer. */
static void add_invited(struct invitations *v, struct ask_call *call, const struct contact_request *request)
{
	const struct peer_id peer = *ask_call_peer(call);
	const uint64_t conn = ask_call_conn(call);
	const struct contact *removed = contacts_get(v->o.contacts, &peer);
	char address[CONTACT_BARE_ADDRESS_SIZE], name[NODE_NAME_SIZE];
	struct contact what = removed ? *removed : contact_for_stranger(&peer, unix_ms(v), address);

	contact_admit(&what);
	if (!what.name.len) {
		choose_name(v, &peer, request->name, name);
		what.name = bytes_str(name);
	}
	store_table(v, NULL, NULL); /* first, so that no crash lets a second node use the invitation */
	if (contacts_put(v->o.contacts, &what, &peer, on_contact_stored, call)) {
		send_answer(call, CONTACT_ANSWER_BUSY);
		return;
	}
	log_info("MESSAGE", "contact_invitation_used", kv_peer("peer_id", &peer));
	(void)identify_ask(v->o.identify, conn); /* for its addresses; a running request serves as well */
}

/* A contact that was added by its address gets the name that it proposes. Its next request repeats a lost write. */
static void name_contact(struct invitations *v, struct contact what, const char *claimed)
{
	char name[NODE_NAME_SIZE];

	if (what.name.len || !claimed[0])
		return;
	choose_name(v, &what.peer, claimed, name);
	what.name = bytes_str(name);
	if (what.name.len)
		(void)contacts_put(v->o.contacts, &what, &what.peer, NULL, NULL);
}

/* A contact that presents a secret uses it up, too. Otherwise the invitation would stay valid for another node. */
static void answer_contact(struct invitations *v, struct ask_call *call, const struct contact_request *request)
{
	if (v->table && request->has_secret && contact_invites_use(v->table, request->secret, unix_ms(v)))
		store_table(v, NULL, NULL);
	send_answer(call, CONTACT_ANSWER_ACCEPTED);
}

static void on_request(void *arg, struct ask_call *call, int err, struct bytes json)
{
	struct invitations *v = arg;
	const struct peer_id *peer = ask_call_peer(call);
	const struct contact *known = contacts_get(v->o.contacts, peer);
	const bool is_contact = known && !known->is_removed;
	struct contact_request request;
	enum contact_answer answer;

	if (err || (!v->table && !is_contact) || (is_contact && known->is_blocked) || core_is_member(v->o.core, peer) ||
		contact_request_parse(json, &request)) {
		ask_refuse(call);
		return;
	}
	if (is_contact) {
		name_contact(v, *known, request.name);
		answer_contact(v, call, &request);
		return;
	}
	if (known && contact_invites_refuses_removed(v->table, peer, &request))
		answer = CONTACT_ANSWER_CLOSED;
	else
		answer = contact_invites_receive(v->table, peer, &request, unix_ms(v), loop_now(v->o.loop));
	if (answer == CONTACT_ANSWER_ACCEPTED) {
		add_invited(v, call, &request);
		return;
	}
	log_info("MESSAGE", "contact_requested", kv_peer("peer_id", peer),
		kv_text("reason", contact_answer_name(answer)));
	send_answer(call, answer);
}

void invitations_on_contact(struct invitations *v, const struct peer_id *peer)
{
	if (v && v->table)
		contact_invites_drop_request(v->table, peer);
}

/* ---- this node's invitations ---- */

const struct contact_invites *invitations_get(const struct invitations *v)
{
	return v ? v->table : NULL;
}

static void announce_protocol(struct invitations *v)
{
	if (streams_tell(v->o.streams, PROTOCOL_CONTACT, v->table != NULL))
		identify_push_all(v->o.identify);
}

void invitations_revoke(struct invitations *v, msgdb_fn *fn, void *arg)
{
	free(v->table);
	v->table = NULL;
	loop_timer_stop(v->o.loop, &v->expiry);
	store_table(v, fn, arg);
	announce_protocol(v);
	v->o.on_closed(v->o.arg);
}

static void arm_expiry(struct invitations *v)
{
	const int64_t left_ms = v->table->open_until_ms - earliest_ms(v);

	loop_timer_in_ms(v->o.loop, &v->expiry, left_ms < 0 ? 0 : left_ms < CLOCK_CHECK_MS ? left_ms : CLOCK_CHECK_MS);
}

static void on_expiry(void *arg, mono_t now)
{
	struct invitations *v = arg;

	(void)now;
	if (earliest_ms(v) >= v->table->open_until_ms)
		invitations_revoke(v, NULL, NULL);
	else
		arm_expiry(v);
}

static void open_table(struct invitations *v)
{
	if (v->table)
		return;
	v->table = xcalloc(1, sizeof(*v->table));
	announce_protocol(v);
}

int invitations_create(struct invitations *v, struct contact_invite *invite, msgdb_fn *fn, void *arg)
{
	int err;

	rng_fill(swarm_rng(streams_swarm(v->o.streams)), invite->secret, sizeof(invite->secret));
	open_table(v);
	err = contact_invites_add(v->table, invite, earliest_ms(v));
	if (err)
		return err;
	arm_expiry(v);
	store_table(v, fn, arg);
	return 0;
}

/* ---- this node's requests ---- */

static void note_answer(const struct outgoing *x, enum contact_answer answer)
{
	const struct invitations *v = x->v;
	const struct peer_id *peer = &x->peer;
	const struct contact *contact = contacts_get(v->o.contacts, peer);

	/* The user may have accepted an invitation after the request was sent. */
	if (!contact || (contact->secret.len && !bytes_eq(contact->secret, bytes_of(x->secret, sizeof(x->secret)))))
		return;
	if (contact->secret.len && (answer == CONTACT_ANSWER_ACCEPTED || answer == CONTACT_ANSWER_WAITING)) {
		struct contact what = *contact;

		what.secret = BYTES_NONE;
		(void)contacts_put(v->o.contacts, &what, peer, NULL, NULL); /* the record only shrinks */
	}
	contacts_set_answer(v->o.contacts, peer, answer);
}

static void on_answer(void *arg, int err, struct bytes json)
{
	struct outgoing *x = arg;

	list_remove(&x->node);
	if (!err)
		note_answer(x, contact_answer_parse(json));
	else if (err == P2P_ERR_UNSUPPORTED || err == P2P_ERR_RESET)
		note_answer(x, CONTACT_ANSWER_CLOSED);
	free(x);
}

static void outgoing_cancel(struct outgoing *x)
{
	ask_cancel(x->ask);
	list_remove(&x->node);
	free(x);
}

static void send_request(struct invitations *v, const struct contact *to, uint64_t conn)
{
	struct outgoing *x = xcalloc(1, sizeof(*x));
	struct ask_opts o = {.conn = conn, .protocol = PROTOCOL_CONTACT, .answer_limits = &contact_request_limits,
		.timeout_ms = ANSWER_MS, .on_done = on_answer, .arg = x};
	struct buf text = BUF_INIT;

	x->v = v;
	x->peer = to->peer;
	x->conn = conn;
	if (to->secret.len)
		memcpy(x->secret, to->secret.at, sizeof(x->secret));
	contact_request_print(&text, to);
	o.question = buf_bytes(&text);
	if (ask_send(v->o.streams, &o, &x->ask))
		free(x); /* the next connection tries again */
	else
		list_append(&v->outgoing, &x->node);
	buf_deinit(&text);
}

/* A node does not list the protocol to its contacts, nor to the participants of its groups, whom it may still invite. */
void invitations_on_identify(struct invitations *v, const struct identify_news *news)
{
	const struct contact *contact;
	enum contact_answer answer;
	bool is_due;

	if (!v || news->err || contacts_get_status(v->o.contacts, news->peer) != CONTACTS_KNOWN ||
		core_is_member(v->o.core, news->peer))
		return;
	contact = contacts_get(v->o.contacts, news->peer);
	answer = contacts_get_answer(v->o.contacts, news->peer);
	is_due = contact->secret.len > 0 || answer == CONTACT_ANSWER_WAITING;
	is_due |= contact->own_name.len > 0 && answer != CONTACT_ANSWER_ACCEPTED;
	for (size_t i = 0; i < news->protocol_count; i++)
		is_due |= bytes_eq(news->protocols[i], BYTES_LIT(PROTOCOL_CONTACT));
	if (!is_due)
		return;
	/* An earlier request may lack the secret. One on another connection stays, because either of two duplicate
	 * connections can be the one that is closed. */
	list_each (node, &v->outgoing) {
		struct outgoing *x = list_entry(node, struct outgoing, node);

		if (x->conn == news->conn)
			outgoing_cancel(x);
	}
	send_request(v, contact, news->conn);
}

/* ---- lifecycle ---- */

static void on_loaded(void *arg, const struct msgdb_result *a)
{
	struct invitations *v = arg;
	struct contact_invites stored;

	if (!a->count || v->table || contact_invites_parse(a->rows[0].raw, &stored) ||
		earliest_ms(v) >= stored.open_until_ms)
		return;
	open_table(v);
	*v->table = stored;
	arm_expiry(v);
}

struct invitations *invitations_new(const struct invitations_opts *o)
{
	struct invitations *v = xcalloc(1, sizeof(*v));
	const struct ask_service service = {
		.protocol = PROTOCOL_CONTACT, .limits = &contact_request_limits, .on_question = on_request, .arg = v};

	v->o = *o;
	v->expiry = TIMER(on_expiry, v);
	list_init(&v->outgoing);
	(void)ask_serve(o->streams, &service); /* contacts use it without an invitation, too */
	(void)streams_tell(o->streams, PROTOCOL_CONTACT, false);
	if (msgdb_exists(o->msgdb))
		msgdb_list_records(o->msgdb, MSGDB_RECORD_INVITATIONS, on_loaded, v);
	return v;
}

void invitations_free(struct invitations *v)
{
	if (!v)
		return;
	loop_timer_stop(v->o.loop, &v->expiry);
	list_each (node, &v->outgoing)
		outgoing_cancel(list_entry(node, struct outgoing, node));
	free(v->table);
	free(v);
}
