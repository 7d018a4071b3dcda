/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/town_leases.h"

#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/lease/channel.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/town_parts.h"

#define NAME            "vip"
#define CLOCKS(l, node) town_wall((l)->town, node), town_now((l)->town)

struct town_lease_node {
	struct leases *leases;
	mono_t timer_at;
};

/* ---- facts ---- */

static void on_decision(void *arg, unsigned node, const struct core_decision *d)
{
	struct town_leases *l = arg;

	if (d->kind == CORE_MEMBERSHIP)
		leases_list(l->nodes[node].leases, d->u.membership.snapshot, CLOCKS(l, node));
	else if (d->kind == CORE_MEMBER_DOWN)
		leases_note_loss(l->nodes[node].leases, &d->peer, town_now(l->town));
}

static void on_conn(void *arg, unsigned node, unsigned peer)
{
	struct town_leases *l = arg;

	leases_met(l->nodes[node].leases, &l->town->nodes[peer].id, CLOCKS(l, node));
}

static bool is_voter(void *arg, unsigned node, unsigned peer)
{
	const struct town_leases *l = arg;

	return leases_is_voter(l->nodes[node].leases, &l->town->nodes[peer].id);
}

static void on_request(void *arg, unsigned node, const struct town_request *r)
{
	struct town_leases *l = arg;
	const struct peer_id *from = &l->town->nodes[r->peer].id;
	struct lease_ask ask;

	if (r->protocol == TOWN_LEASE_VOTERS) {
		leases_voters_asked(l->nodes[node].leases, r->id, from, r->text, CLOCKS(l, node));
		return;
	}
	assert_ok(lease_ask_parse(r->text, &ask));
	leases_asked(l->nodes[node].leases, r->id, from, &ask, CLOCKS(l, node));
}

static void on_response(void *arg, unsigned node, const struct town_request *r, int err)
{
	struct town_leases *l = arg;
	struct lease_answer answer;

	if (r->protocol == TOWN_LEASE_VOTERS) {
		leases_voters_answered(l->nodes[node].leases, r->id, err, r->text, CLOCKS(l, node));
		return;
	}
	if (!err)
		assert_ok(lease_answer_parse(r->text, &answer));
	leases_answered(l->nodes[node].leases, r->id, err, err ? NULL : &answer, CLOCKS(l, node));
}

static void on_written(void *arg, unsigned node, uint64_t id, bool ok)
{
	struct town_leases *l = arg;

	leases_stored(l->nodes[node].leases, id, ok, CLOCKS(l, node));
}

static void on_timer(void *arg, unsigned node, uint32_t what)
{
	struct town_leases *l = arg;

	(void)what;
	if (!mono_reached(l->nodes[node].timer_at, town_now(l->town)))
		return;
	l->nodes[node].timer_at = MONO_NEVER;
	leases_tick(l->nodes[node].leases, CLOCKS(l, node));
}

/* ---- decisions ---- */

static void send_request(struct town_leases *l, unsigned node, const struct leases_decision *d)
{
	struct town_request r = {.protocol = TOWN_LEASE_VOTERS,
		.peer = (unsigned)town_index_of(l->town, &d->peer),
		.id = d->id,
		.text = d->text};
	struct buf text = BUF_INIT;
	int err;

	if (d->kind == LEASES_ASK) {
		assert_ok(lease_ask_print(&text, &d->ask));
		r.protocol = channel_kind_of(&d->ask) == CHANNEL_LEASE ? TOWN_LEASE : TOWN_LEASE_FORWARD;
		r.text = buf_bytes(&text);
	}
	if (d->kind == LEASES_ASK || leases_need_conn(l->nodes[node].leases, &d->peer, town_now(l->town)))
		core_request_conn(town_core(l->town, node), &d->peer, town_now(l->town));
	err = town_send_request(l->town, node, &r);
	r.text = BYTES_NONE;
	if (err)
		on_response(l, node, &r, err);
	buf_deinit(&text);
}

static void send_answer(struct town_leases *l, unsigned node, const struct leases_decision *d)
{
	struct buf text = BUF_INIT;

	assert_ok(d->kind == LEASES_ANSWER ? lease_answer_print(&text, &d->answer) : buf_put(&text, d->text));
	town_respond(l->town, node, d->id, text.len ? 0 : P2P_ERR_RESET, buf_bytes(&text));
	buf_deinit(&text);
}

static void check_grant(struct town_leases *l, unsigned node, uint64_t token)
{
	for (unsigned i = 0; i < l->town->o.nodes; i++)
		if (i != node && leases_holds(l->nodes[i].leases, NAME, town_now(l->town)))
			town_fail(l->town, node, "the lease has two holders");
	if (token <= l->token)
		town_fail(l->town, node, "the fencing token does not grow");
	l->token = token;
	l->grants++;
}

static void on_turn_end(void *arg, unsigned node)
{
	struct town_leases *l = arg;
	struct town_lease_node *n = &l->nodes[node];
	struct leases_decision d;
	mono_t at;

	while (leases_next(n->leases, &d))
		if (d.kind == LEASES_ASK || d.kind == LEASES_VOTERS_ASK)
			send_request(l, node, &d);
		else if (d.kind == LEASES_ANSWER || d.kind == LEASES_VOTERS_ANSWER)
			send_answer(l, node, &d);
		else if (d.kind == LEASES_STORE || d.kind == LEASES_STORE_VOTERS || d.kind == LEASES_STORE_VALUE)
			town_write_row(l->town, node, "unread", BYTES_LIT("-"), d.id);
		else if (d.kind == LEASES_TAKEN)
			check_grant(l, node, d.token);
		else if (d.kind == LEASES_LOST)
			l->losses++;
	at = mono_max(leases_deadline(n->leases), town_now(l->town));
	if (!mono_before(at, n->timer_at))
		return;
	n->timer_at = at;
	town_set_timer(l->town, node, mono_since_ns(at, town_now(l->town)) / 1000 + 1, 0);
}

/* ---- the test's calls ---- */

void town_leases_init(struct town_leases *l, struct town *t)
{
	*l = (struct town_leases){.town = t,
		.nodes = xcalloc(t->o.nodes, sizeof(*l->nodes)),
		.app = {l, on_decision, on_conn, is_voter, on_request, on_response, on_written, on_timer, on_turn_end, NULL}};
	for (unsigned i = 0; i < t->o.nodes; i++) {
		const struct leases_opts o = {
			.identity = &t->nodes[i].key, .rng = &t->nodes[i].rng.rng, .origin = LEASES_ORIGIN_NEW_KEY};

		l->nodes[i] = (struct town_lease_node){leases_new(&o, CLOCKS(l, i)), MONO_NEVER};
	}
}

void town_leases_deinit(struct town_leases *l)
{
	for (unsigned i = 0; i < l->town->o.nodes; i++)
		leases_free(l->nodes[i].leases);
	free(l->nodes);
}

void town_leases_take(struct town_leases *l, unsigned node, int64_t term_ms)
{
	const struct leases_want want = {.term_ms = term_ms, .margin_ms = term_ms / 10};

	assert_ok(leases_take(l->nodes[node].leases, NAME, &want, CLOCKS(l, node)));
	town_drain(l->town, &l->town->nodes[node]);
}

int town_leases_find_holder(const struct town_leases *l)
{
	for (unsigned i = 0; i < l->town->o.nodes; i++)
		if (leases_holds(l->nodes[i].leases, NAME, town_now(l->town)))
			return (int)i;
	return -1;
}
