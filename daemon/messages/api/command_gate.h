/* SPDX-License-Identifier: Apache-2.0 */
/* command_gate.h: the driver of command_check_start() (proto/messages/command.h). */
#ifndef P2POS_API_COMMAND_GATE_H
#define P2POS_API_COMMAND_GATE_H

#include "daemon/control/control.h"
#include "daemon/control/face.h"
#include "daemon/messages/feature.h"

/* What a client relied on when it took a command, and must therefore still be true when the command starts. */
struct command_needs {
	bool admin, member;
};

/* `m` is the message in `row`. `facts` has the client's options and what the caller has found out. */
enum command_verdict command_gate_check(const struct control_node *n, const struct msgdb_row *row,
	const struct message *m, struct command_needs needs, struct command_facts facts);

/* If the verdict is a rejection, stores it, logs it and reports it to the sender. */
void command_gate_reject(
	const struct control_node *n, const struct msgdb_row *row, const struct message *m, enum command_verdict verdict);

/* Calls `fn` once, after this has returned and within about CORE_CATCH_UP_MS. It gets COMMAND_ROUND_NONE if the
 * control socket closes first. Each wait belongs to one open RPC call, which limits their number. */
void command_gate_catch_up(struct control *c, void (*fn)(void *arg, enum command_round round), void *arg);

#endif
