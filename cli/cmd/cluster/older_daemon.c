/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/cluster/older_daemon.h"

#include <string.h>

#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/diagnose/safe_drain.h"
#include "proto/view/facts.h"
#include "proto/view/lease.h"
#include "proto/view/node.h"
#include "proto/view/operation.h"
#include "proto/view/service.h"

static int find_method(struct cli *c, const char *name, bool *ret_is_found)
{
	struct view_error error;
	json_t *r;
	int code = rpc_call(c, "rpc.list", NULL, 0, &r);

	if (code)
		return code;
	if (view_decode_method(r, name, ret_is_found, &error))
		code = reply_fail(c, "rpc.list", &error);
	json_decref(r);
	return code;
}

int older_daemon_detect(struct cli *c, bool *ret_is_older)
{
	bool has_check = false;
	int code = find_method(c, "node.check", &has_check);

	*ret_is_older = !has_check;
	return code;
}

json_t *older_daemon_force(const struct cli *c)
{
	return cli_given(c, "force") ? json_true() : NULL;
}

/* ---- facts ---- */

static int collect_members(struct cli *c, struct node_facts *f)
{
	struct view_members members = {0};
	struct view_error error;
	json_t *r;
	int code = rpc_call(c, "member.list", NULL, 0, &r);

	if (code)
		return code;
	if (view_decode_members(r, &members, &error))
		code = reply_fail(c, "member.list", &error);
	node_facts_decode_members(f, &members, view_read_cut_off(r));
	view_members_deinit(&members);
	json_decref(r);
	return code;
}

static int collect_services(struct cli *c, struct node_facts *f)
{
	struct view_services services = {0};
	struct view_error error;
	json_t *r;
	int code = rpc_call(c, "service.list", NULL, 0, &r);

	if (code)
		return code;
	if (view_decode_service_list(r, &services, &error))
		code = reply_fail(c, "service.list", &error);
	for (size_t i = 0; i < services.count; i++)
		node_facts_decode_service(f, &services.at[i]);
	view_services_deinit(&services);
	json_decref(r);
	return code;
}

static int add_lease(struct cli *c, struct node_facts *f, const json_t *entry)
{
	const char *holder_name = view_read_holder_name(entry);
	struct view_error error;
	struct lease_facts *l;
	struct view_lease v;

	if (view_decode_lease(entry, &v, &error))
		return reply_fail(c, "lease.list", &error);
	l = node_facts_add_lease(f, v.name);
	l->here = v.here;
	l->waiter_count = v.waiting_count;
	l->obstacle = v.why == LEASES_WHY_NONE ? NULL : leases_why_text(v.why);
	if (!v.holder_id)
		return 0;
	l->holder_token = v.token;
	(void)text_copy(l->holder_name, sizeof(l->holder_name), bytes_str(holder_name ? holder_name : v.holder_id));
	return 0;
}

static int collect_leases(struct cli *c, struct node_facts *f)
{
	json_t *r;
	int code = rpc_call(c, "lease.list", NULL, 0, &r);
	const json_t *leases = NULL;
	struct view_error error;

	if (code)
		return code;
	if (view_decode_lease_list(r, &leases, &error))
		code = reply_fail(c, "lease.list", &error);
	for (size_t i = 0; !code && i < json_array_size(leases); i++)
		code = add_lease(c, f, json_array_get(leases, i));
	json_decref(r);
	return code;
}

/* The leases are read first, so that whatever shows the restart lease as held is older than the other facts. */
static int collect_facts(struct cli *c, bool has_services, struct node_facts *f)
{
	int code = collect_leases(c, f);

	if (!code)
		code = collect_members(c, f);
	if (!code && has_services)
		code = collect_services(c, f);
	return code;
}

int older_daemon_check(struct cli *c, enum operation_kind kind, json_t **ret_result)
{
	struct node_facts facts = {0};
	bool has_services = false;
	int code = find_method(c, "service.list", &has_services);

	if (!code)
		code = collect_facts(c, has_services, &facts);
	if (!code) {
		const struct operation op = {.kind = kind, .is_forced = cli_given(c, "force")};
		struct consequences list = consequences_predict(&op, &facts);
		const struct consequence *blocker = consequences_find_blocker(&list);
		char quorum[CONSEQUENCES_QUORUM_SIZE];

		*ret_result = json_pack("{s:b, s:s, s:o, s:o}", "safe", blocker == NULL, "reason",
			blocker ? blocker->text : consequences_describe_quorum(&facts, quorum), "consequences",
			consequences_encode(&list), "warnings", consequences_encode_warnings(&list));
		consequences_deinit(&list);
	}
	node_facts_deinit(&facts);
	return code;
}

/* ---- the drain ---- */

struct drain {
	struct cli *c;
	struct safe_drain rules;
	bool has_services;
	json_t *reply; /* to node.drain; NULL until the drain is announced */
	wall_t began;  /* the announcement */
	int64_t fetch_at_ms;
};

/* Neither request affects a restart lease that belongs to another client, such as `can restart --hold`. */
static int request_restart_lease(struct cli *c, const char *method)
{
	json_t *params = json_pack("{s:s}", "lease", LEASE_RESTART), *r = NULL;
	char reason[32];
	int code = rpc_try(c, method, json_incref(params), 0, &r, reason);

	if (code && strcmp(reason, "busy") != 0)
		code = rpc_call(c, method, json_incref(params), 0, &r); /* reports the error */
	else
		code = 0;
	json_decref(params);
	json_decref(r);
	return code;
}

static int update_restart_lease(struct drain *d, const struct node_facts *f)
{
	const struct lease_facts *l = node_facts_find_lease(f, LEASE_RESTART);
	enum leases_state here = l ? l->here : LEASES_NOT_WANTED;

	if (here == LEASES_NOT_WANTED)
		return d->rules.wants_restart_lease ? request_restart_lease(d->c, "lease.take") : 0;
	if (here == LEASES_ENDING || !d->rules.wants_restart_lease)
		return request_restart_lease(d->c, "lease.leave");
	return 0;
}

/* After an error, a later round repeats the request. */
static void fetch_timelines(struct drain *d)
{
	char since[RFC3339_SIZE], reason[32];
	struct view_timeline node;
	json_t *r = NULL;

	if (d->rules.handovers.count == 0 || cli_clock_ms() < d->fetch_at_ms)
		return;
	(void)rfc3339_text((wall_t){d->began.sec - 1, 0}, since);
	(void)rpc_try(d->c, "status.nodes", json_pack("{s:s, s:i}", "since", since, "limit", SAFE_DRAIN_EVENTS_MAX), 0,
		&r, reason);
	for (size_t i = 0; view_find_timeline(r, i, &node); i++) {
		const struct drain_clock clock = {.ahead_ms = node.clock_ahead_ms, .error_ms = node.clock_within_ms};

		if (node.is_remote)
			drain_note_takeovers(&d->rules.handovers, node.events, &clock, d->began);
	}
	json_decref(r);
	d->fetch_at_ms = cli_clock_ms() + SAFE_DRAIN_TIMELINES_MS;
}

static int announce(struct drain *d)
{
	int code;

	d->began = cli_now();
	code = rpc_call(d->c, "node.drain", NULL, 0, &d->reply);
	if (!code)
		safe_drain_note_announced(&d->rules);
	return code;
}

static int run_round(struct drain *d)
{
	struct node_facts facts = {0};
	int code;

	if (d->reply)
		fetch_timelines(d);
	code = collect_facts(d->c, d->has_services, &facts);
	if (!code) {
		safe_drain_advance(&d->rules, &facts, cli_clock_ms());
		code = update_restart_lease(d, &facts);
	}
	node_facts_deinit(&facts);
	if (!code && d->rules.step == SAFE_DRAIN_ANNOUNCE)
		code = announce(d);
	return code;
}

static int undo_drain(struct drain *d)
{
	json_t *r = NULL;
	int code = 0;

	if (view_read_change(d->reply) == VIEW_CHANGED)
		code = rpc_call(d->c, "node.undrain", NULL, 0, &r);
	json_decref(r);
	if (code)
		return code;
	if (d->rules.step == SAFE_DRAIN_FAILED)
		return out_fail_error(d->c, RPC_ERR_TIMEOUT, "list the services: p2posctl service list", NULL,
			"this node is not safe to stop, and its drain state is unchanged: %s", d->rules.reason);
	return out_fail_error(d->c, RPC_ERR_TIMEOUT, "allow more time: --timeout 1m", NULL,
		"timed out; this node is not safe to stop, and its drain state is unchanged: %s", d->rules.reason);
}

static int run_drain(struct drain *d, int64_t ends_at_ms)
{
	char shown[SAFE_DRAIN_REASON_SIZE] = "";

	for (;;) {
		int code = run_round(d);

		if (code || d->rules.step == SAFE_DRAIN_DONE)
			return code;
		if (d->rules.step == SAFE_DRAIN_FAILED || cli_clock_ms() >= ends_at_ms)
			return undo_drain(d);
		if (strcmp(shown, d->rules.reason) != 0)
			out_note(d->c, "waiting: %s", d->rules.reason);
		memcpy(shown, d->rules.reason, sizeof(shown));
		cli_pause_ms(SAFE_DRAIN_POLL_MS);
	}
}

int older_daemon_drain(struct cli *c, enum operation_kind kind, int64_t timeout_ms, json_t **ret_result)
{
	struct drain d = {.c = c};
	char reason[32];
	json_t *left = NULL;
	int code;

	/* Takeovers are recognized by their time, which this machine cannot compare with a remote node's. */
	if (c->host && kind == OPERATION_DRAIN)
		return out_fail(c, CLI_USAGE, "run it directly on the machine where it should take effect",
			"node drain --wait does not accept --host: p2posd on %s is of an earlier release", c->host);
	safe_drain_init(&d.rules, kind);
	d.rules.is_forced = cli_given(c, "force");
	code = find_method(c, "service.list", &d.has_services);
	if (!code)
		code = run_drain(&d, timeout_ms ? cli_clock_ms() + timeout_ms : INT64_MAX);
	if (d.rules.wants_restart_lease) /* after an error, it expires */
		(void)rpc_try(c, "lease.leave", json_pack("{s:s}", "lease", LEASE_RESTART), 0, &left, reason);
	if (!code) {
		json_object_update_new(d.reply, json_pack("{s:o, s:b, s:s}", "warnings",
			consequences_encode_warnings(&d.rules.accepted), "safe_to_stop", 1, "reason", d.rules.reason));
		*ret_result = json_incref(d.reply);
	}
	json_decref(left);
	json_decref(d.reply);
	safe_drain_deinit(&d.rules);
	return code;
}
