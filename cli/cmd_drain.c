/* SPDX-License-Identifier: Apache-2.0 */
/* node drain, node undrain: this node is to go down, and then takes part again.
 *
 * With --wait one node goes after the other: whoever holds the lease 'restart' looks whether the others are
 * enough without it, has them know that it goes, and only then lets the next one look. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/out.h"
#include "cli/rpc.h"
#include "proto/lease/wire.h"

#define LOOK_MS 100

struct drain {
	struct cli *c;
	json_t *drained; /* the answer of node.drain; NULL before it was asked */
	bool changed;    /* …by us */
	char reason[320]; /* what it waits for; when all is well, why the node may go */
	char said[320];
};

static void say_waiting(struct drain *d)
{
	if (strcmp(d->reason, d->said) == 0)
		return;
	memcpy(d->said, d->reason, sizeof(d->said));
	out_note(d->c, "waiting: %s", d->reason);
}

/* ---- whose turn it is ---- */

static int leave_turn(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "lease.leave", json_pack("{s:s}", "lease", LEASE_RESTART), 0, &r);

	if (!code)
		json_decref(r);
	return code;
}

static int ask_for_turn(struct cli *c)
{
	char reason[32];
	json_t *r;
	int code = rpc_try(c, "lease.take", json_pack("{s:s}", "lease", LEASE_RESTART), 0, &r, reason);

	if (!code)
		json_decref(r);
	/* Something on this node has it, as `can restart --hold`: then it is this node's turn, too. */
	return strcmp(reason, "busy") == 0 ? 0 : code;
}

static int has_turn(struct drain *d, bool *ret)
{
	json_t *l;
	int code = rpc_call(d->c, "lease.get", json_pack("{s:s}", "lease", LEASE_RESTART), 0, &l);
	char peer[OUT_WHO_SIZE];
	const char *here;

	*ret = false;
	if (code)
		return code;
	here = out_text(l, "here");
	if (strcmp(here, "held") == 0)
		*ret = true;
	else if (strcmp(here, "waiting") != 0) /* not asked for yet, or lost */
		code = strcmp(here, "ending") == 0 ? leave_turn(d->c) : ask_for_turn(d->c);
	else if (json_is_string(json_object_get(l, "holder")))
		(void)snprintf(d->reason, sizeof(d->reason), "it is the turn of %s",
			out_who(d->c, l, "holder", peer));
	else if (json_is_string(json_object_get(l, "reason")))
		(void)snprintf(d->reason, sizeof(d->reason), "%s", out_text(l, "reason"));
	json_decref(l);
	return code;
}

/* ---- what is held here ---- */

static int ask(struct drain *d, const char *method)
{
	json_t *r;
	int code = rpc_call(d->c, method, NULL, 0, &r);

	if (code)
		return code;
	d->changed = d->changed || json_is_true(json_object_get(r, "changed"));
	json_decref(d->drained);
	d->drained = r;
	return 0;
}

/* Is it held elsewhere, or wanted by nobody? */
static bool is_settled(const json_t *l)
{
	if (strcmp(out_text(l, "lease"), LEASE_RESTART) == 0)
		return true;
	if (strcmp(out_text(l, "here"), "held") == 0 || strcmp(out_text(l, "here"), "ending") == 0)
		return false;
	return json_is_string(json_object_get(l, "holder")) || json_array_size(json_object_get(l, "waiting")) == 0;
}

static int is_free(struct drain *d, bool *ret)
{
	const json_t *l;
	json_t *r;
	size_t i;
	int code = rpc_call(d->c, "lease.list", NULL, 0, &r);

	if (code)
		return code;
	*ret = true;
	json_array_foreach(json_object_get(r, "leases"), i, l)
		if (*ret && !is_settled(l)) {
			*ret = false;
			(void)snprintf(d->reason, sizeof(d->reason), "the lease %s is not held elsewhere yet",
				out_text(l, "lease"));
		}
	json_decref(r);
	return code;
}

/* ---- the command ---- */

/* One look at everything, in the order in which it has to be. */
static int look(struct drain *d, bool *ret)
{
	int code = can_go(d->c, ret, d->reason, sizeof(d->reason));

	if (!code && *ret)
		code = has_turn(d, ret);
	if (!code && *ret) /* once more: somebody else may have gone before */
		code = can_go(d->c, ret, d->reason, sizeof(d->reason));
	if (!code && *ret && !d->drained)
		code = ask(d, "node.drain");
	if (!code && *ret)
		code = is_free(d, ret);
	return code;
}

static void print_drained(struct cli *c, json_t *r)
{
	(void)c;
	printf("drained since %s: it takes no leases, and nobody misses it\n", out_text(r, "drained_at"));
	if (json_is_string(json_object_get(r, "reason")))
		printf("it may go: %s\n", out_text(r, "reason"));
	printf("to have it take part again: p2posctl node undrain\n");
}

static int give_up(struct drain *d)
{
	if (d->changed)
		(void)ask(d, "node.undrain"); /* it has said what went wrong */
	(void)leave_turn(d->c);
	json_decref(d->drained);
	return out_fail_reason(d->c, CLI_TEMPFAIL, 1003, "timeout", "allow more time: --timeout 1m", NULL,
		"this node may not go yet, and is not drained: %s", d->reason);
}

static int drain_in_turn(struct cli *c)
{
	struct drain d = {.c = c, .reason = "the members are asked"};
	int64_t until = c->timeout_ms ? cli_clock_ms() + c->timeout_ms : 0;
	bool may = false;
	int code;

	c->timeout_ms = 0; /* it is for all of it, not for each answer */
	while ((code = look(&d, &may)) == 0 && !may) {
		if (until && cli_clock_ms() >= until)
			return give_up(&d);
		say_waiting(&d);
		cli_pause_ms(LOOK_MS);
	}
	if (!code)
		code = leave_turn(c);
	if (code) {
		json_decref(d.drained);
		return code;
	}
	json_object_set_new(d.drained, "reason", json_string(d.reason));
	return out_result(c, d.drained, CLI_OK, print_drained);
}

int cmd_node_drain(struct cli *c)
{
	json_t *r;
	int code;

	if (cli_given(c, "wait"))
		return drain_in_turn(c);
	code = rpc_call(c, "node.drain", NULL, 0, &r);
	return code ? code : out_result(c, r, CLI_OK, print_drained);
}

static void print_undrained(struct cli *c, json_t *r)
{
	(void)c;
	puts(json_is_true(json_object_get(r, "changed")) ? "it takes part again" : "it was not drained");
}

int cmd_node_undrain(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "node.undrain", NULL, 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print_undrained);
}
