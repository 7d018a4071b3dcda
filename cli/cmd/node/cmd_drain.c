/* SPDX-License-Identifier: Apache-2.0 */
/* node drain, node undrain: take this node out of service, and return it to service. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "cli/cmd.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "proto/base/number.h"
#include "proto/diagnose/safe_drain.h"
#include "proto/view/lease.h"
#include "proto/view/operation.h"

#define UNDO_MS 15000 /* after its timeout, the daemon undrains the node before it answers */

static volatile sig_atomic_t caught_signal;
static struct cli *volatile drainer;

/* The daemon undoes a drain whose last caller has gone. Only it knows whether that drain has set the flag. */
static void on_interrupt(int signum)
{
	caught_signal = signum;
	drainer->is_cancelled = 1;
	(void)shutdown(rpc_fd(drainer), SHUT_RDWR);
}

static void handle_signals(void (*action)(int signum))
{
	static const int signals[] = {SIGINT, SIGTERM, SIGHUP};
	struct sigaction before;

	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
		if (sigaction(signals[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN) /* nohup */
			(void)signal(signals[i], action);
}

static bool is_drain_running(struct cli *c)
{
	json_t *check = reply_try(c, "node.check", json_pack("{s:s}", "operation", "drain"));
	const bool is_running = view_is_drain_running(check);

	json_decref(check);
	return is_running;
}

static void report_interrupt(struct cli *c)
{
	const int64_t until = cli_clock_ms() + UNDO_MS; /* the drain goes on if it has another caller */
	json_t *status;

	rpc_close(c);
	while (is_drain_running(c) && cli_clock_ms() < until)
		cli_pause_ms(SAFE_DRAIN_POLL_MS);
	status = reply_try(c, "node.status", NULL);
	if (!status)
		out_note(c, "interrupted; p2posd does not respond, so this node may still be drained");
	else if (view_read_drained_sec(status))
		out_note(c, "interrupted; this node stays drained until you undrain it");
	else
		out_note(c, "interrupted; the drain is undone, and this node is in service");
	json_decref(status);
}

/* After a signal, the process dies of it, so that a calling script ends too. */
static int await_drain(struct cli *c, json_t *take_params, int64_t limit_ms, json_t **ret_result)
{
	int code;

	drainer = c;
	handle_signals(on_interrupt);
	code = rpc_call(c, "node.drain", take_params, limit_ms, ret_result);
	handle_signals(SIG_DFL);
	if (caught_signal) {
		report_interrupt(c);
		(void)raise(caught_signal);
	}
	return code;
}

json_t *drain_encode_force(const struct cli *c)
{
	return cli_given(c, "force") ? json_true() : NULL;
}

int drain_refuse_own_lease(struct cli *c)
{
	const char *name = getenv("P2POS_LEASE_NAME"), *token = getenv("P2POS_LEASE_TOKEN");
	struct view_error error;
	struct view_lease lease;
	int code = 0;
	json_t *r;

	if (!name || !token || strcmp(name, LEASE_RESTART) == 0)
		return 0;
	r = reply_try(c, "lease.get", json_pack("{s:s}", "lease", name));
	if (r && view_decode_lease(r, &lease, &error) == 0 && lease.here == LEASES_HELD && !lease.is_service &&
		lease.token == number_first_unsigned(token, 10))
		code = out_fail(c, CLI_FAILED, "run it by itself; servers take turns without a job or a lease",
			"not drained: this command runs under %s '%s' on this node, so the drain would wait for itself",
			job_name_of(name) ? "job" : "lease", job_name_of(name) ? job_name_of(name) : name);
	json_decref(r);
	return code;
}

int drain_safely(struct cli *c, bool is_permanent, int64_t timeout_ms, json_t **ret_result)
{
	int code = drain_refuse_own_lease(c);

	if (code)
		return code;
	if (timeout_ms > SAFE_DRAIN_TIMEOUT_MS_MAX)
		timeout_ms = SAFE_DRAIN_TIMEOUT_MS_MAX;
	return await_drain(c,
		json_pack("{s:b, s:b, s:I, s:o*}", "safe", 1, "permanent", is_permanent, "timeout_ms",
			(json_int_t)timeout_ms, "force", drain_encode_force(c)),
		timeout_ms ? timeout_ms + UNDO_MS : SAFE_DRAIN_TIMEOUT_MS_MAX, ret_result);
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

int cmd_node_drain(struct cli *c)
{
	int64_t timeout_ms = c->timeout_ms;
	json_t *r = NULL;
	int code;

	if (cli_given(c, "dry-run"))
		return preview_show(c, "drain");
	if (cli_given(c, "wait")) {
		c->timeout_ms = 0; /* --timeout limits the whole drain, not each request */
		code = drain_safely(c, false, timeout_ms, &r);
	} else {
		code = rpc_call(c, "node.drain", json_pack("{s:o*}", "force", drain_encode_force(c)),
			cli_given(c, "force") ? 0 : SAFE_DRAIN_BACKGROUND_MS + UNDO_MS, &r);
	}
	return code ? code : out_result(c, r, CLI_OK, print_drained);
}

static void print_undrained(struct cli *c, json_t *r)
{
	(void)c;
	puts(json_is_true(json_object_get(r, "changed"))
			? "this node is back in service"
			: "this node was not drained; if you had its turn to restart, that has ended");
}

int cmd_node_undrain(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "node.undrain", cli_given(c, "force") ? json_pack("{s:b}", "force", 1) : NULL, 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print_undrained);
}
