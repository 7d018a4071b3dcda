/* SPDX-License-Identifier: Apache-2.0 */
/* service test: carries out a drill (proto/diagnose/drill.h), and prints its plan and its results. */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/cmd/service/postgres_copies.h"
#include "cli/cmd/service/service_evidence.h"
#include "cli/cmd/service/service_text.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/hint.h"
#include "cli/ui/wrap.h"
#include "proto/diagnose/drill.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/service/policy/policy.h"

#define PHASE_MS 120000 /* the default of --timeout, as for `service move` */
#define POLL_MS  100

struct run {
	struct cli *c;
	struct drill drill;
	struct view_service service; /* the last view */
	struct view_failovers history;
	long long move_id; /* of the request whose answer is awaited; 0: none */
};

static volatile sig_atomic_t is_interrupted;

/* A second Ctrl-C ends the program. A closing terminal can send SIGHUP twice, so the others stay caught. */
static void handle_signal(int signum)
{
	is_interrupted = 1;
	if (signum == SIGINT)
		(void)signal(SIGINT, SIG_DFL);
}

static void catch_signals(void)
{
	static const int signals[] = {SIGINT, SIGTERM, SIGHUP};
	struct sigaction action = {.sa_handler = handle_signal, .sa_flags = SA_RESTART}, old;

	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
		if (sigaction(signals[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN) /* nohup */
			(void)sigaction(signals[i], &action, NULL);
}

static mono_t read_clock(void)
{
	return mono_add_ms(MONO_ZERO, cli_clock_ms());
}

/* ---- the drill ---- */

static int store_view(struct run *r, const json_t *reply, struct view_error *ret_error)
{
	struct view_service service;

	if (view_decode_failovers(reply, &r->history, ret_error) || view_decode_service(reply, &service, ret_error))
		return CLI_PROTOCOL;
	view_service_deinit(&r->service);
	r->service = service;
	return 0;
}

/* The answer to a move arrives in between. A blocking call would discard it, or could not be interrupted. */
static bool refresh_view(struct run *r)
{
	int64_t until = cli_clock_ms() + RPC_TIMEOUT_MS_DEFAULT;
	long long id;
	int code = rpc_ask(r->c, "service.get", json_pack("{s:s}", "service", r->c->argv[0]), &id);

	while ((code == 0 || code == CLI_TEMPFAIL) && rpc_fd(r->c) >= 0 && cli_clock_ms() < until) {
		struct view_error error;
		struct rpc_reply reply;
		bool is_view;

		if (!rpc_has_more(r->c))
			(void)poll(&(struct pollfd){.fd = rpc_fd(r->c), .events = POLLIN}, 1, POLL_MS);
		code = rpc_next_reply(r->c, &reply);
		if (code)
			continue;
		/* The move goes on if the daemon only stops waiting for it. */
		if (reply.id == r->move_id && reply.kind == RPC_REPLY_ERROR && reply.code != RPC_ERR_TIMEOUT &&
			reply.code != RPC_ERR_SHUTTING_DOWN)
			drill_fail_move(&r->drill, reply.message, read_clock());
		is_view = reply.id == id;
		if (is_view)
			code = reply.kind == RPC_REPLY_RESULT ? store_view(r, reply.result, &error) : CLI_FAILED;
		rpc_reply_deinit(&reply);
		if (is_view && code == 0)
			return true;
	}
	rpc_close(r->c);
	r->move_id = 0;
	return false;
}

static void request_move(struct run *r)
{
	const struct drill_step *step = r->drill.step;

	out_note(r->c, "moving %s %sto %s", r->service.name, step == r->drill.home ? "back " : "", step->name);
	postgres_await_slots(r->service.holder);
	if (rpc_ask(r->c, "service.move", json_pack("{s:s, s:s}", "service", r->service.name, "peer", step->peer_id),
		    &r->move_id))
		drill_fail_move(&r->drill, "the connection to p2posd was lost", read_clock());
}

static void run_drill(struct run *r, int64_t limit_ms)
{
	struct drill *d = &r->drill;
	int64_t seen_at = cli_clock_ms();

	catch_signals();
	while (d->phase != DRILL_ENDED) {
		bool has_view = refresh_view(r);

		if (is_interrupted && !d->end_reason) {
			out_note(r->c, "interrupted: returning %s to %s", r->service.name, d->home->name);
			drill_interrupt(d);
		}
		if (has_view)
			seen_at = cli_clock_ms();
		else if (cli_clock_ms() - seen_at >= limit_ms)
			drill_abandon(d, "p2posd no longer reports the service");
		if (has_view && d->phase != DRILL_ENDED && drill_next(d, &r->service, &r->history, read_clock()))
			request_move(r);
		cli_pause_ms(POLL_MS);
	}
}

/* ---- output ---- */

static json_t *encode_step(const struct drill_step *step)
{
	return json_pack("{s:s, s:s, s:s, s:s?, s:o, s:b}", "peer_id", step->peer_id, "name", step->name, "result",
		drill_result_name(step->result), "reason", step->reason, "downtime_ms",
		step->downtime_ms < 0 ? json_null() : json_integer(step->downtime_ms), "reached", step->was_reached);
}

static json_t *encode_drill(const struct run *r)
{
	const struct drill *d = &r->drill;
	json_t *standbys = json_array();

	for (const struct drill_step *step = d->steps; step < d->home; step++)
		json_array_append_new(standbys, encode_step(step));
	return json_pack("{s:s, s:b, s:s?, s:o, s:o, s:s?, s:s?, s:b, s:O}", "service", r->service.name, "passed",
		drill_has_passed(d), "reason", d->end_reason, "standbys", standbys, "return", encode_step(d->home),
		"holder", r->service.holder_id, "holder_name", r->service.holder_name, "suspends_failback",
		d->suspends_failback, "view", r->service.json);
}

static void print_plan(struct cli *c, json_t *plan)
{
	const char *home = out_text(json_object_get(plan, "return"), "name");
	const json_t *step;
	size_t i;

	service_print_line("", "%s runs on %s. The drill will:", c->argv[0], home);
	json_array_foreach (json_object_get(plan, "standbys"), i, step)
		if (json_is_string(json_object_get(step, "reason")))
			service_print_line("! ", "leave out %s: %s", out_text(step, "name"), out_text(step, "reason"));
		else
			service_print_line("- ", "move it to %s, and check it there for at least %d s",
				out_text(step, "name"), POLICY_STABLE_MS / 1000);
	service_print_line("- ", "move it back to %s, also after a failure or Ctrl-C", home);
	puts("Each move interrupts the service and its connections.");
	if (json_is_true(json_object_get(plan, "suspends_failback")))
		service_print_line(
			"! ", "As after any move to a named server, --failback will not take it from %s.", home);
	if (cli_given(c, "dry-run"))
		puts("dry run: nothing was changed");
	(void)fflush(stdout);
}

static void describe_step(struct out_table *t, const json_t *step, const char *suffix)
{
	const char *detail = json_string_value(json_object_get(step, "reason"));
	struct buf node = BUF_INIT;
	char downtime[SERVICE_GAP_SIZE];

	if (!detail)
		detail = json_is_true(json_object_get(step, "reached")) ? "reached from another server"
									: "not checked from outside";
	(void)buf_printf(&node, "%s%s", out_text(step, "name"), suffix);
	out_table_row(t, (const char *const[]){buf_cstr(&node), out_text(step, "result"),
				 service_format_gap(json_object_get(step, "downtime_ms"), downtime), detail});
	buf_deinit(&node);
}

static void print_proofs(struct cli *c, const json_t *result)
{
	struct view_service s = {0};
	struct view_error error;

	if (view_decode_service(json_object_get(result, "view"), &s, &error) == 0) /* it was decoded before */
		service_print_proofs(c, &s);
	view_service_deinit(&s);
	service_print_line("Untested: ", "a takeover after a crash, and requests of real clients");
	putchar('\n');
}

static void print_results(struct cli *c, json_t *result)
{
	static const char *const headings[] = {"NODE", "RESULT", "DOWNTIME", "DETAIL", NULL};
	const json_t *home = json_object_get(result, "return"), *step;
	const char *outcome = json_is_true(json_object_get(result, "passed")) ? "passed" : "failed";
	struct out_table *t = out_table_new(c, headings);
	char holder[OUT_WHO_SIZE];
	size_t i;

	json_array_foreach (json_object_get(result, "standbys"), i, step)
		describe_step(t, step, "");
	describe_step(t, home, c->tty ? " (back)" : "");
	putchar('\n');
	out_table_print(t);
	putchar('\n');
	print_proofs(c, result);
	if (json_is_string(json_object_get(result, "reason")))
		outcome = "was not completed";
	if (!json_is_string(json_object_get(result, "holder")))
		service_print_line("", "%s: the drill %s; the service has no holder", c->argv[0], outcome);
	else
		service_print_line("", "%s: the drill %s; the service %s on %s", c->argv[0], outcome,
			strcmp(out_text(home, "result"), "passed") == 0 ? "is" : "was last seen",
			service_format_node(c, result, "holder", holder));
	if (strcmp(out_text(home, "result"), "failed") != 0 &&
		!json_equal(json_object_get(result, "holder"), json_object_get(home, "peer_id")))
		hint_printf("move it back: p2posctl service move %s %s\n", c->argv[0], out_text(home, "name"));
}

/* ---- the command ---- */

static int fail_untestable(struct cli *c, const struct drill *d)
{
	const struct drill_step *step = d->steps;

	while (step->result != DRILL_UNTESTED)
		step++;
	return out_fail(c, CLI_FAILED, NULL, "cannot test service '%s' on any standby: %s: %s", c->argv[0], step->name,
		step->reason);
}

static int test_service(struct cli *c, struct run *r)
{
	int64_t limit_ms = c->timeout_ms ? c->timeout_ms : PHASE_MS;
	const char *obstacle = drill_find_obstacle(&r->service);
	struct drill *d = &r->drill;
	int code;

	if (obstacle)
		return out_fail(c, CLI_FAILED, NULL, "cannot test service '%s': %s", c->argv[0], obstacle);
	drill_init(d, &r->service, limit_ms);
	if (drill_count(d, DRILL_PLANNED) == 0)
		return fail_untestable(c, d);
	postgres_warn_of_move(c, c->argv[0]);
	if (cli_given(c, "dry-run"))
		return out_result(c, encode_drill(r), drill_count(d, DRILL_UNTESTED) ? CLI_FAILED : CLI_OK, print_plan);
	if (!c->yes || !(c->json || c->field || c->quiet)) {
		json_t *plan = encode_drill(r);

		if (!c->json && !c->field)
			print_plan(c, plan);
		json_decref(plan);
	}
	code = c->yes ? 0 : out_require_consent(c, "Start the drill? [y/N]");
	if (code)
		return code;
	run_drill(r, limit_ms);
	return out_result(c, encode_drill(r), drill_has_passed(d) ? CLI_OK : CLI_FAILED, print_results);
}

int cmd_service_test(struct cli *c)
{
	struct run r = {.c = c};
	struct view_error error;
	json_t *reply;
	int code = rpc_call(c, "service.get", json_pack("{s:s}", "service", c->argv[0]), 0, &reply);

	if (code)
		return code;
	code = store_view(&r, reply, &error) ? reply_fail(c, "service.get", &error) : test_service(c, &r);
	json_decref(reply);
	view_service_deinit(&r.service);
	drill_deinit(&r.drill);
	return code;
}
