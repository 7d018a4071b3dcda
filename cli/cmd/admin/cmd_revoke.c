/* SPDX-License-Identifier: Apache-2.0 */
/* admin list, admin revoke: list the known admins, and revoke an admin key before its proof expires.
 *
 * proto/trust/revocation.h selects the standing snapshot and signs the revocation. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli/admin/history.h"
#include "cli/admin/peer_select.h"
#include "cli/admin/trust.h"
#include "cli/cmd.h"
#include "cli/cmd/admin/change.h"
#include "cli/cmd/admin/confirm.h"
#include "cli/cmd/admin/sign.h"
#include "cli/local/secret.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/base/timestamp.h"
#include "proto/trust/revocation.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/trust/admin_record.h"
#include "proto/view/operation.h"
#include "proto/view/peer.h"

#define ATTEMPTS_MAX 32 /* each is lost to one concurrent revocation; then the command fails */
#define RETRY        (-1)
#define EVENTS_MAX   1000 /* of the timeline; an earlier state counts as unknown */
#define ZONE_AHEAD_MAX_MS (INT64_C(14) * 3600000) /* no time zone is further ahead of UTC */
#define CHANGE_NAME       "the revocation"

/* The state of one attempt. */
struct revoke_command {
	const struct key_pair *system;
	struct revocation revocation;
	struct snapshot current, standing;
	json_t *history_reply;
	struct view_history history;
	struct peer_id *revoked_ids;
	json_t *voided;  /* the snapshots that the revocation voids */
	json_t *plan;    /* the result of member.plan for the standing snapshot */
	bool is_ordered; /* by the voters; otherwise it overrides them */
	bool is_key_stored, is_healthy;
};

/* ---- admin list ---- */

static json_t *find_or_add_admin(json_t *admins, const char *id)
{
	json_t *a;
	size_t i;

	json_array_foreach(admins, i, a)
		if (strcmp(out_text(a, "peer_id"), id) == 0)
			return a;
	a = json_pack("{s:s,s:i,s:n,s:b,s:b,s:n,s:s}", "peer_id", id, "lists", 0, "last_issued_at", "in_force", 0,
		"revoked", 0, "valid_to", "state", "unknown");
	json_array_append_new(admins, a);
	return a;
}

static void mark_revoked(json_t *admin)
{
	json_object_set_new(admin, "revoked", json_true());
	json_object_set_new(admin, "state", json_string(admin_state_name(ADMIN_REVOKED)));
}

/* Collects the issuers in the history, the admins in the record, and the revoked admins. */
static json_t *collect_admins(const struct revoke_command *v)
{
	const struct snapshot *current = &v->current;
	json_t *admins = json_array(), *a;
	char id[PEER_ID_TEXT_SIZE];
	struct peer_id peer;
	const char *name;
	const json_t *l;
	size_t i;

	json_array_foreach (v->history.snapshots, i, l) {
		a = find_or_add_admin(admins, view_get_history_entry(&v->history, i).issuer);
		if (json_is_null(json_object_get(a, "last_issued_at")))
			json_object_set(a, "last_issued_at", json_object_get(l, "issued_at"));
		json_object_set_new(a, "lists", json_integer(json_integer_value(json_object_get(a, "lists")) + 1));
	}
	json_object_set_new(find_or_add_admin(admins, peer_id_text(&current->issuer, id)), "in_force", json_true());
	json_array_foreach (v->history.admins, i, a)
		json_object_update(find_or_add_admin(admins, out_text(a, "peer_id")), a);
	for (i = 0; reset_revoked_at(&current->reset, i, &peer); i++)
		mark_revoked(find_or_add_admin(admins, peer_id_text(&peer, id)));
	json_array_foreach (v->history.revoked, i, l)
		mark_revoked(find_or_add_admin(admins, json_string_value(l)));
	json_object_foreach (json_object_get(current->granted, "admins"), name, a)
		json_object_set_new(find_or_add_admin(admins, json_string_value(a)), "name", json_string(name));
	return admins;
}

static int fetch_history(struct cli *c, struct revoke_command *v)
{
	struct view_error error;
	json_t *r;
	int code = rpc_call(c, "member.export", NULL, 0, &r);

	if (!code)
		code = history_parse(c, r, &v->current);
	if (!code)
		code = history_list_all(c, true, &v->history_reply);
	if (!code && view_decode_history(v->history_reply, &v->history, &error))
		code = reply_fail(c, "member.history", &error);
	return code;
}

static void release_history(struct revoke_command *v)
{
	snapshot_deinit(&v->current);
	json_decref(v->history_reply);
}

static const char *describe_state(const char *name)
{
	static const char *const texts[] = {[ADMIN_REVOKED] = "revoked", [ADMIN_VALID] = "can sign",
		[ADMIN_EXPIRING] = "can sign, expires soon", [ADMIN_NOT_YET_VALID] = "not valid yet",
		[ADMIN_EXPIRED] = "expired", [ADMIN_UNTRUSTED] = "system key not trusted"};

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		if (strcmp(name, admin_state_name((enum admin_state)i)) == 0)
			return texts[i];
	return "proof unknown";
}

static void print_admins(struct cli *c, json_t *r)
{
	const json_t *a;
	size_t i;

	(void)c;
	printf("%-52s  %5s  %-30s  %-10s  %s\n", "ADMIN", "LISTS", "LAST SIGNED", "EXPIRES", "STATE");
	json_array_foreach(json_object_get(r, "admins"), i, a) {
		const char *last = json_string_value(json_object_get(a, "last_issued_at"));
		const char *expiry = json_string_value(json_object_get(a, "valid_to"));
		const char *name = json_string_value(json_object_get(a, "name"));

		printf("%-52s  %5lld  %-30s  %-10.10s  %s%s%s%s%s\n", out_text(a, "peer_id"),
			(long long)json_integer_value(json_object_get(a, "lists")), last ? last : "-",
			expiry ? expiry : "-", describe_state(out_text(a, "state")),
			strcmp(out_text(a, "role"), ADMIN_ROLE_APPROVER) == 0 ? ", approver only" : "",
			json_is_true(json_object_get(a, "in_force")) ? ", signed the current snapshot" : "",
			name ? "; " : "", name ? name : "");
	}
}

int cmd_admin_list(struct cli *c)
{
	struct revoke_command v = {0};
	int code = fetch_history(c, &v);

	if (!code)
		code = out_result(c, json_pack("{s:o}", "admins", collect_admins(&v)), CLI_OK, print_admins);
	release_history(&v);
	return code;
}

/* ---- admin revoke ---- */

static bool is_listed(const json_t *admins, const char *id)
{
	for (size_t i = 0; i < json_array_size(admins); i++)
		if (strcmp(view_read_peer(json_array_get(admins, i)).id, id) == 0)
			return true;
	return false;
}

/* A revocation does not remove a member. A node key can have an admin proof too, even one that was never used. */
static int check_member(struct cli *c, const json_t *admins, const struct peer_id *member)
{
	char id[PEER_ID_TEXT_SIZE], hint[256];

	(void)peer_id_text(member, id);
	if (is_listed(admins, id) || cli_given(c, "force")) {
		out_note(c, "warning: %s is also a server, and stays a member", id);
		return 0;
	}
	(void)snprintf(hint, sizeof(hint), "to remove the server: p2posctl member remove %s --admin-key @admin.key", id);
	return out_fail(c, CLI_FAILED, hint, "nothing was changed: %s is a server, not a known admin", id);
}

/* It is no reason to refuse: a stolen key must be revoked, and the system key can appoint the next admin. */
static void warn_of_last_admin(struct cli *c, const struct view_history *history, const char *revoked)
{
	if (!view_has_other_admin(history, revoked))
		out_note(c, "warning: this node knows no other admin that can sign; if there is none, create one with "
			    "the system key and 'admin new'");
}

/* An ID that only a revocation names may itself be mistyped, so it must not make a full ID look wrong. */
static int resolve_argument(struct cli *c, const json_t *admins, json_t **ret_ids)
{
	const bool is_full = peer_id_parse(bytes_str(c->argv[0]), &(struct peer_id){0}) == 0;
	json_t *seen = json_array(), *a;
	size_t i;
	int code;

	json_array_foreach (admins, i, a)
		if (!is_full || out_number(a, "lists") > 0 || json_is_string(json_object_get(a, "valid_to")) ||
			!json_is_true(json_object_get(a, "revoked")))
			json_array_append(seen, a);
	code = peer_select_from(c, seen, ret_ids);
	json_decref(seen);
	return code;
}

static int select_admin(struct cli *c, struct revoke_command *v)
{
	json_t *admins = collect_admins(v), *ids = NULL;
	int code = resolve_argument(c, admins, &ids);
	char id[PEER_ID_TEXT_SIZE];
	struct peer_id system;

	if (!code && peer_id_parse(bytes_str(json_string_value(json_array_get(ids, 0))), &v->revocation.admin))
		code = out_fail(c, CLI_USAGE, "give the full peer ID, or list the known admins: p2posctl admin list",
			"'%s' is not an admin known to this node", c->argv[0]);
	key_pair_peer_id(v->system, &system);
	if (!code && peer_id_eq(&system, &v->revocation.admin) && !is_listed(admins, peer_id_text(&system, id)))
		code = out_fail(c, CLI_USAGE, "give the full peer ID, or list the known admins: p2posctl admin list",
			"'%s' is the system key, not an admin", c->argv[0]);
	if (!code && snapshot_has_member(&v->current, &v->revocation.admin))
		code = check_member(c, admins, &v->revocation.admin);
	else if (!code && !is_listed(admins, peer_id_text(&v->revocation.admin, id)))
		out_note(c, "warning: this node has never seen the admin %s; check that it is the right ID", id);
	if (!code)
		warn_of_last_admin(c, &v->history, peer_id_text(&v->revocation.admin, id));
	json_decref(ids);
	json_decref(admins);
	return code;
}

static bool parse_entry(const struct view_history *history, size_t i, struct revocation_entry *ret)
{
	const struct view_history_entry entry = view_get_history_entry(history, i);
	struct snapshot_stamp stamp;

	if (peer_id_parse(bytes_str(entry.issuer), &ret->issuer) ||
		!history_parse_stamp(json_array_get(history->snapshots, i), &stamp))
		return false;
	ret->issued_at = stamp.issued_at;
	ret->is_revoked = entry.is_revoked;
	memcpy(ret->hash, stamp.hash, SNAPSHOT_HASH_BYTES);
	return true;
}

/* Unreadable entries are removed from the JSON array, so that both arrays have the same indices. */
static void parse_history(struct revoke_command *v)
{
	struct revocation *r = &v->revocation;

	r->history = xcalloc(json_array_size(v->history.snapshots) + 1, sizeof(*r->history));
	while (r->history_count < json_array_size(v->history.snapshots))
		if (parse_entry(&v->history, r->history_count, &r->history[r->history_count]))
			r->history_count++;
		else
			json_array_remove(v->history.snapshots, r->history_count);
}

static void parse_revoked(struct revoke_command *v)
{
	struct revocation *r = &v->revocation;
	const json_t *id;
	size_t i;

	if (json_array_size(v->history.revoked) == 0) /* also on a node without system_pubkey, which keeps no set */
		return;
	r->revoked = v->revoked_ids = xcalloc(json_array_size(v->history.revoked), sizeof(*v->revoked_ids));
	json_array_foreach (v->history.revoked, i, id)
		if (!peer_id_parse(bytes_str(json_string_value(id)), &v->revoked_ids[r->revoked_count]))
			r->revoked_count++;
}

static json_t *list_voided(const struct revoke_command *v)
{
	json_t *voided = json_array();

	for (size_t i = 0; i < v->revocation.history_count; i++)
		if (v->revocation.history[i].is_voided)
			json_array_append(voided, json_array_get(v->history.snapshots, i));
	return voided;
}

static int sign_revocation(struct cli *c, struct revoke_command *v)
{
	switch (revocation_sign(&v->revocation, v->system, &v->standing)) {
	case REVOCATION_TOO_MANY_ADMINS:
		return out_fail(c, CLI_FAILED, NULL,
			"cannot revoke another admin: the limit of %zu revoked admins is reached",
			revocation_get_limit(&v->revocation));
	case REVOCATION_TOO_LARGE:
		return out_fail(c, CLI_DATAERR, NULL, "the snapshot is too large to include the revocation");
	case REVOCATION_SIGNED: break;
	}
	return 0;
}

static json_t *describe_snapshot(const struct snapshot *s)
{
	char at[RFC3339_SIZE], id[PEER_ID_TEXT_SIZE];

	return json_pack("{s:s,s:s,s:I}", "issued_at", rfc3339_text(s->issued_at, at), "issuer_peer_id",
		peer_id_text(&s->issuer, id), "members", (json_int_t)s->member_count);
}

/* Describes the revocation, for the confirmation prompt and for --dry-run. */
static void print_plan(FILE *to, const struct revoke_command *v)
{
	bool stays = memcmp(v->standing.hash, v->current.hash, sizeof(v->current.hash)) == 0;
	char at[RFC3339_SIZE], id[PEER_ID_TEXT_SIZE];
	struct buf advice = BUF_INIT;
	const json_t *l;
	size_t i;

	fprintf(to, "Cluster %s: nodes will reject new snapshots signed by %s\n",
		v->current.cluster_id, peer_id_text(&v->revocation.admin, id));
	json_array_foreach(v->voided, i, l)
		fprintf(to, "  void    %s  %.12s  %lld members\n", out_text(l, "issued_at"), out_text(l, "hash"),
			(long long)json_integer_value(json_object_get(l, "members")));
	fprintf(to, "  %-7s %s  by %s\n", stays ? "stays" : "returns", rfc3339_text(v->standing.issued_at, at),
		peer_id_text(&v->standing.issuer, id));
	change_show_effect(to, v->plan);
	if (v->revocation.may_keep_changes)
		(void)fputs(hint_put(&advice, "Another admin built on earlier snapshots of this admin, so those changes "
			"remain. Review them: p2posctl member log\n"), to);
	buf_deinit(&advice);
}

static int confirm_revocation(struct cli *c, const struct revoke_command *v)
{
	/* Even with --yes, the operator must see how much of the thief's work --since undoes. */
	if (!c->json && !c->quiet && (!c->yes || cli_given(c, "since")))
		print_plan(stderr, v);
	return c->yes ? 0 : out_require_consent(c, "Revoke? [y/N]");
}

static void print_already_revoked(struct cli *c, json_t *r)
{
	(void)c;
	printf("nothing to change: %s is already revoked, and the current snapshot is not affected\n",
		out_text(r, "peer_id"));
}

/* Returns whether another reset with the same number has reached the node first. */
static bool was_overtaken(const struct rpc_reply *reply)
{
	if (reply->kind == RPC_REPLY_RESULT)
		return view_read_change(reply->result) != VIEW_CHANGED;
	if (reply->code == RPC_ERR_SNAPSHOT_STALE)
		return true;
	return view_is_same(view_read_publish_error(reply->data).detail, snapshot_reason_name(SNAPSHOT_ISSUER_REVOKED));
}

/* The key goes first, so that its thief cannot delay the revocation with further changes. */
static int revoke_key(struct cli *c, struct revoke_command *v)
{
	const struct reset reset = revocation_sign_key(&v->revocation, v->system);
	json_t *resets = json_array();
	struct buf text = BUF_INIT;
	struct rpc_reply reply;
	int code;

	(void)reset_print(&text, &reset); /* the buffer has no maximum */
	if (!revocation_is_known(&v->revocation))
		json_array_append_new(resets, json_string(buf_cstr(&text)));
	buf_deinit(&text);
	code = rpc_call_for_reply(c, "member.add_revocations", json_pack("{s:o}", "resets", resets),
		CHANGE_PUBLISH_MS, &reply);
	if (code)
		return code;
	if (reply.kind == RPC_REPLY_RESULT)
		v->is_key_stored =
			view_read_change(reply.result) == VIEW_CHANGED || revocation_is_known(&v->revocation);
	else
		code = rpc_fail(c, &reply);
	rpc_reply_deinit(&reply);
	return code;
}

static int report_published(struct cli *c, json_t *result)
{
	int code = confirm_require(c, CHANGE_NAME, result);

	return code ? code : publish_show_result(c, json_incref(result));
}

/* An earlier run may have ended without a confirmation. */
static int report_already_revoked(struct cli *c, const char *id)
{
	int code = cli_given(c, "dry-run") ? 0 : confirm_require(c, CHANGE_NAME, NULL);

	return code ? code
		    : out_result(c, json_pack("{s:b,s:s}", "changed", 0, "peer_id", id), CLI_OK, print_already_revoked);
}

static int publish_revocation(struct cli *c, const struct revoke_command *v, const char *standing_hash)
{
	json_t *snapshot = json_loadb((const char *)v->standing.raw.data, v->standing.raw.len, 0, NULL);
	struct rpc_reply reply;
	int code = rpc_call_for_reply(c, "member.publish",
		json_pack("{s:o,s:b,s:s*}", "snapshot", snapshot, "force", !v->is_ordered, "expect_hash",
			v->is_ordered ? standing_hash : NULL),
		CHANGE_PUBLISH_MS, &reply);

	if (code)
		return code;
	if (was_overtaken(&reply))
		code = RETRY;
	else if (reply.kind == RPC_REPLY_RESULT)
		code = report_published(c, reply.result);
	else if (reply.code == RPC_ERR_UNCONFIRMED && v->is_key_stored)
		code = confirm_fail(c, CHANGE_NAME, view_read_publish_error(reply.data).detail, reply.message);
	else
		code = rpc_fail(c, &reply);
	rpc_reply_deinit(&reply);
	return code;
}

static int fail_without_snapshot(struct cli *c, const char *which)
{
	return out_fail(c, CLI_FAILED,
		"have another admin sign the membership first: p2posctl member re-sign --admin-key @admin.key",
		"no valid snapshot would remain: the revocation would void every snapshot %s", which);
}

/* Is the last change of state in that period one to healthy? `since` may be NULL. */
static bool became_healthy(struct cli *c, const char *since, const char *until)
{
	json_t *reply = reply_try(
		c, "timeline.get", json_pack("{s:s*,s:s,s:i}", "since", since, "until", until, "limit", EVENTS_MAX));
	const bool is_healthy = view_ends_healthy(reply);

	json_decref(reply);
	return is_healthy;
}

/* A node that returns is healthy just before it fetches the newest snapshot, although it has missed the others. */
static bool was_healthy_throughout(struct cli *c, wall_t issued_at, const char *accepted_at)
{
	char since[RFC3339_SIZE], until[RFC3339_SIZE];
	wall_t at;

	if (!accepted_at || rfc3339_parse(bytes_str(accepted_at), &at))
		return false;
	(void)rfc3339_text(wall_add_ns(at, -1), until);
	return became_healthy(c, NULL, until) && !became_healthy(c, rfc3339_text(issued_at, since), until);
}

static int check_evidence(struct cli *c, const struct revoke_command *v)
{
	const size_t index = revocation_find_first_undone(&v->revocation);
	const struct view_history_entry first = view_get_history_entry(&v->history, index);
	struct revocation_evidence evidence = {
		.was_healthy = was_healthy_throughout(c, v->revocation.history[index].issued_at, first.accepted_at),
		.was_published_here = first.is_local,
		.reaches_voters = view_read_plan(v->plan).stays_healthy};
	char at[RFC3339_SIZE];
	struct snapshot s;
	int code = history_fetch(c, first.hash, &s);

	if (code)
		return code;
	evidence.chain = s.chain;
	snapshot_deinit(&s);
	if (revocation_has_evidence(&v->revocation, &evidence))
		return 0;
	return out_fail(c, CLI_FAILED, "revoke on a member that was healthy at that time; to risk it: --force",
		"nothing was changed: this node may have missed confirmed changes between %s and the --since time, "
		"and the revocation would undo them",
		rfc3339_text(v->standing.issued_at, at));
}

static int refuse_since(struct cli *c, wall_t since, const char *why)
{
	char read[RFC3339_SIZE], now[RFC3339_SIZE];

	return out_fail(c, CLI_USAGE,
		"give an age such as 2h, or a past time with its zone such as 2026-11-20T02:00+01:00",
		"nothing was changed: --since '%s' %s; it was read as %s, and it is now %s", cli_value(c, "since"), why,
		rfc3339_text(since, read), rfc3339_text((wall_t){cli_now().sec, 0}, now));
}

/* A time without a zone is read as UTC, but the user may have read it from a clock in any zone. */
static int check_zone(struct cli *c, const struct revocation *r)
{
	const char *given = cli_value(c, "since");
	const time_t seconds = (time_t)r->since.sec;
	struct tm local = {0};
	bool is_doubtful;
	wall_t dated;

	if (!given || timestamp_is_unambiguous(given))
		return 0;
	(void)localtime_r(&seconds, &local); /* it fails only beyond the years that the parser accepts */
	is_doubtful = local.tm_gmtoff != 0;
	is_doubtful |= timestamp_parse(given, &dated) != 0; /* a time that is still to come today was moved back */
	for (size_t i = 0; i < r->history_count; i++) {
		const int64_t before_ms = wall_diff_ms(r->since, r->history[i].issued_at);

		if (peer_id_eq(&r->history[i].issuer, &r->admin))
			is_doubtful |= before_ms > 0 && before_ms <= ZONE_AHEAD_MAX_MS;
	}
	if (!is_doubtful)
		return 0;
	return refuse_since(c, r->since, "has no time zone, which may change what is undone");
}

static int revoke_admin(struct cli *c, struct revoke_command *v)
{
	char id[PEER_ID_TEXT_SIZE];
	enum revocation_verdict verdict;
	const char *hash;
	int code;

	parse_history(v);
	parse_revoked(v);
	code = check_zone(c, &v->revocation);
	if (code)
		return code;
	verdict = revocation_plan(&v->revocation);
	if (verdict == REVOCATION_LEAVES_NO_SNAPSHOT)
		return fail_without_snapshot(c, "that this node has");
	v->voided = list_voided(v);
	hash = view_get_history_entry(&v->history, v->revocation.standing).hash;
	code = history_fetch(c, hash, &v->standing);
	if (code)
		return code;
	if (!trust_has_signed(v->system, &v->standing.proof))
		return fail_without_snapshot(c, "since the system key was replaced");
	(void)peer_id_text(&v->revocation.admin, id);
	if (verdict == REVOCATION_ALREADY_DONE)
		return report_already_revoked(c, id);
	code = rpc_call(c, "member.plan", json_pack("{s:s}", "rollback", hash), 0, &v->plan);
	v->is_ordered =
		v->revocation.keeps_current || (revocation_keeps_snapshot(&v->revocation) && !cli_given(c, "force"));
	if (!code && !v->is_ordered && !cli_given(c, "force"))
		code = check_evidence(c, v);
	if (!code && cli_given(c, "dry-run")) {
		if (!c->json) {
			print_plan(stdout, v);
			return 0;
		}
		json_object_set(v->plan, "falls", v->voided);
		json_object_set_new(v->plan, "stands", describe_snapshot(&v->standing));
		return out_result(c, json_incref(v->plan), CLI_OK, NULL);
	}
	if (!code)
		code = confirm_revocation(c, v);
	if (!code)
		code = sign_revocation(c, v);
	if (!code && v->is_ordered)
		code = revoke_key(c, v);
	if (v->is_key_stored && !v->is_healthy) /* an earlier release would publish it without the voters */
		return confirm_fail(c, CHANGE_NAME, "no_quorum", "this node is not healthy");
	if (!code)
		code = publish_revocation(c, v, hash);
	return code;
}

/* The members may have another system key by now, and they exchange no revoked keys with a removed node. */
static int check_up_to_date(struct cli *c, struct revoke_command *v)
{
	struct view_health health = {0};
	struct view_error error;
	json_t *reply = NULL;
	int code = rpc_call(c, "node.health", NULL, 0, &reply);

	if (!code && view_decode_health(reply, &health, &error))
		code = reply_fail(c, "node.health", &error);
	if (!code && view_is_same(health.reason, "membership_outdated"))
		code = out_fail(c, CLI_FAILED, NULL,
			"nothing was changed: this node's membership is outdated, so revoke on another member");
	if (!code && !cli_given(c, "since") && health.state == VIEW_NODE_UNCONFIGURED)
		code = out_fail(c, CLI_FAILED, NULL,
			"nothing was changed: this node was removed; revoke on a member, or undo the removal with --since");
	v->is_healthy = health.state == VIEW_NODE_HEALTHY;
	json_decref(reply);
	return code;
}

/* Returns the exit code, or RETRY. */
static int attempt_revocation(struct cli *c, const struct key_pair *system, wall_t since)
{
	struct revoke_command v = {.system = system,
		.revocation = {.current = &v.current, .keeps_current = !cli_given(c, "since"), .since = since}};
	int code;

	/* Fetch newer snapshots first, so that the plan shows them. A failure leaves the local ones. */
	json_decref(reply_try(c, "member.sync", NULL));
	code = fetch_history(c, &v);
	if (!code)
		code = check_up_to_date(c, &v);
	if (!code)
		code = trust_check_current(c, system, &v.current.proof);
	if (!code)
		code = select_admin(c, &v);
	if (!code)
		code = revoke_admin(c, &v);
	release_history(&v);
	snapshot_deinit(&v.standing);
	free(v.revocation.history);
	free(v.revoked_ids);
	json_decref(v.voided);
	json_decref(v.plan);
	return code;
}

int cmd_admin_revoke(struct cli *c)
{
	struct key_pair system = {0};
	wall_t since = cli_now();
	int code = cli_time(c, "since", &since);

	if (!code && cli_given(c, "since") && wall_cmp(since, cli_now()) > 0)
		code = refuse_since(c, since, "is in the future");
	if (!code)
		code = secret_read_system_key(c, &system);
	if (!code)
		code = RETRY;
	for (int i = 0; i < ATTEMPTS_MAX && code == RETRY; i++)
		code = attempt_revocation(c, &system, since);
	key_pair_deinit(&system);
	if (code == RETRY)
		return out_fail_error(c, RPC_ERR_SNAPSHOT_STALE, NULL, NULL, "the membership keeps changing");
	return code;
}
