/* SPDX-License-Identifier: Apache-2.0 */
/* node drain, node undrain: take this node out of service, and return it to service. */
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/cmd/cluster/older_daemon.h"
#include "cli/rpc.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "proto/diagnose/safe_drain.h"

#define UNDO_MS 15000 /* after its timeout, the daemon undrains the node before it answers */

int drain_safely(struct cli *c, bool is_permanent, int64_t timeout_ms, json_t **ret_result)
{
	bool is_older = false;
	int code = older_daemon_detect(c, &is_older);

	if (code)
		return code;
	if (timeout_ms > SAFE_DRAIN_TIMEOUT_MS_MAX)
		timeout_ms = SAFE_DRAIN_TIMEOUT_MS_MAX;
	if (is_older)
		return older_daemon_drain(c, is_permanent ? OPERATION_LEAVE : OPERATION_DRAIN, timeout_ms, ret_result);
	return rpc_call(c, "node.drain",
		json_pack("{s:b, s:b, s:I, s:o*}", "safe", 1, "permanent", is_permanent, "timeout_ms",
			(json_int_t)timeout_ms, "force", older_daemon_force(c)),
		timeout_ms ? timeout_ms + UNDO_MS : SAFE_DRAIN_TIMEOUT_MS_MAX, ret_result);
}

static int drain_at_once(struct cli *c, json_t **ret_result)
{
	json_t *check = NULL;
	bool is_older = false;
	int code = older_daemon_detect(c, &is_older);

	if (!code && is_older)
		code = older_daemon_check(c, OPERATION_DRAIN, &check);
	if (!code)
		code = rpc_call(c, "node.drain", is_older ? NULL : json_pack("{s:o*}", "force", older_daemon_force(c)),
			0, ret_result);
	if (!code && check)
		json_object_set(*ret_result, "warnings", json_object_get(check, "warnings"));
	json_decref(check);
	return code;
}

static void print_drained(struct cli *c, json_t *r)
{
	printf("drained since %s: this node takes no leases, and stopping it raises no alert\n",
		out_text(r, "drained_at"));
	if (json_is_true(json_object_get(r, "safe_to_stop")))
		printf("safe to stop: %s\n", out_text(r, "reason"));
	out_warnings(c, r);
	hint_printf("to return it to service: p2posctl node undrain\n");
}

/* The daemon keeps the drain of a caller that has gone, because the drain itself can end the caller's SSH session. */
static void on_interrupt(int signum)
{
	static const char text[] = "\ninterrupted; this node may stay drained until you undrain it\n";

	(void)!write(STDERR_FILENO, text, sizeof(text) - 1);
	(void)raise(signum);
}

int cmd_node_drain(struct cli *c)
{
	int64_t timeout_ms = c->timeout_ms;
	json_t *r = NULL;
	int code;

	if (cli_given(c, "dry-run"))
		return preview_show(c, "drain");
	if (cli_given(c, "wait")) {
		c->timeout_ms = 0; /* --timeout limits the whole drain, not each request */
		if (signal(SIGINT, SIG_IGN) != SIG_IGN)
			(void)sigaction(SIGINT,
				&(struct sigaction){.sa_handler = on_interrupt, .sa_flags = (int)SA_RESETHAND}, NULL);
		code = drain_safely(c, false, timeout_ms, &r);
	} else {
		code = drain_at_once(c, &r);
	}
	return code ? code : out_result(c, r, CLI_OK, print_drained);
}

static void print_undrained(struct cli *c, json_t *r)
{
	(void)c;
	puts(json_is_true(json_object_get(r, "changed")) ? "this node is back in service"
							 : "this node was not drained");
}

int cmd_node_undrain(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "node.undrain", NULL, 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print_undrained);
}
