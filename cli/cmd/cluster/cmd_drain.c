/* SPDX-License-Identifier: Apache-2.0 */
/* node drain, node undrain: take this node out of service, and return it to service.
 *
 * With --wait, the command polls the daemon and runs the steps of proto/lease/drain.h until the node is safe to stop.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli/cmd.h"
#include "cli/rpc.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/lease/drain.h"

#define POLL_MS      100
#define TIMELINES_MS 250 /* the members are asked for their timelines at most this often */
#define EVENTS_MAX   256 /* per member; a successor whose event is older is recognized by the age of its promise */

struct drain {
	struct cli *c;
	json_t *reply;    /* to node.drain; NULL until the drain is announced */
	bool has_changed; /* this command drained the node, so a timeout undrains it */
	char reason[320]; /* what the drain waits for, or at the end why the node is safe to stop */
	char last_shown[320];
	struct drain_handovers handovers;
	wall_t began;              /* when the drain was announced */
	int64_t next_timelines_ms; /* the earliest time for the next request */
};

static void show_waiting(struct drain *d)
{
	if (strcmp(d->reason, d->last_shown) == 0)
		return;
	memcpy(d->last_shown, d->reason, sizeof(d->last_shown));
	out_note(d->c, "waiting: %s", d->reason);
}

/* ---- the restart lease ---- */

static int release_restart_lease(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "lease.leave", json_pack("{s:s}", "lease", LEASE_RESTART), 0, &r);

	if (!code)
		json_decref(r);
	return code;
}

static int request_restart_lease(struct cli *c)
{
	char reason[32];
	json_t *r;
	int code = rpc_try(c, "lease.take", json_pack("{s:s}", "lease", LEASE_RESTART), 0, &r, reason);

	if (!code)
		json_decref(r);
	/* Another client of this node, such as `can restart --hold`, has requested it. That serves the drain as well.
	 */
	return strcmp(reason, "busy") == 0 ? 0 : code;
}

static int poll_restart_lease(struct drain *d, bool *ret_is_held)
{
	json_t *l;
	int code = rpc_call(d->c, "lease.get", json_pack("{s:s}", "lease", LEASE_RESTART), 0, &l);
	char peer[OUT_WHO_SIZE];
	const char *here;

	*ret_is_held = false;
	if (code)
		return code;
	here = out_text(l, "here");
	if (strcmp(here, "held") == 0)
		*ret_is_held = true;
	else if (strcmp(here, "waiting") != 0) /* not requested yet, or lost */
		code = strcmp(here, "ending") == 0 ? release_restart_lease(d->c) : request_restart_lease(d->c);
	else if (json_is_string(json_object_get(l, "holder")))
		(void)snprintf(d->reason, sizeof(d->reason), "%s holds the restart lease",
			out_who(d->c, l, "holder", peer));
	else if (json_is_string(json_object_get(l, "reason")))
		(void)snprintf(d->reason, sizeof(d->reason), "%s", out_text(l, "reason"));
	json_decref(l);
	return code;
}

/* ---- the handover of leases ---- */

static int set_drain_state(struct drain *d, const char *method)
{
	json_t *r;
	int code = rpc_call(d->c, method, NULL, 0, &r);

	if (code)
		return code;
	d->has_changed = d->has_changed || json_is_true(json_object_get(r, "changed"));
	json_decref(d->reply);
	d->reply = r;
	return 0;
}

/* Returns whether a member's part of the reply to status.nodes shows that it acquired `lease` after `began`. */
static bool shows_takeover(const json_t *node, const char *lease, wall_t began)
{
	const struct drain_clock clock = {.ahead_ms = json_number_value(json_object_get(node, "clock_ahead_ms")),
		.error_ms = json_number_value(json_object_get(node, "clock_within_ms"))};
	const json_t *e;
	wall_t at;
	size_t i;

	json_array_foreach(json_object_get(node, "events"), i, e)
		if (strcmp(out_text(e, "what"), "lease_taken") == 0 && strcmp(out_text(e, "reason"), lease) == 0 &&
			rfc3339_parse(bytes_str(out_text(e, "at")), &at) == 0 &&
			drain_is_recent_event(at, &clock, began))
			return true;
	return false;
}

/* Only the successor knows that it has won a quorum, and its timeline records that. Returns NULL if it is too early for
 * another request or the request fails; a later round repeats it. */
static json_t *fetch_timelines(struct drain *d)
{
	char since[RFC3339_SIZE], reason[32];
	json_t *r = NULL;

	if (d->handovers.count == 0 || cli_clock_ms() < d->next_timelines_ms)
		return NULL;
	(void)rfc3339_text((wall_t){d->began.sec - 1, 0}, since);
	if (rpc_try(d->c, "status.nodes", json_pack("{s:s, s:i}", "since", since, "limit", EVENTS_MAX), 0, &r, reason))
		r = NULL;
	d->next_timelines_ms = cli_clock_ms() + TIMELINES_MS;
	return r;
}

static struct drain_lease describe_lease(const struct drain *d, const char *name, const json_t *leases,
	const json_t *timelines)
{
	struct drain_lease seen = {0};
	const json_t *l, *node;
	size_t i;

	json_array_foreach(leases, i, l) {
		if (strcmp(out_text(l, "lease"), name) != 0)
			continue;
		seen.is_held_here =
			strcmp(out_text(l, "here"), "held") == 0 || strcmp(out_text(l, "here"), "ending") == 0;
		seen.is_wanted = json_array_size(json_object_get(l, "waiting")) > 0;
		if (json_is_string(json_object_get(l, "holder")))
			seen.other_token = (uint64_t)out_number(l, "token");
	}
	json_array_foreach(json_object_get(timelines, "nodes"), i, node)
		if (strcmp(out_text(node, "seen"), "self") != 0 && shows_takeover(node, name, d->began))
			seen.is_taken = true;
	return seen;
}

/* Opens a handover for each lease that needs a successor, and closes those that are complete. */
static int update_handovers(struct drain *d)
{
	json_t *timelines = fetch_timelines(d), *r;
	const json_t *leases, *l;
	struct drain_lease *observed;
	size_t i;
	int code = rpc_call(d->c, "lease.list", NULL, 0, &r);

	if (code) {
		json_decref(timelines);
		return code;
	}
	leases = json_object_get(r, "leases");
	json_array_foreach(leases, i, l)
		drain_track_lease(&d->handovers, out_text(l, "lease"));
	observed = xcalloc(d->handovers.count + 1, sizeof(*observed));
	for (i = 0; i < d->handovers.count; i++)
		observed[i] = describe_lease(d, d->handovers.entries[i].lease, leases, timelines);
	drain_observe_leases(&d->handovers, observed, cli_clock_ms());
	free(observed);
	json_decref(r);
	json_decref(timelines);
	return 0;
}

/* The leases are recorded first, because a fast handover leaves no sign that they were held here. */
static int begin_drain(struct drain *d)
{
	struct timespec now;
	int code;

	(void)clock_gettime(CLOCK_REALTIME, &now);
	d->began = (wall_t){now.tv_sec, (int32_t)now.tv_nsec};
	code = update_handovers(d);
	return code ? code : set_drain_state(d, "node.drain");
}

static int poll_handovers(struct drain *d, bool *ret_is_done)
{
	int code = update_handovers(d);

	*ret_is_done = d->handovers.count == 0;
	if (!*ret_is_done)
		(void)snprintf(d->reason, sizeof(d->reason), "no other node has taken over lease '%s' yet",
			d->handovers.entries[0].lease);
	return code;
}

/* ---- the command ---- */

/* Returns 0 or the exit code. If the step has to wait, `d->reason` says why. */
static int run_step(struct drain *d, enum drain_step step, bool *ret_is_done)
{
	*ret_is_done = true;
	switch (step) {
	case DRAIN_CHECK_QUORUM:
	case DRAIN_RECHECK_QUORUM: return check_quorum_without_self(d->c, ret_is_done, d->reason, sizeof(d->reason));
	case DRAIN_TAKE_RESTART_LEASE: return poll_restart_lease(d, ret_is_done);
	case DRAIN_ANNOUNCE: return begin_drain(d);
	case DRAIN_AWAIT_LEASES: return poll_handovers(d, ret_is_done);
	case DRAIN_CHECK_STANDBYS:
		*ret_is_done = !service_lacks_standby(d->c, d->reason, sizeof(d->reason));
		break;
	case DRAIN_AWAIT_SERVICES:
		*ret_is_done = !service_is_changing_holder(d->c, d->reason, sizeof(d->reason));
		break;
	case DRAIN_DONE: break;
	}
	return 0;
}

/* Runs the steps until one has to wait. */
static int run_round(struct drain *d, bool *ret_is_done)
{
	enum drain_step step = DRAIN_CHECK_QUORUM;
	int code;

	while ((code = run_step(d, step, ret_is_done)) == 0 && *ret_is_done && step != DRAIN_DONE)
		step = drain_next_step(step, d->reply != NULL);
	return code;
}

static void print_drained(struct cli *c, json_t *r)
{
	(void)c;
	printf("drained since %s: this node takes no leases, and stopping it raises no alert\n",
		out_text(r, "drained_at"));
	if (json_is_string(json_object_get(r, "reason")))
		printf("safe to stop: %s\n", out_text(r, "reason"));
	hint_printf("to return it to service: p2posctl node undrain\n");
}

static int cancel_drain(struct drain *d)
{
	if (d->has_changed)
		(void)set_drain_state(d, "node.undrain"); /* it reports its own errors */
	(void)release_restart_lease(d->c);
	json_decref(d->reply);
	drain_handovers_deinit(&d->handovers);
	return out_fail_reason(d->c, CLI_TEMPFAIL, 1003, "timeout", "allow more time: --timeout 1m", NULL,
		"timed out; this node is not safe to stop, and its drain state is unchanged: %s", d->reason);
}

static int drain_and_wait(struct cli *c)
{
	struct drain d = {.c = c, .reason = "checking the other members"};
	int64_t until = c->timeout_ms ? cli_clock_ms() + c->timeout_ms : 0;
	bool is_done = false;
	int code;

	c->timeout_ms = 0; /* --timeout limits the whole drain, not each request */
	while ((code = run_round(&d, &is_done)) == 0 && !is_done) {
		if (until && cli_clock_ms() >= until)
			return cancel_drain(&d);
		show_waiting(&d);
		cli_pause_ms(POLL_MS);
	}
	drain_handovers_deinit(&d.handovers);
	if (!code)
		code = release_restart_lease(c);
	if (code) {
		json_decref(d.reply);
		return code;
	}
	json_object_set_new(d.reply, "reason", json_string(d.reason));
	return out_result(c, d.reply, CLI_OK, print_drained);
}

int cmd_node_drain(struct cli *c)
{
	json_t *r;
	int code;

	if (cli_given(c, "wait"))
		return drain_and_wait(c);
	code = rpc_call(c, "node.drain", NULL, 0, &r);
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
