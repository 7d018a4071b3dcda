/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/admin/change.h"

#include <string.h>
#include <strings.h>

#include "cli/admin/unverified.h"
#include "cli/cmd/admin/sign.h"
#include "cli/query.h"
#include "cli/rpc.h"
#include "cli/ui/description.h"
#include "cli/ui/out.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/view/operation.h"

#define RETRY     (-1) /* in place of an exit code */
#define SETTLE_MS 3000 /* after a conflict, the members that the other change has added get this long to connect */
#define PAUSE_MS  100  /* the longest pause between two attempts */
/* Attempts without a quorum. Two of them outlast the wait of a voter that has lost its database. */
#define OUTAGES_MAX 2

struct run {
	struct cli *c;
	struct change *change;
	json_t *params; /* of member.plan; NULL while each attempt chooses them */
	unsigned attempts, outages;
	int64_t retries_end_at, settles_at; /* 0 before the first conflict */
	json_t *approved;                   /* the plan that the operator has seen */
	json_t *superseded;                 /* the hash of a snapshot that can no longer be confirmed */
	bool has_applied;                   /* an attempt has changed the node's snapshot */
	json_t *result;
};

/* ---- plans ---- */

/* Returns NULL if the plan would create the first snapshot. */
static json_t *find_base_hash(const json_t *plan)
{
	return view_read_plan(plan).base_hash;
}

static bool is_changed(const json_t *plan)
{
	return view_read_change(plan) != VIEW_UNCHANGED;
}

static bool is_subset(const json_t *ids, const json_t *of_ids)
{
	json_t *known = json_object(), *id;
	bool has_all = true;
	size_t i;

	json_array_foreach (of_ids, i, id)
		json_object_set(known, json_string_value(id), json_true());
	json_array_foreach (ids, i, id)
		has_all &= json_object_get(known, json_string_value(id)) != NULL;
	json_decref(known);
	return has_all;
}

/* A node without a snapshot asks its peers for one before it plans a first one. */
static int request_plan(struct cli *c, json_t *params, json_t **ret)
{
	struct view_plan plan;
	char reason[32];
	json_t *synced = NULL;
	int code = query_plan(c, json_incref(params), ret, &plan);

	if (code || plan.base_hash || rpc_try(c, "member.sync", NULL, 0, &synced, reason))
		return code;
	if (view_read_change(synced) == VIEW_CHANGED) {
		json_decref(*ret);
		*ret = NULL;
		code = query_plan(c, json_incref(params), ret, &plan);
	}
	json_decref(synced);
	return code;
}

/* Replaces names and selectors by the peers that they have matched. After a conflict, they could match others. */
static void pin_peers(json_t *params, const char *key, json_t *matched)
{
	json_t *ids, *word;
	struct peer_id peer;
	size_t i;

	if (!json_object_get(params, key))
		return;
	ids = json_object();
	json_array_foreach (matched, i, word)
		json_object_set(ids, json_string_value(word), word);
	json_array_foreach (json_object_get(params, key), i, word)
		if (peer_id_parse(bytes_str(json_string_value(word)), &peer) == 0)
			json_object_set(ids, json_string_value(word), word);
	json_object_set_new(params, key, json_array());
	for (void *at = json_object_iter(ids); at; at = json_object_iter_next(ids, at))
		json_array_append(json_object_get(params, key), json_object_iter_value(at));
	json_decref(ids);
}

/* A snapshot that loses a conflict still uses up the join requests, from which the daemon has taken the roles. */
static void pin_roles(json_t *params, json_t *non_voting)
{
	if (json_object_get(params, "add_non_voting"))
		pin_peers(params, "add_non_voting", non_voting);
	else if (json_object_get(params, "add") && json_array_size(non_voting) > 0)
		json_object_set(params, "add_non_voting", non_voting);
}

static void pin_tags(json_t *params, json_t *added_tags)
{
	if (json_object_size(added_tags) > 0)
		json_object_set(params, "added_tags", added_tags);
}

/* Returns whether the operator has seen every part of the plan. */
static bool is_covered(const json_t *plan, const json_t *approved)
{
	const struct view_plan p = view_read_plan(plan), a = view_read_plan(approved);

	return is_subset(p.added, a.added) && is_subset(p.added_non_voting, a.added_non_voting) &&
	       is_subset(p.removed, a.removed) && is_subset(p.promoted, a.promoted) &&
	       is_subset(p.demoted, a.demoted) &&
	       (json_array_size(p.description_changes) == 0 ||
		       json_equal(p.description_changes, a.description_changes));
}

/* ---- retries ---- */

static bool has_attempts_left(const struct run *r)
{
	if (r->attempts >= CHANGE_ATTEMPTS_MAX)
		return false;
	return r->retries_end_at == 0 || cli_clock_ms() < r->retries_end_at;
}

static bool is_rollback(const struct run *r)
{
	return r->change->is_renewal || json_object_get(r->change->params, "rollback") != NULL;
}

static bool may_retry(const struct run *r)
{
	if (cli_given(r->c, "expect-hash"))
		return false;
	/* A complete list of members would undo the change that came first. */
	if (json_object_get(r->change->params, "set") || is_rollback(r))
		return false;
	return has_attempts_left(r);
}

static bool has_detail(const struct rpc_reply *error, const char *detail)
{
	return view_is_same(view_read_publish_error(error->data).detail, detail);
}

static int note_conflict(struct run *r)
{
	if (r->retries_end_at == 0)
		r->retries_end_at = cli_clock_ms() + CHANGE_RETRY_MS;
	r->settles_at = cli_clock_ms() + SETTLE_MS;
	return RETRY;
}

static bool is_settling(const struct run *r)
{
	return may_retry(r) && cli_clock_ms() < r->settles_at;
}

/* The choice may depend on the membership, as the remaining uses of an invitation do. It is therefore valid only for
 * the snapshot that the node had before it. */
static int choose_and_plan(struct run *r, json_t **ret_plan)
{
	json_t *before = NULL, *params = NULL;
	struct view_export current;
	int code = query_export(r->c, &before, &current);

	if (!code)
		code = r->change->choose_params(r->c, &params);
	if (!code)
		code = request_plan(r->c, params, ret_plan);
	if (!code && !view_is_same(current.hash, json_string_value(find_base_hash(*ret_plan))))
		code = has_attempts_left(r)
			       ? note_conflict(r)
			       : out_fail_error(r->c, RPC_ERR_SNAPSHOT_STALE, NULL, NULL, "the membership keeps changing");
	json_decref(before);
	json_decref(params);
	return code;
}

static int make_plan(struct run *r, json_t **ret_plan)
{
	json_t *params = r->params;
	struct view_plan plan;
	int code;

	if (!params)
		return choose_and_plan(r, ret_plan);
	code = request_plan(r->c, params, ret_plan);
	if (code || !is_changed(*ret_plan))
		return code;
	plan = view_read_plan(*ret_plan);
	pin_peers(params, "add", plan.added);
	pin_roles(params, plan.added_non_voting);
	pin_tags(params, plan.added_tags);
	pin_peers(params, "promote", plan.promoted);
	pin_peers(params, "demote", plan.demoted);
	pin_peers(params, "remove", plan.removed);
	return 0;
}

/* ---- nothing to change ---- */

static bool has_key(const struct cli *c)
{
	return cli_given(c, "admin-key") || cli_given(c, "signer");
}

static int accept_unchanged(struct run *r, const json_t *plan, json_t *take_result)
{
	r->result = take_result;
	json_object_set_new(r->result, "changed", json_boolean(r->has_applied));
	json_object_set(r->result, "members", json_object_get(plan, "members"));
	return CLI_OK;
}

static int accept_unconfirmed(struct run *r, const json_t *plan, const char *because)
{
	return accept_unchanged(r, plan,
		json_pack("{s:b, s:b, s:s, s:[], s:[]}", "applied", 1, "confirmed", 0, "unconfirmed_because", because,
			"pushed", "failed"));
}

static int handle_confirm_error(struct run *r, const json_t *plan, const struct rpc_reply *error)
{
	bool is_superseded = has_detail(error, "superseded");
	bool is_conflict = error->code == RPC_ERR_SNAPSHOT_STALE || has_detail(error, "conflict") || is_superseded;

	if (is_superseded) {
		json_decref(r->superseded);
		r->superseded = json_incref(find_base_hash(plan));
	}
	if (is_conflict && has_attempts_left(r))
		return note_conflict(r);
	if (error->code == RPC_ERR_UNCONFIRMED && !is_conflict && cli_given(r->c, "force"))
		return accept_unconfirmed(r, plan,
			has_detail(error, "dated_ahead") ? "another node has a future-dated snapshot"
							 : "no quorum has answered");
	return is_settling(r) ? RETRY : rpc_fail(r->c, error);
}

/* The node's snapshot has the requested members, but it may be outdated, or left over from an interrupted change. */
static int confirm_current(struct run *r, const json_t *plan)
{
	struct rpc_reply reply;
	int code = rpc_call_for_reply(r->c, "member.confirm", json_pack("{s:O*}", "expect_hash", find_base_hash(plan)),
		CHANGE_PUBLISH_MS, &reply);

	if (code)
		return code;
	if (reply.kind == RPC_REPLY_RESULT)
		code = accept_unchanged(r, plan, json_incref(reply.result));
	else
		code = handle_confirm_error(r, plan, &reply);
	rpc_reply_deinit(&reply);
	return code;
}

/* ---- publishing ---- */

static json_t *repeat_params(const struct change *change)
{
	const struct view_plan plan = view_read_plan(change->published);
	json_t *params = json_pack("{s:O, s:O}", "add", plan.added, "remove", plan.removed);

	pin_roles(params, plan.added_non_voting);
	pin_tags(params, plan.added_tags);
	return params;
}

static void note_applied(struct run *r, json_t *plan)
{
	r->has_applied = true;
	if (!is_changed(plan))
		return;
	/* No prompt has shown them. The standard output of the older commands stays as their scripts know it. */
	if (r->c->yes && !r->c->json && !r->c->field && !r->c->quiet)
		description_show_changes(r->change->needs_full_admin ? stdout : stderr, plan, "description_changes");
	json_decref(r->change->published);
	r->change->published = json_incref(plan);
	/* These servers have no open request any more, so a new choice would omit them if this snapshot loses. */
	if (!r->params)
		r->params = repeat_params(r->change);
}

static int handle_publish_error(struct run *r, const json_t *snapshot, const struct rpc_reply *error)
{
	int code = 0;

	switch (error->code) {
	case RPC_ERR_UNCONFIRMED:
		if (has_detail(error, "dated_ahead") || has_detail(error, "key_change"))
			break;
		r->outages += has_detail(error, "no_quorum") || has_detail(error, "no_voters");
		if (r->outages < OUTAGES_MAX && may_retry(r))
			return note_conflict(r);
		break;
	case RPC_ERR_SNAPSHOT_STALE:
		if (may_retry(r))
			return note_conflict(r);
		break;
	case RPC_ERR_NO_QUORUM:
	case RPC_ERR_WOULD_LOCK_OUT:
	case RPC_ERR_LEASES_AT_RISK:
		if (is_settling(r))
			return RETRY;
		break;
	default: break;
	}
	if (error->code == RPC_ERR_SNAPSHOT_STALE)
		code = change_check_base(r->c, snapshot, "run the command again to start from the current membership");
	return code ? code : rpc_fail(r->c, error);
}

static int publish(struct run *r, json_t *plan, const struct snapshot *s)
{
	const char *expected = cli_value(r->c, "expect-hash");
	json_t *snapshot = json_loadb((const char *)s->raw.data, s->raw.len, 0, NULL);
	json_t *params = json_pack("{s:O, s:b, s:s*}", "snapshot", snapshot, "force", cli_given(r->c, "force"),
		"expect_hash", expected ? expected : json_string_value(find_base_hash(plan)));
	struct rpc_reply reply;
	int code = rpc_call_for_reply(r->c, "member.publish", params, CHANGE_PUBLISH_MS, &reply);

	if (!code) {
		if (reply.kind == RPC_REPLY_RESULT || view_read_publish_error(reply.data).is_applied)
			note_applied(r, plan);
		if (reply.kind == RPC_REPLY_RESULT)
			r->result = json_incref(reply.result);
		else
			code = handle_publish_error(r, snapshot, &reply);
		rpc_reply_deinit(&reply);
	}
	json_decref(snapshot);
	return code;
}

static int review(struct run *r, json_t *plan)
{
	const bool lacks_quorum = change_find_warning(plan, "no_quorum") && !cli_given(r->c, "force");
	bool is_approved = r->approved && is_covered(plan, r->approved);
	int code;

	if (!has_key(r->c))
		return out_fail_error(r->c, RPC_ERR_ADMIN_KEY_MISSING, "specify the key file: --admin-key @FILE", NULL,
			"signing requires the admin key");
	if ((lacks_quorum || change_is_lockout(r->c, plan)) && is_settling(r))
		return RETRY;
	if (lacks_quorum)
		return out_fail_error(r->c, RPC_ERR_NO_QUORUM,
			"try again when enough voters are online; see which are not: p2posctl explain", NULL,
			r->has_applied ? "the change is not confirmed: this node has no quorum"
				       : "nothing was changed: this node has no quorum");
	code = r->change->typed && !is_approved ? unverified_refuse(r->c, r->change->typed, plan) : 0;
	if (!code)
		code = change_review(r->c, plan, is_approved);
	if (!code && !is_approved) {
		json_decref(r->approved);
		r->approved = json_incref(plan);
	}
	return code;
}

/* Finds out whether the same members need a new snapshot. */
static int check_renewal(struct run *r, const json_t *plan, const struct draft *d, bool *ret)
{
	const struct admin_proof *proof = &r->change->admin.proof;
	int code;

	*ret = json_equal(r->superseded, find_base_hash(plan));
	*ret |= r->change->is_renewal && !has_key(r->c); /* only the key can tell; the review asks for it */
	if (*ret || !has_key(r->c) || !is_rollback(r))
		return 0;
	/* `member re-sign` puts the members under another proof. With --force, it resets blocked lease voters. */
	code = draft_read_admin(r->c, d, &r->change->admin);
	*ret = cli_given(r->c, "force") || !d->has_snapshot ||
	       memcmp(d->snapshot.proof.sig.at, proof->sig.at, sizeof(proof->sig.at)) != 0 ||
	       reset_is_revoked(&d->snapshot.reset, &proof->peer); /* the signing step refuses that */
	return code;
}

static int carry_out(struct run *r, json_t *plan, const struct draft *d)
{
	bool needs_snapshot = is_changed(plan);
	int code = needs_snapshot ? 0 : check_renewal(r, plan, d, &needs_snapshot);
	struct snapshot s;

	if (code)
		return code;
	if (!needs_snapshot)
		return confirm_current(r, plan);
	code = review(r, plan);
	if (!code && r->change->needs_full_admin)
		code = draft_read_admin(r->c, d, &r->change->admin);
	if (!code && r->change->needs_full_admin)
		code = admin_require_full(r->c, &r->change->admin);
	if (!code)
		code = draft_sign_as(r->c, d, &r->change->admin, &s);
	if (code)
		return code;
	code = publish(r, plan, &s);
	snapshot_deinit(&s);
	return code;
}

static void note_kept(const struct cli *c, const json_t *plan)
{
	char who[OUT_WHO_SIZE];

	for (size_t i = 0; i < json_array_size(json_object_get(plan, "kept")); i++)
		out_note(c, "%s is not removed, because it is a candidate of a service that is down",
			out_who_at(c, plan, "kept", i, who));
}

/* The daemon compares --expect-hash when it publishes, which a dry run never asks for. */
static int check_expected_hash(const struct run *r, const json_t *plan)
{
	const char *expected = cli_value(r->c, "expect-hash"), *current = json_string_value(find_base_hash(plan));

	if (!expected || strcasecmp(expected, current ? current : "") == 0)
		return 0;
	if (!is_changed(plan) && !is_rollback(r) && !json_object_get(r->params, "snapshot"))
		return 0; /* nothing would be published */
	return out_fail_error(r->c, RPC_ERR_SNAPSHOT_STALE, NULL, json_pack("{s:s?}", "current_hash", current),
		"the current snapshot is not the expected one");
}

static int attempt(struct run *r)
{
	json_t *plan = NULL;
	struct draft d;
	int code;

	r->attempts++;
	code = make_plan(r, &plan);
	if (!code && r->change->ret_plan) {
		json_decref(*r->change->ret_plan);
		*r->change->ret_plan = json_incref(plan);
	}
	if (!code && r->attempts == 1)
		note_kept(r->c, plan);
	if (!code && cli_given(r->c, "dry-run"))
		code = check_expected_hash(r, plan);
	if (!code && cli_given(r->c, "dry-run")) {
		r->result = plan;
		return CLI_OK;
	}
	if (!code)
		code = draft_from_plan(r->c, plan, &d);
	if (!code) {
		code = carry_out(r, plan, &d);
		draft_deinit(&d);
	}
	json_decref(plan);
	return code;
}

static void forget_peers(struct change *change)
{
	json_decref(change->published);
	change->published = NULL;
}

int change_apply(struct cli *c, struct change *change, json_t **ret_result)
{
	struct run r = {.c = c, .change = change, .params = json_incref(change->params)};
	int code;

	if (change->is_unfinished && !r.params)
		r.params = repeat_params(change);
	else
		forget_peers(change);
	while ((code = attempt(&r)) == RETRY)
		cli_pause_ms((int)rng_below(c->rng, PAUSE_MS));
	change->is_unfinished = change->published && (code == CLI_TEMPFAIL || code == CLI_UNAVAILABLE);
	json_decref(r.params);
	json_decref(r.approved);
	json_decref(r.superseded);
	*ret_result = r.result;
	return code;
}

void change_deinit(struct change *change)
{
	json_decref(change->params);
	json_decref(change->typed);
	admin_deinit(&change->admin);
	forget_peers(change);
}
