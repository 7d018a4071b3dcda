/* SPDX-License-Identifier: Apache-2.0 */
/* can restart, can upgrade, can remove: ask the daemon whether an operation is safe. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/local/identity.h"
#include "cli/query.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/process/child.h"
#include "cli/ui/out.h"
#include "cli/ui/roles.h"
#include "proto/diagnose/consequences.h"
#include "proto/lease/wire.h"
#include "proto/service/postgres/status.h"
#include "proto/view/lease.h"
#include "proto/view/operation.h"
#include "proto/view/service.h"

#define CONFIRM_MS 500 /* between the two checks; the members batch their metadata for 200 ms */

#define HOLD_MIN_MS  5000
#define TURN_WAIT_MS 20000 /* p2posd waits 15 s for the lease */

static void print_answer(struct cli *c, json_t *r)
{
	printf("%s: %s\n", json_is_true(json_object_get(r, "can")) ? "yes" : "no", out_text(r, "reason"));
	out_warnings(c, r);
}

static int show_refusal(struct cli *c, const char *reason)
{
	return out_result(
		c, json_pack("{s:b, s:s, s:[]}", "can", 0, "reason", reason, "warnings"), CLI_FAILED, print_answer);
}

/* An upgrade restarts only the daemon, which does not interrupt a service. */
static int ask_daemon(struct cli *c, json_t **ret_check)
{
	const char *operation = strcmp(c->argv[0], "upgrade") == 0 ? "upgrade" : "stop";

	return rpc_call(c, "node.check",
		json_pack("{s:s, s:o*}", "operation", operation, "force", drain_encode_force(c)), 0, ret_check);
}

static bool is_safe(const json_t *check)
{
	struct view_safety safety;
	struct view_error error;

	return view_decode_safety(check, &safety, &error) == 0 && safety.is_safe;
}

/* The first blocking consequence is the reason of the answer, so it is not repeated as a warning. */
static int show_check(struct cli *c, json_t *take_check)
{
	json_t *warnings = json_array(), *r;
	struct view_safety safety = {0};
	struct view_error error;
	const json_t *x;
	size_t i;
	int code;

	json_array_foreach (json_object_get(take_check, "consequences"), i, x) {
		if (strcmp(out_text(x, "severity"), "info") == 0)
			continue;
		if (strcmp(out_text(x, "text"), out_text(take_check, "reason")) == 0)
			continue;
		json_array_append_new(
			warnings, json_pack("{s:s, s:s}", "type", out_text(x, "type"), "text", out_text(x, "text")));
	}
	r = json_pack("{s:b, s:s, s:o}", "can", is_safe(take_check), "reason", out_text(take_check, "reason"),
		"warnings", warnings);
	code = out_result(c, r, is_safe(take_check) ? CLI_OK : CLI_FAILED, print_answer);
	if (view_decode_safety(take_check, &safety, &error) == 0 && safety.outage)
		out_note(c, "%s", rpc_error_find(RPC_ERR_OUTAGE)->hint);
	json_decref(take_check);
	return code;
}

/* Returns whether the restart lease keeps this server waiting, and then says so in `reason`. */
static bool is_turn_taken(struct cli *c, bool may_be_own, char *reason, size_t size)
{
	json_t *reply = reply_try(c, "lease.get", json_pack("{s:s}", "lease", LEASE_RESTART));
	struct view_lease lease = {0};
	struct view_error error;
	char peer[OUT_WHO_SIZE];
	bool is_taken;

	if (reply) /* without one, no node is known to hold the lease */
		(void)view_decode_lease(reply, &lease, &error);
	is_taken = lease.holder_id && !(may_be_own && lease.here == LEASES_HELD);
	if (is_taken)
		(void)snprintf(reason, size, "%s holds the restart lease", out_who(c, lease.json, "holder", peer));
	json_decref(reply);
	return is_taken;
}

/* p2posd sees only its copy of a credential, and not the store from which systemd would take the next one. */
static bool has_lost_credential(struct cli *c)
{
	char *const names_source[] = {"sh", "-c",
		"\"$0\" cat p2posd.service | grep -Eq '^LoadCredential(Encrypted|=.*:)'", "systemctl", NULL};
	enum node_key_source source;
	struct peer_id id;
	struct place p;
	bool is_lost;

	if (strcmp(rpc_socket_path(c), CLI_SOCKET_DEFAULT) != 0)
		return false;
	place_init(&p, NULL);
	is_lost = identity_runs_with_credential(&p) && identity_find_peer(c, &p, &id, &source) == 0 &&
		  peer_id_is_none(&id) && child_run(names_source, RPC_TIMEOUT_MS_DEFAULT).code == 1;
	place_deinit(&p);
	return is_lost;
}

static bool is_last_standby_with_fallback(const struct view_service *service)
{
	struct pg_status primary;
	bool is_standby = false;

	if (!service->holder || !pg_status_decode(view_find_detail(service->holder, PG_STATUS_KEY), &primary))
		return false;
	view_each_candidate (service, x) {
		if (x->state == REPORT_STANDBY && !x->is_self)
			return false;
		is_standby |= x->state == REPORT_STANDBY;
	}
	return is_standby && primary.mode.async_fallback;
}

static bool relies_on_fallback(struct cli *c)
{
	json_t *reply = reply_try(c, "service.list", NULL);
	struct view_services services = {0};
	struct view_error error;
	bool must_wait = false;

	if (reply && view_decode_service_list(reply, &services, &error) == 0)
		for (size_t i = 0; i < services.count; i++)
			must_wait |= is_last_standby_with_fallback(&services.at[i]);
	view_services_deinit(&services);
	json_decref(reply);
	return must_wait;
}

/* Bad news takes a moment: that a voter which has just started cannot vote, or that an edit of its configuration keeps
 * a primary from committing alone. */
static void await_reports(struct cli *c)
{
	const bool stops_databases = strcmp(c->argv[0], "upgrade") != 0;

	cli_pause_ms(stops_databases && relies_on_fallback(c) ? PG_STATUS_FALLBACK_MS : CONFIRM_MS);
}

/* Another member may have stopped during the wait for the lease. */
static int check_again(struct cli *c)
{
	json_t *check;
	const int code = ask_daemon(c, &check);

	return code ? code : show_check(c, check);
}

static void print_turn(struct cli *c, const json_t *turn)
{
	out_note(c, "the others wait up to %lld s for this restart; to cancel: p2posctl node undrain",
		out_number(turn, "left_ms") / 1000);
}

/* `hold_ms` is 0 for the default turn. */
static int reserve_turn(struct cli *c, bool is_local, int64_t hold_ms)
{
	char reason[320] = "this server cannot get or renew the restart lease", error[32];
	json_t *turn = NULL;
	int code = rpc_try(c, "node.reserve_restart",
		json_pack("{s:b, s:b, s:I}", "upgrade", strcmp(c->argv[0], "upgrade") == 0, "local", is_local,
			"hold_ms", (json_int_t)hold_ms),
		TURN_WAIT_MS, &turn, error);
	/* A user with read access only asks, and a client on this server may hold the lease for this restart.
	 * A p2posd that is still to be upgraded asks for no turn, and has no method for one. */
	const bool only_asks = code && !hold_ms && strcmp(error, "timeout") != 0 &&
			       (is_local || code == CLI_NOPERM || strcmp(error, "busy") == 0);

	if (code && (is_turn_taken(c, true, reason, sizeof(reason)) || !only_asks))
		return show_refusal(c, reason);
	code = check_again(c);
	if (turn && code)
		json_decref(reply_try(c, "node.reserve_restart", json_pack("{s:b}", "cancel", 1)));
	else if (turn && !is_local)
		print_turn(c, turn);
	json_decref(turn);
	return code;
}

/* The check is safe. Without --hold, only a server that others depend on waits for its turn. */
static int take_turn(struct cli *c, json_t *take_check, int64_t hold_ms)
{
	const bool is_default = !cli_given(c, "hold");
	struct view_safety safety = {0};
	struct view_error error;
	bool is_taken;
	char reason[320];

	(void)view_decode_safety(take_check, &safety, &error); /* is_safe() has decoded it */
	is_taken = !(is_default && safety.takes_turn) && is_turn_taken(c, !hold_ms, reason, sizeof(reason));
	if (!is_taken && !is_default && !hold_ms)
		return show_check(c, take_check);
	json_decref(take_check);
	if (is_taken)
		return show_refusal(c, reason);
	return reserve_turn(c, is_default && !safety.takes_turn, hold_ms);
}

static int check_restart(struct cli *c)
{
	const char *given = cli_value(c, "hold"), *hold = given && strcmp(given, "0") != 0 ? given : NULL;
	int64_t ms = 0;
	json_t *check = NULL;
	int code;

	if (hold && (cli_duration_ms(hold, &ms) || ms < HOLD_MIN_MS || ms > LEASE_RESTART_HOLD_MS_MAX))
		return out_fail(c, CLI_USAGE, "write it like 2m, from 5s to 5m",
			"--hold must be 0, or a duration between 5s and 5m, not '%s'", hold);
	if (has_lost_credential(c))
		return show_refusal(c, "p2posd would not start again as this member: the credential p2pos.node-key is "
				       "gone; copy it back from /run/credentials/p2posd.service");
	code = ask_daemon(c, &check);
	if (!code && is_safe(check)) {
		await_reports(c);
		json_decref(check);
		code = ask_daemon(c, &check);
	}
	if (code)
		return code;
	return is_safe(check) ? take_turn(c, check, ms) : show_check(c, check);
}

static void describe_quorum(const json_t *r, char *to, size_t size)
{
	const bool has_roles = roles_are_planned(r);

	(void)snprintf(to, size, "%lld of %lld %s would be online; quorum is %lld",
		out_number(json_object_get(r, has_roles ? "voters_online" : "online"), "after"),
		out_number(json_object_get(r, has_roles ? "voters" : "members"), "after"),
		has_roles ? "voters" : "members", out_number(json_object_get(r, "quorum"), "after"));
}

static int check_removal(struct cli *c)
{
	json_t *r, *answer;
	struct view_plan plan;
	int code = query_plan(c, json_pack("{s:[s]}", "remove", c->argv[1]), &r, &plan);
	const char *outage;
	char reason[160];
	bool can;

	if (code)
		return code;
	describe_quorum(r, reason, sizeof(reason));
	outage = plan.stays_healthy ? consequences_read_blocker(r, true) : NULL;
	can = plan.stays_healthy && !outage;
	answer = json_pack(
		"{s:b, s:s, s:O*}", "can", can, "reason", outage ? outage : reason, "warnings", plan.warnings);
	json_decref(r);
	return out_result(c, answer, can ? CLI_OK : CLI_FAILED, print_answer);
}

int cmd_can(struct cli *c)
{
	const char *what = c->argv[0];

	if (c->argc == 1 && (strcmp(what, "restart") == 0 || strcmp(what, "upgrade") == 0))
		return check_restart(c);
	if (c->argc == 2 && strcmp(what, "remove") == 0)
		return check_removal(c);
	return out_fail(
		c, CLI_USAGE, "restart, upgrade or remove ID", "cannot check '%s': wrong operation or arguments", what);
}
