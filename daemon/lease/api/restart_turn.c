/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/lease/api/restart_turn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/api/dispatch.h"
#include "daemon/control/client.h"
#include "daemon/control/operation.h"
#include "daemon/control/server.h"
#include "daemon/lease/feature.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/base/text.h"

#define TURN_MS      120000 /* systemd waits up to 90 s for the services before it stops p2posd */
#define RENEWAL_MS   180000 /* a caller that asks every minute must not keep jobs and other servers waiting for ever */
#define WAIT_MS      15000  /* longer than the term of a server that has stopped */
#define WAIT_POLL_MS 5
#define HELD_POLL_MS 250
#define NOTE_KEY     "restart_turn" /* "TOKEN LEFT_MS IS_UPGRADE"; a local turn has the token 0 */
#define NOTE_SIZE    48

struct restart_turn {
	struct control *control;
	struct ticket *ticket; /* NULL unless a caller waits */
	struct timer timer;
	mono_t deadline; /* of the wait, and then of the turn */
	mono_t began;
	int64_t length_ms;
	struct author_list users; /* who have got a yes; empty after a restart of p2posd */
	pid_t script;             /* that has got the last yes, or 0 */
	bool is_held;
	bool is_local;   /* no other node depends on this one, so the turn needs no lease */
	bool is_upgrade; /* it bars no work, and ends when p2posd is back */
	bool is_fixed;   /* the caller has chosen its length, which p2posd's restart does not cut */
};

static json_t *encode_result(int64_t left_ms)
{
	return json_pack("{s:I}", "left_ms", (json_int_t)left_ms);
}

void restart_turn_close(struct control *c)
{
	struct restart_turn *t = c->restart_turn;

	if (!t)
		return;
	if (t->ticket)
		ticket_fail(t->ticket, RPC_ERR_TIMEOUT, "this node did not get the lease '" LEASE_RESTART "'");
	loop_timer_stop(c->loop, &t->timer);
	c->restart_turn = NULL;
	free(t);
}

void restart_turn_end(struct control *c)
{
	const bool has_lease = c->restart_turn && !c->restart_turn->is_local;

	restart_turn_close(c);
	if (has_lease)
		(void)lease_drive_leave(leases_of(c->node), LEASE_RESTART, NULL);
}

static const char *name_user(const struct call *c, char to[AUTHOR_TEXT_SIZE])
{
	char name[AUTHOR_NAME_MAX + 1];

	operation_name_caller(c, name);
	return author_format(name, NULL, to);
}

static void add_user(const struct call *c, struct restart_turn *t)
{
	t->script = call_client(c)->script;
	(void)author_list_join(
		&t->users, name_user(c, (char[AUTHOR_TEXT_SIZE]){0}), NULL); /* it holds at least seven */
}

void restart_turn_leave(const struct call *c)
{
	struct control *control = call_client(c)->control;
	struct restart_turn *t = control->restart_turn;

	if (t && author_list_leave(&t->users, name_user(c, (char[AUTHOR_TEXT_SIZE]){0}), false) == AUTHOR_LEAVE_ENDS)
		restart_turn_end(control);
}

void restart_turn_pass(const struct call *c)
{
	const struct client *client = call_client(c);
	const struct restart_turn *t = client->control->restart_turn;

	if (t && (!client->script || client_is_script(client, t->script) || !client_script_runs(t->script)))
		restart_turn_leave(c);
}

void restart_turn_notify(struct control *c, const struct leases_decision *d)
{
	struct restart_turn *t = c->restart_turn;

	if (!t || t->is_local || d->kind != LEASES_WANTED || strcmp(d->name, LEASE_RESTART) != 0)
		return;
	t->deadline = MONO_ZERO;
	loop_timer_in_ms(c->loop, &t->timer, 0);
}

bool restart_turn_bars_work(const struct control *c)
{
	const struct restart_turn *t = c->restart_turn;

	return t && t->is_held && !t->is_upgrade && t->length_ms > 0;
}

static bool is_over(const struct restart_turn *t, const struct leases_view *v, mono_t now)
{
	if (mono_reached(t->deadline, now))
		return true;
	if (t->ticket && !ticket_is_wanted(t->ticket))
		return true;
	return t->is_held && !t->is_local && v->state != LEASES_HELD;
}

static void on_timer(void *arg, mono_t now)
{
	struct restart_turn *t = arg;
	struct leases_view v;

	(void)lease_drive_get(leases_of(t->control->node), LEASE_RESTART, &v);
	if (is_over(t, &v, now)) {
		restart_turn_end(t->control);
		return;
	}
	if (!t->is_held && (t->is_local || v.state == LEASES_HELD)) {
		if (t->ticket)
			ticket_ok(t->ticket, encode_result(t->length_ms));
		t->ticket = NULL;
		t->is_held = true;
		t->began = now;
		t->deadline = mono_add_ms(now, t->length_ms);
	}
	loop_timer_in_ms(t->control->loop, &t->timer, t->is_held ? HELD_POLL_MS : WAIT_POLL_MS);
}

/* Returns NULL if the lease cannot be requested. `token` is that of the previous daemon, or 0. */
static struct restart_turn *begin_turn(struct control *c, bool is_local, uint64_t token, int64_t length_ms)
{
	const struct leases_want want = {
		.term_ms = LEASE_TERM_MS, .margin_ms = lease_default_margin_ms(LEASE_TERM_MS), .token = token};
	struct restart_turn *t;

	if (!leases_of(c->node))
		return NULL;
	if (!is_local && lease_drive_take(leases_of(c->node), LEASE_RESTART, &want))
		return NULL;
	t = c->restart_turn = xcalloc(1, sizeof(*t));
	t->control = c;
	t->is_local = is_local;
	t->length_ms = length_ms;
	t->deadline = mono_add_ms(loop_now(c->loop), WAIT_MS);
	t->timer = TIMER(on_timer, t);
	loop_timer_in_ms(c->loop, &t->timer, 0);
	return t;
}

static void store_note(struct control *c, const char *text)
{
	store_put_note(
		c->node->store, &(struct store_note){.key = NOTE_KEY, .value = bytes_str(text), .at_once = true});
}

void restart_turn_save(struct control *c)
{
	const struct restart_turn *t = c->restart_turn;
	char text[NOTE_SIZE];
	struct leases_view v;

	if (!t || !t->is_held)
		return;
	(void)lease_drive_get(leases_of(c->node), LEASE_RESTART, &v);
	(void)snprintf(text, sizeof(text), "%lld %lld %d", t->is_local ? 0 : (long long)v.token,
		t->is_upgrade && !t->is_fixed ? 0 : (long long)mono_since_ms(t->deadline, loop_now(c->loop)),
		t->is_upgrade);
	store_note(c, text);
}

void restart_turn_resume(struct control *c, const struct store_start *start)
{
	for (size_t i = 0; i < start->note_count; i++) {
		char text[NOTE_SIZE];
		const char *at = text;
		struct restart_turn *t;
		int64_t token, left_ms;

		if (strcmp(start->notes[i].key, NOTE_KEY) != 0)
			continue;
		(void)text_copy(text, sizeof(text), start->notes[i].value);
		token = number_next(&at);
		left_ms = number_next(&at);
		t = begin_turn(c, token == 0, (uint64_t)token,
			left_ms < LEASE_RESTART_HOLD_MS_MAX ? left_ms : LEASE_RESTART_HOLD_MS_MAX);
		if (t)
			t->is_upgrade = t->is_fixed = number_next(&at) == 1;
		store_note(c, "");
	}
}

static struct answer *renew_turn(struct call *c, struct restart_turn *t)
{
	const mono_t now = loop_now(t->control->loop);

	if (mono_since_ms(now, t->began) > RENEWAL_MS)
		return call_fail(c, RPC_ERR_TIMEOUT, "the turn of this node cannot be renewed any more");
	add_user(c, t);
	t->is_upgrade &= call_flag(c, "upgrade");
	t->deadline = mono_max(t->deadline, mono_add_ms(now, TURN_MS));
	return call_ok(c, encode_result(mono_since_ms(t->deadline, now)));
}

struct answer *do_NODE_RESERVE_RESTART(struct call *c)
{
	struct control *control = call_client(c)->control;
	struct restart_turn *t = control->restart_turn;
	uint64_t hold_ms;
	struct answer *answer = call_uint(c, "hold_ms", 0, LEASE_RESTART_HOLD_MS_MAX, 0, &hold_ms);

	if (answer)
		return answer;
	if (call_flag(c, "cancel")) {
		restart_turn_leave(c);
		return call_ok(c, encode_result(0));
	}
	if (t && t->is_held && t->length_ms > 0 && t->is_local <= call_flag(c, "local"))
		return hold_ms ? call_fail(c, RPC_ERR_BUSY, "this node has the turn already") : renew_turn(c, t);
	if (t && !t->ticket) /* a local turn, or what is left of the previous daemon's */
		restart_turn_end(control);
	t = begin_turn(control, call_flag(c, "local"), 0, hold_ms ? (int64_t)hold_ms : TURN_MS);
	if (!t)
		return call_fail(c, RPC_ERR_BUSY, "this node cannot ask for the lease '" LEASE_RESTART "' now");
	t->is_upgrade = call_flag(c, "upgrade");
	t->is_fixed = hold_ms > 0;
	add_user(c, t);
	answer = call_later(c, &t->ticket);
	ticket_limit(t->ticket, 2 * WAIT_MS);
	return answer;
}
