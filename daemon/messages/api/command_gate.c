/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/messages/api/command_gate.h"

#include <stdlib.h>

#include "daemon/messages/api/message_clients.h"
#include "daemon/cluster/drive.h"
#include "daemon/control/server.h"
#include "proto/base/mem.h"
#include "proto/cluster/catch_up.h"

#define POLL_DIVISOR 16 /* polling prolongs a wait by at most this fraction and 1 ms */

enum command_verdict command_gate_check(const struct control_node *n, const struct msgdb_row *row,
	const struct message *m, struct command_needs needs, struct command_facts facts)
{
	struct peer_id signer;

	facts.state = row->command.state;
	facts.expires_ms = m->expires_ms;
	facts.now_ms = messenger_earliest_ms(messages_of(n)->messenger);
	facts.is_expiry_unknown = messenger_is_expiry_unknown(messages_of(n)->messenger, m);
	facts.needs_admin = needs.admin;
	facts.is_signed_by_admin = find_admin_signer(n, m, &signer);
	facts.needs_member = needs.member;
	facts.is_from_member = core_is_member(n->core, &m->from);
	facts.is_node_stopping = n->is_stopping;
	return command_check_start(&facts);
}

void command_gate_reject(
	const struct control_node *n, const struct msgdb_row *row, const struct message *m, enum command_verdict verdict)
{
	struct messenger *messenger = messages_of(n)->messenger;

	switch (verdict) {
	case COMMAND_MAY_START:
	case COMMAND_MUST_CATCH_UP:
	case COMMAND_AWAITS_CLOCK:
	case COMMAND_AWAITS_QUORUM:
	case COMMAND_AWAITS_FILE:
	case COMMAND_AWAITS_SENDER:
	case COMMAND_NODE_STOPPING:
	case COMMAND_FINISHED: break;
	case COMMAND_EXPIRED: messenger_reject(messenger, row, m, MESSAGE_EXPIRED); break;
	case COMMAND_SUPERSEDED: messenger_reject(messenger, row, m, MESSAGE_SUPERSEDED); break;
	case COMMAND_FILE_LOST: messenger_reject(messenger, row, m, MESSAGE_SENDER_REMOVED); break;
	case COMMAND_NO_ADMIN: messenger_reject(messenger, row, m, MESSAGE_NO_ADMIN); break;
	case COMMAND_WRONG_SENDER: messenger_reject(messenger, row, m, MESSAGE_WRONG_SENDER); break;
	}
}

/* ---- catching up ---- */

struct catch_up {
	struct wait wait;
	struct control *control;
	struct core_round round;
	struct turn_end on_input; /* a response ends the wait at once */
	struct timer timer;       /* for the time limits */
	void (*fn)(void *arg, enum command_round round);
	void *arg;
};

static void finish_wait(struct catch_up *u, enum command_round round)
{
	list_remove(&u->wait.node);
	loop_timer_stop(u->control->loop, &u->timer);
	loop_turn_end_cancel(&u->on_input);
	u->fn(u->arg, round);
	free(u);
}

static void on_close(struct wait *w)
{
	finish_wait(list_entry(w, struct catch_up, wait), COMMAND_ROUND_NONE);
}

static void on_poll(void *arg, mono_t now)
{
	struct catch_up *u = arg;

	drive_notify_once(u->control->node->drive, &u->on_input);
	if (!core_is_caught_up(u->control->node->core, u->round, now))
		loop_timer_in_ms(u->control->loop, &u->timer, 1 + mono_since_ms(now, u->round.began) / POLL_DIVISOR);
	else if (core_is_round_confirmed(u->control->node->core, u->round))
		finish_wait(u, COMMAND_ROUND_CONFIRMED);
	else
		finish_wait(u, COMMAND_ROUND_NO_QUORUM);
}

static void on_input(void *arg)
{
	on_poll(arg, loop_now(((struct catch_up *)arg)->control->loop));
}

void command_gate_catch_up(struct control *c, void (*fn)(void *arg, enum command_round round), void *arg)
{
	struct catch_up *u = xcalloc(1, sizeof(*u));

	*u = (struct catch_up){.wait = {.on_close = on_close},
		.control = c,
		.round = drive_catch_up(c->node->drive),
		.on_input = {.run = on_input, .arg = u},
		.timer = TIMER(on_poll, u),
		.fn = fn,
		.arg = arg};
	list_append(&c->waits, &u->wait.node);
	drive_notify_once(c->node->drive, &u->on_input);
}
