/* SPDX-License-Identifier: Apache-2.0 */
/* member approve --invite ID --watch: admits the servers of one invitation, and removes them when they ask to leave. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/cmd/admin/change.h"
#include "cli/cmd/admin/invite.h"
#include "cli/cmd/admin/sign.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/number.h"
#include "proto/base/rfc3339.h"
#include "proto/diagnose/causes.h"
#include "proto/diagnose/problem.h"
#include "proto/lease/change.h"
#include "proto/trust/admin_record.h"
#include "proto/view/membership.h"
#include "proto/view/peer.h"

#define POLL_MS      250 /* the requests that arrive meanwhile form one batch */
#define FAST_POLL_MS 50  /* while a script waits for non-voting members, whose batches change no voters */
#define PAUSE_MS_MAX 8000 /* after a failure, the pause doubles up to this */
#define SETTLE_MS    1000 /* between two batches, if leases are in use */
#define WARN_SEC     86400 /* between two warnings that the proof expires */
#define HEARTBEAT_MS 2000  /* well below the time after which the node reports approver_down */
#define COUNT_MAX    1000000

struct watch {
	struct cli *c;
	struct change change;
	long count;            /* 0: run until stopped */
	bool is_confirmed;     /* the last change has been confirmed, so that the next batch may follow */
	bool has_too_many;     /* there are more requests than uses, and that has been reported */
	bool is_done, is_futile;
	bool doubts_key;             /* the key has to be checked before the next round */
	char problem[32];            /* from the last heartbeat */
	char alert[32];              /* likewise, about the invitation */
	char system_fingerprint[64]; /* empty before the first round */
	int64_t warn_at_sec; /* wall time */
	int64_t heartbeat_at_ms;
};

/* ---- choosing a batch ---- */

static bool is_online(const json_t *requests, const char *id)
{
	for (size_t i = 0; i < json_array_size(requests); i++) {
		const struct view_request request = view_get_request(requests, i);

		if (view_is_same(request.peer_id, id))
			return request.is_online;
	}
	return false;
}

static size_t count_addable(const struct view_status *status)
{
	if (!status->leases.is_used)
		return SIZE_MAX;
	return lease_change_count_addable((size_t)status->voter_count, (size_t)status->online_voter_count);
}

/* A server that has died since its request would only raise the quorum. */
static json_t *choose_joiners(const struct view_invite *invite, const json_t *requests, size_t max)
{
	json_t *ids = json_array(), *id;
	size_t i;

	if (invite_has_too_many(invite))
		return ids;
	json_array_foreach (invite->pending, i, id)
		if (json_array_size(ids) < max && is_online(requests, json_string_value(id)))
			json_array_append(ids, id);
	return ids;
}

/* This node is left to another admin, because it could not confirm its own removal. So is a server that was admitted as
 * non-voting and has been promoted since, because an approver key could not remove it. */
static json_t *choose_leavers(
	const struct view_invite *invite, const json_t *requests, const struct view_members *members)
{
	json_t *ids = json_array();
	size_t i, voters = 0, online = 0, removable;

	for (i = 0; i < members->count; i++) {
		voters += !members->at[i].is_non_voting;
		online += !members->at[i].is_non_voting && members->at[i].is_online;
	}
	removable = lease_change_count_removable(voters, online);
	for (i = 0; i < json_array_size(requests); i++) {
		const struct view_request request = view_get_request(requests, i);
		const struct view_member *member = view_find_member(members, request.peer_id);

		if (!view_is_same(request.invite_id, invite->id))
			continue;
		if (!member || member->is_self)
			continue;
		if (invite->is_non_voting && !member->is_non_voting)
			continue;
		if (member->is_offline || member->is_non_voting) {
			json_array_append_new(ids, json_string(request.peer_id));
		} else if (member->is_online && removable > 0) {
			json_array_append_new(ids, json_string(request.peer_id));
			removable--;
		}
	}
	return ids;
}

/* Returns the parameters of member.plan. They are empty if there is nothing to do. */
static int choose_batch_of(struct cli *c, const struct view_invite *invite, json_t **ret)
{
	struct view_members members = {0};
	struct view_status status = {0};
	struct view_requests requests = {0};
	struct view_error error;
	json_t *reply = NULL, *joiners, *leavers;
	int code = rpc_call(c, "member.pending", NULL, 0, &reply);

	if (!code && view_decode_requests(reply, &requests, &error))
		code = reply_fail(c, "member.pending", &error);
	if (!code && json_array_size(requests.leaving) > 0)
		code = reply_fetch_members(c, &members);
	if (!code && !invite->is_non_voting && json_array_size(invite->pending) > 0)
		code = reply_fetch_status(c, &status);
	if (code) {
		json_decref(reply);
		view_members_deinit(&members);
		return code;
	}
	joiners = choose_joiners(invite, requests.joining, count_addable(&status));
	leavers = choose_leavers(invite, requests.leaving, &members);
	*ret = json_object();
	if (json_array_size(joiners) > 0)
		json_object_set(*ret, change_name_add_param(invite->is_non_voting), joiners);
	else if (json_array_size(leavers) > 0)
		json_object_set(*ret, "remove", leavers);
	json_decref(joiners);
	json_decref(leavers);
	json_decref(reply);
	view_members_deinit(&members);
	view_status_deinit(&status);
	return 0;
}

static int choose_batch(struct cli *c, json_t **ret)
{
	struct view_invite invite;
	int code = invite_fetch(c, &invite);

	if (!code)
		code = choose_batch_of(c, &invite, ret);
	invite_view_deinit(&invite);
	return code;
}

static int choose_nothing(struct cli *c, json_t **ret)
{
	(void)c;
	*ret = json_object();
	return 0;
}

/* ---- one round ---- */

static void print_batch(struct cli *c, json_t *batch)
{
	json_t *id;
	size_t i;

	json_array_foreach (json_object_get(batch, "added"), i, id)
		printf("Added %s\n", json_string_value(id));
	json_array_foreach (json_object_get(batch, "removed"), i, id)
		printf("Removed %s\n", json_string_value(id));
	change_note_unconfirmed(c, batch);
}

static int apply(struct watch *w, int (*choose_params)(struct cli *c, json_t **ret))
{
	json_t *result;
	int code;

	w->change.choose_params = choose_params;
	code = change_apply(w->c, &w->change, &result);
	w->is_confirmed = code == CLI_OK;
	if (!code && w->change.published) {
		json_t *batch = json_pack("{s:O, s:O, s:b, s:O?}", "added", json_object_get(w->change.published, "added"),
			"removed", json_object_get(w->change.published, "removed"),
			"confirmed", json_is_true(json_object_get(result, "confirmed")), "unconfirmed_because",
			json_object_get(result, "unconfirmed_because"));

		(void)out_line(w->c, batch, print_batch);
		json_decref(batch);
	}
	json_decref(result);
	return code;
}

/* Reports what keeps servers from being admitted. That ends the command only if it waits for a count. */
static int check_invitation(struct watch *w, const struct view_invite *invite)
{
	size_t possible = invite->members + (invite->is_open ? invite->uses_left : json_array_size(invite->pending));
	bool was_reported = w->has_too_many;
	int code = CLI_OK;

	if (invite->is_syncing)
		return CLI_OK;
	w->has_too_many = invite_has_too_many(invite);
	if (w->has_too_many && !was_reported)
		code = invite_fail_too_many(w->c, invite);
	else if (possible < (size_t)w->count)
		code = out_fail_reason(w->c, CLI_FAILED, 0, invite->is_open ? "used_up" : invite->state,
			"list the invitations: p2posctl invite list", NULL,
			"--count is %ld, but invitation %s (state: %s) allows at most %zu members", w->count, invite->id,
			invite->state, possible);
	w->is_futile = code != CLI_OK && w->count > 0;
	return w->is_futile ? code : CLI_OK;
}

/* The count holds only if the snapshot in which it was seen is the confirmed one. */
static int finish(struct watch *w)
{
	struct view_invite invite = {0};
	int code = apply(w, choose_nothing);

	if (!code)
		code = invite_fetch(w->c, &invite);
	w->is_done = !code && invite.members >= (size_t)w->count;
	invite_view_deinit(&invite);
	return code;
}

/* The voters refuse renewals until they have imported the promises (L-09). The next batch must not slow that down. */
static int let_voters_settle(struct cli *c)
{
	struct view_status status = {0};
	int code = reply_fetch_status(c, &status);

	if (status.leases.is_used)
		cli_pause_ms(SETTLE_MS);
	view_status_deinit(&status);
	return code;
}

static int serve_requests(struct watch *w, const struct view_invite *invite)
{
	json_t *batch = NULL;
	int code = check_invitation(w, invite);
	bool has_work;

	if (!code)
		code = choose_batch_of(w->c, invite, &batch);
	has_work = json_object_size(batch) > 0;
	json_decref(batch);
	if (!code && !w->is_confirmed)
		code = apply(w, choose_nothing);
	if (code || !has_work)
		return code;
	code = apply(w, choose_batch);
	return code || invite->is_non_voting ? code : let_voters_settle(w->c);
}

static int run_round(struct watch *w)
{
	struct view_invite invite;
	int code = invite_fetch(w->c, &invite);

	if (code)
		w->is_futile = code == CLI_FAILED; /* the node has forgotten the invitation */
	else if (w->count > 0 && invite.members >= (size_t)w->count)
		code = finish(w);
	else
		code = serve_requests(w, &invite);
	invite_view_deinit(&invite);
	return code;
}

/* ---- monitoring ---- */

/* A run that ends by itself, or that an operator has started by hand, is not missed when it ends. */
static bool is_permanent(const struct watch *w)
{
	if (w->count > 0 || w->c->has_timeout)
		return false;
	return !isatty(STDIN_FILENO) && !isatty(STDOUT_FILENO) && !isatty(STDERR_FILENO);
}

static void log_new_alert(struct watch *w, struct view_approver_alert alert)
{
	const struct cause_args args = {.s = cli_value(w->c, "invite")};
	char remedy[160];

	if (!alert.type || !alert.text || strcmp(w->alert, alert.type) == 0)
		return;
	(void)snprintf(w->alert, sizeof(w->alert), "%s", alert.type);
	cause_format(remedy, sizeof(remedy), problem_get(problem_parse(alert.type))->remedy, &args);
	out_note(w->c, "warning: %s; %s", alert.text, remedy);
}

/* Errors are ignored, because the next round reports them. */
static void send_heartbeat(struct watch *w, bool is_working)
{
	const struct problem *unsigned_basis = problem_get(PROBLEM_APPROVER_NEEDS_SIGNATURE);
	struct buf proof = BUF_INIT;
	json_t *result;
	const char *problem;
	bool is_new;

	if (!is_permanent(w) || cli_clock_ms() < w->heartbeat_at_ms)
		return;
	if (w->change.admin.has_proof)
		(void)admin_proof_print(&proof, &w->change.admin.proof); /* the buffer has no limit */
	result = reply_try(w->c, "invite.watch",
		json_pack("{s:s, s:b, s:o*}", "id", cli_value(w->c, "invite"), "working", is_working, "proof",
			json_loads(buf_cstr(&proof), 0, NULL)));
	problem = view_read_approver_problem(result);
	is_new = problem && strcmp(w->problem, problem) != 0;
	(void)snprintf(w->problem, sizeof(w->problem), "%s", problem ? problem : "-");
	if (is_new && strcmp(w->problem, unsigned_basis->code) == 0)
		out_note(w->c, "warning: %s; %s", unsigned_basis->summary, unsigned_basis->remedy);
	w->doubts_key |= is_new;
	log_new_alert(w, view_read_approver_alert(result));
	json_decref(result);
	buf_deinit(&proof);
	if (is_working)
		w->heartbeat_at_ms = cli_clock_ms() + HEARTBEAT_MS;
}

static void print_retired(struct cli *c, json_t *r)
{
	printf("This node %s an approver for invitation %s.\n",
		json_is_true(json_object_get(r, "changed")) ? "no longer expects" : "did not expect",
		cli_value(c, "invite"));
}

int invite_retire_approver(struct cli *c)
{
	json_t *r;
	int code;

	if (!cli_given(c, "invite") || cli_given(c, "watch") || cli_given(c, "dry-run"))
		return out_fail(c, CLI_USAGE, NULL, "--retire requires --invite, and excludes --watch and --dry-run");
	code = rpc_call(c, "invite.watch", json_pack("{s:s, s:b}", "id", cli_value(c, "invite"), "retire", 1), 0, &r);
	return code ? code : out_result(c, r, CLI_OK, print_retired);
}

/* ---- the command ---- */

static int read_options(struct watch *w)
{
	static const char *const excluded[] = {"force", "expect-hash", "dry-run"};
	const char *count = cli_value(w->c, "count");
	int64_t n;

	for (size_t i = 0; i < sizeof(excluded) / sizeof(excluded[0]); i++)
		if (cli_given(w->c, excluded[i]))
			return out_fail(w->c, CLI_USAGE, NULL, "--watch cannot be combined with --%s", excluded[i]);
	if (!count)
		return 0;
	if (!number_parse_signed(bytes_str(count), &n) || n < 1 || n > COUNT_MAX)
		return out_fail(w->c, CLI_USAGE, NULL, "--count must be a number from 1 to %d", COUNT_MAX);
	w->count = (long)n;
	return 0;
}

/* A wrong key must fail now, and not when the first server asks to join. */
static int check_key(struct watch *w)
{
	json_t *plan = NULL, *verdict = NULL;
	struct snapshot s = {0};
	struct draft d;
	int code = rpc_call(w->c, "member.plan", NULL, 0, &plan);

	if (!code)
		code = draft_from_plan(w->c, plan, &d);
	json_decref(plan);
	if (code)
		return code;
	code = draft_sign_as(w->c, &d, &w->change.admin, &s);
	draft_deinit(&d);
	if (code)
		return code;
	code = rpc_call(w->c, "member.verify",
		json_pack("{s:o}", "snapshot", json_loadb((const char *)s.raw.data, s.raw.len, 0, NULL)), 0, &verdict);
	if (!code && view_read_rejection(verdict))
		code = out_fail_error(w->c, RPC_ERR_ADMIN_PROOF_INVALID, NULL, NULL,
			"this cluster does not accept the admin key: %s", view_read_rejection(verdict));
	json_decref(verdict);
	snapshot_deinit(&s);
	return code;
}

/* An approver that can no longer sign must not appear to work. */
static void check_expiry(struct watch *w)
{
	const struct admin_proof *proof = &w->change.admin.proof;
	wall_t now = cli_now();
	enum admin_state state = admin_state_at(proof, now);
	char at[RFC3339_SIZE];

	if (state == ADMIN_EXPIRED)
		w->doubts_key = true;
	if (state == ADMIN_EXPIRING && now.sec >= w->warn_at_sec) {
		out_note(w->c, "warning: the admin proof expires at %s; renew it and restart this approver",
			rfc3339_text(proof->valid_to, at));
		w->warn_at_sec = now.sec + WARN_SEC;
	}
}

/* A new system key invalidates the proof. */
static void check_system_key(struct watch *w)
{
	const char *fingerprint;
	json_t *id = reply_try(w->c, "node.id", NULL);

	if (!id) /* the round reports that */
		return;
	fingerprint = view_read_identity(id).cluster_fingerprint;
	if (!fingerprint)
		fingerprint = "-";
	w->doubts_key |= w->system_fingerprint[0] && strcmp(w->system_fingerprint, fingerprint) != 0;
	(void)snprintf(w->system_fingerprint, sizeof(w->system_fingerprint), "%s", fingerprint);
	json_decref(id);
}

/* A refused change ends the process only if its own key is at fault. systemd passes the files of a new key only to a
 * new process, and the unit starts one. */
static int run_checked_round(struct watch *w)
{
	int code;

	check_expiry(w);
	check_system_key(w);
	code = w->doubts_key ? check_key(w) : CLI_OK;
	if (code)
		return code;
	code = run_round(w);
	w->doubts_key = code == CLI_DATAERR;
	send_heartbeat(w, code == CLI_OK && !w->has_too_many);
	return code == CLI_DATAERR && w->count == 0 ? CLI_TEMPFAIL : code;
}

static int fetch_role(struct cli *c, bool *ret_adds_voters)
{
	struct view_invite invite;
	int code = invite_fetch(c, &invite);

	*ret_adds_voters = !invite.is_non_voting;
	invite_view_deinit(&invite);
	return code;
}

/* A lost quorum, a refused lockout and a restart of the daemon can pass. An expired admin proof does not. */
static bool may_continue(const struct watch *w, int code)
{
	if (w->is_done || w->is_futile)
		return false;
	return code == CLI_OK || code == CLI_FAILED || code == CLI_TEMPFAIL || code == CLI_UNAVAILABLE ||
	       code == CLI_IOERR;
}

static int run_rounds(struct watch *w, int poll_ms)
{
	int64_t ends_at = w->c->has_timeout ? cli_clock_ms() + w->c->timeout_ms : INT64_MAX;
	int pause_ms = POLL_MS;

	for (;;) {
		int code = run_checked_round(w);
		int64_t left_ms = ends_at - cli_clock_ms();

		if (!may_continue(w, code))
			return code;
		if (left_ms <= 0 && w->count == 0)
			return code;
		if (left_ms <= 0)
			return out_fail_error(w->c, RPC_ERR_TIMEOUT, "list the join requests: p2posctl member pending", NULL,
				"timed out waiting for %ld servers of the invitation to be members", w->count);
		pause_ms = code == CLI_OK ? poll_ms : 2 * pause_ms < PAUSE_MS_MAX ? 2 * pause_ms : PAUSE_MS_MAX;
		(void)fflush(stdout);
		cli_pause_ms(left_ms < pause_ms ? (int)left_ms : pause_ms);
	}
}

int invite_watch(struct cli *c)
{
	struct watch w = {.c = c};
	bool adds_voters = false;
	int code = read_options(&w);

	c->yes = true;
	if (!code)
		code = fetch_role(c, &adds_voters);
	if (!code) {
		code = check_key(&w);
		send_heartbeat(&w, false); /* also for a bad key, so that the node reports it */
	}
	if (!code && adds_voters)
		code = admin_require_full(c, &w.change.admin);
	if (!code) {
		out_note(c, "Watching invitation %s.", cli_value(c, "invite"));
		code = run_rounds(&w, w.count > 0 && !adds_voters ? FAST_POLL_MS : POLL_MS);
	}
	change_deinit(&w.change);
	return code;
}
