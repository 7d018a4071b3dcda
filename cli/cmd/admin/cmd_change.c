/* SPDX-License-Identifier: Apache-2.0 */
/* member approve, add, replace, remove, role, set, rollback, plan, publish: every change of the membership goes the
 * same way: the node plans, a person looks, this process signs, the node publishes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/admin/bundle_addresses.h"
#include "cli/admin/history.h"
#include "cli/admin/member_file.h"
#include "cli/admin/peer_select.h"
#include "cli/admin/publish.h"
#include "cli/admin/replacement.h"
#include "cli/admin/unverified.h"
#include "cli/cmd.h"
#include "cli/cmd/admin/change.h"
#include "cli/cmd/admin/invite.h"
#include "cli/cmd/admin/sign.h"
#include "cli/local/json_input.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/description.h"
#include "cli/ui/out.h"
#include "cli/ui/roles.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/diagnose/consequences.h"
#include "proto/membership/publish_check.h"
#include "proto/multi/maddr.h"
#include "proto/view/operation.h"

static long long at(const json_t *o, const char *a, const char *b)
{
	return (long long)json_integer_value(json_object_get(json_object_get(o, a), b));
}

/* Does it start from a list, or would it make the first one? */
static bool has_base(const json_t *plan)
{
	const char *hash = json_string_value(json_object_get(json_object_get(plan, "draft"), "base_hash"));

	return hash && *hash;
}

/* ---- showing a plan ---- */

static void print_ids(FILE *to, const char *sign, const json_t *plan, const char *key, const char *names)
{
	const json_t *v;
	size_t i;

	json_array_foreach(json_object_get(plan, key), i, v) {
		const char *name = json_string_value(json_array_get(json_object_get(plan, names), i));

		fprintf(to, "  %s %s%s%s%s\n", sign, json_string_value(v), name ? "  " : "", name ? name : "",
			strcmp(key, "added") == 0 ? roles_describe_added(plan, i) : "");
	}
}

void change_show_difference(FILE *to, const json_t *plan)
{
	print_ids(to, "+", plan, "added", "added_names");
	print_ids(to, "-", plan, "removed", "removed_names");
	print_ids(to, "promote", plan, "promoted", "promoted_names");
	print_ids(to, "demote", plan, "demoted", "demoted_names");
	description_show_changes(to, plan, "description_changes");
	fprintf(to, "Members %lld -> %lld, ", at(plan, "members", "before"), at(plan, "members", "after"));
	if (roles_are_planned(plan))
		fprintf(to, "voters %lld -> %lld, ", at(plan, "voters", "before"), at(plan, "voters", "after"));
	fprintf(to, "quorum %lld -> %lld", at(plan, "quorum", "before"), at(plan, "quorum", "after"));
}

void change_show_effect(FILE *to, const json_t *plan)
{
	const json_t *w;
	size_t i;

	change_show_difference(to, plan);
	if (roles_are_planned(plan))
		fprintf(to, ".\nVoters online now %lld of %lld", at(plan, "voters_online", "after"),
			at(plan, "voters", "after"));
	else
		fprintf(to, ", online now %lld of %lld", at(plan, "online", "after"), at(plan, "members", "after"));
	fprintf(to, ": %s after the change.\n", out_text(plan, "state_after"));
	json_array_foreach(json_object_get(plan, "warnings"), i, w)
		fprintf(to, "Warning: %s\n", out_text(w, "text"));
}

static void show_plan(FILE *to, const json_t *plan)
{
	const json_t *draft = json_object_get(plan, "draft");

	fprintf(to, "Cluster %s, snapshot %s -> new\n", out_text(draft, "cluster_id"),
		has_base(plan) ? out_text(draft, "base_issued_at") : "none");
	if (has_base(plan))
		fprintf(to, "  from hash %s\n", out_text(draft, "base_hash"));
	change_show_effect(to, plan);
}

static void print_plan(struct cli *c, json_t *plan)
{
	(void)c;
	show_plan(stdout, plan);
}

#define LOCK_OUT "would_lock_out_"

/* The warning that the change would lock somebody out, of type LOCK_OUT with the word that the daemon's own
 * refusal has ("self", "issuer", "quorum", "others"); NULL: nobody. */
static const json_t *locks_out(const json_t *plan)
{
	const json_t *w;
	size_t i;

	json_array_foreach(json_object_get(plan, "warnings"), i, w)
		if (strncmp(out_text(w, "type"), LOCK_OUT, strlen(LOCK_OUT)) == 0)
			return w;
	return NULL;
}

/* Nobody is there to type the cluster's name. */
static int refuse_lock_out(struct cli *c, const json_t *warning)
{
	const char *who = out_text(warning, "type") + strlen(LOCK_OUT);
	char hint[256] = "to proceed anyway: --force", reason[32];
	json_t *self = NULL;

	/* A node that holds no list is let in by those who do. */
	if (strcmp(who, "others") == 0 && rpc_try(c, "node.id", NULL, 0, &self, reason) == 0)
		snprintf(hint, sizeof(hint),
			"approve this node on an existing member: p2posctl member approve %s --admin-key @admin.key",
			out_text(self, "peer_id"));
	json_decref(self);
	return out_fail_error(c, RPC_ERR_WOULD_LOCK_OUT, hint, json_pack("{s:s}", "detail", who),
		"the change would cause a lockout: %s", out_text(warning, "text"));
}

json_t *change_find_warning(const json_t *plan, const char *type)
{
	json_t *w;
	size_t i;

	json_array_foreach(json_object_get(plan, "warnings"), i, w)
		if (strcmp(out_text(w, "type"), type) == 0)
			return w;
	return NULL;
}

static struct signing_facts collect_signing_facts(struct cli *c, const json_t *plan)
{
	return (struct signing_facts){.has_clock_skew = change_find_warning(plan, "clock_skew") != NULL,
		.locks_out = locks_out(plan) != NULL,
		.is_forced = cli_given(c, "force"),
		.is_confirmed = c->yes};
}

static int check_clock(struct cli *c, const json_t *plan)
{
	const struct signing_facts facts = collect_signing_facts(c, plan);

	if (signing_allows_clock(&facts))
		return CLI_OK;
	return out_fail_reason(c, CLI_FAILED, 0, "clock_skew",
		"correct the clock, or sign on another machine; to sign anyway: --force",
		NULL, "nothing was signed: %s", out_text(change_find_warning(plan, "clock_skew"), "text"));
}

/* Confirmed in proportion: y for a change, the cluster's name for one that could lock people out. */
static int confirm(struct cli *c, const json_t *plan)
{
	const char *cluster = out_text(json_object_get(plan, "draft"), "cluster_id");
	const struct signing_facts facts = collect_signing_facts(c, plan);
	const enum signing_prompt prompt = signing_choose_prompt(&facts);
	const json_t *dangerous = prompt == SIGNING_PROMPT_CLUSTER_NAME ? locks_out(plan) : NULL;
	bool asked, yes;
	char question[160];

	if (prompt == SIGNING_PROMPT_NONE)
		return CLI_OK;
	if (!c->json && !c->quiet)
		show_plan(stderr, plan);
	if (prompt == SIGNING_PROMPT_REFUSE)
		return refuse_lock_out(c, locks_out(plan));
	if (dangerous) {
		snprintf(question, sizeof(question), "Type the cluster name (%.64s) to proceed anyway:", cluster);
		yes = out_confirm_word(c, question, cluster, &asked);
	} else {
		yes = out_confirm(c, "Publish? [y/N]", &asked);
	}
	if (yes)
		return CLI_OK;
	if (asked)
		return out_fail(c, CLI_FAILED, NULL, "nothing was changed");
	if (dangerous)
		return refuse_lock_out(c, dangerous);
	return out_fail(c, CLI_USAGE, "run it on a terminal, or add --yes",
		"confirmation is required, but prompting is not possible");
}

bool change_is_lockout(struct cli *c, const json_t *plan)
{
	return locks_out(plan) && !cli_given(c, "force");
}

/* Without a prompt, the warnings come too late. A lockout has its own refusal. */
static int check_outage(struct cli *c, const json_t *plan)
{
	const char *outage = consequences_read_blocker(plan, true);

	if (!outage || !c->yes || cli_given(c, "force") || locks_out(plan))
		return CLI_OK;
	return out_fail_error(c, RPC_ERR_OUTAGE, "to proceed anyway: --force", NULL, "nothing was changed: %s", outage);
}

int change_review(struct cli *c, const json_t *plan, bool is_approved)
{
	int code = check_clock(c, plan);

	if (!code)
		code = check_outage(c, plan);
	if (code)
		return code;
	return is_approved && !change_is_lockout(c, plan) ? CLI_OK : confirm(c, plan);
}

/* ---- publishing ---- */

void change_note_unconfirmed(struct cli *c, const json_t *result)
{
	if (json_is_string(json_object_get(result, "unconfirmed_because")))
		out_note(c, "Not confirmed: %s.", out_text(result, "unconfirmed_because"));
}

#define OFFLINE_SHOWN_MAX 8 /* on a terminal, further members without a connection are counted */

static void print_published(struct cli *c, json_t *r)
{
	const json_t *failed = json_object_get(r, "failed"), *f;
	char peer[OUT_WHO_SIZE];
	size_t i, offline = 0;

	change_note_unconfirmed(c, r);
	if (json_is_false(json_object_get(r, "changed"))) {
		printf("nothing to change: this is already the current snapshot\n");
		return;
	}
	printf("Published %s: %s here, pushed to %zu, failed %zu\n",
		out_text(json_object_get(r, "snapshot"), "issued_at"),
		json_is_true(json_object_get(r, "applied")) ? "applied" : "not applied",
		json_array_size(json_object_get(r, "pushed")), json_array_size(failed));
	json_array_foreach(failed, i, f) {
		bool is_offline = strcmp(out_text(f, "reason"), "not_connected") == 0;

		if (c->tty && is_offline && ++offline > OFFLINE_SHOWN_MAX)
			continue;
		printf("  failed  %s  %s%s\n", out_who(c, f, "peer_id", peer), out_text(f, "reason"),
			is_offline ? " (it will fetch the snapshot when it reconnects)" : "");
	}
	if (offline > OFFLINE_SHOWN_MAX)
		printf("  and %zu more that are not connected\n", offline - OFFLINE_SHOWN_MAX);
}

/* For who has not been shown the plan. */
static void print_published_warned(struct cli *c, json_t *r)
{
	const json_t *w;
	size_t i;

	print_published(c, r);
	json_array_foreach(json_object_get(r, "warnings"), i, w)
		printf("Warning: %s\n", out_text(w, "text"));
}

/* The same of a publication in which no node of ours had a part. */
static void print_straight(struct cli *c, json_t *r)
{
	const json_t *failed = json_object_get(r, "failed"), *f;
	size_t i;

	change_note_unconfirmed(c, r);
	printf("Published %s: accepted by %zu, failed %zu\n", out_text(json_object_get(r, "snapshot"), "issued_at"),
		json_array_size(json_object_get(r, "pushed")), json_array_size(failed));
	json_array_foreach(failed, i, f)
		printf("  failed  %s  %s\n", out_text(f, "address"), out_text(f, "error"));
	out_warnings(c, r);
}

int publish_list(struct cli *c, json_t *take_snapshot, const char *expect)
{
	json_t *params = json_pack("{s:o}", "snapshot", take_snapshot), *r;
	int code;

	if (cli_given(c, "force"))
		json_object_set_new(params, "force", json_true());
	if (expect)
		json_object_set_new(params, "expect_hash", json_string(expect));
	code = rpc_call(c, "member.publish", params, CHANGE_PUBLISH_MS, &r);
	return code ? code : out_result(c, r, CLI_OK, c->yes || !cli_given(c, "admin-key") ? print_published_warned : print_published);
}

int publish_show_result(struct cli *c, json_t *take_result)
{
	return out_result(c, take_result, CLI_OK, print_published);
}

int cmd_member_publish(struct cli *c)
{
	struct buf text = BUF_WITH_MAX(SNAPSHOT_BYTES_MAX);
	char flaw[JSON_FLAW_SIZE];
	json_t *doc = NULL;
	int code;

	if (cli_given(c, "to") && cli_given(c, "dry-run"))
		return out_fail(c, CLI_USAGE, NULL, "--dry-run needs a daemon, so it cannot be combined with --to");
	code = secret_read(c, "the snapshot", c->argv[0], SECRET_PLAIN, &text);
	if (!code && cli_given(c, "to")) {
		code = publish_straight(c, buf_bytes(&text), print_straight);
		buf_deinit(&text);
		return code;
	}
	if (!code) {
		doc = json_input_parse(buf_bytes(&text), JSON_REJECT_DUPLICATES, NULL);
		if (!json_is_object(doc)) {
			json_decref(doc);
			doc = NULL;
			code = out_fail(c, CLI_DATAERR,
				"sign a draft first: p2posctl member sign DRAFT --admin-key @admin.key",
				"%s is not a signed snapshot%s",
				c->argv[0], secret_json_flaw(buf_bytes(&text), flaw));
		}
	}
	buf_deinit(&text);
	if (!code && !cli_given(c, "force"))
		code = change_check_base(c, doc,
			"to keep both changes: p2posctl member merge @FILE --admin-key @admin.key");
	if (code) {
		json_decref(doc);
		return code;
	}
	if (cli_given(c, "dry-run"))
		return change_members(c, json_pack("{s:o}", "snapshot", doc));
	return publish_list(c, doc, cli_value(c, "expect-hash"));
}

/* ---- plan, sign, publish in one ---- */

/* Like an unconfirmed change, a description is a temporary failure while some members act against it. */
static int print_with_older_members(struct cli *c, const json_t *plan, json_t *take_result)
{
	json_t *pending = change_find_warning(plan, "description_pending"), *warnings = json_array();

	(void)json_array_extend(warnings, json_object_get(take_result, "warnings")); /* it may have none */
	json_array_append(warnings, pending ? pending : change_find_warning(plan, "description_ignored"));
	json_object_set_new(take_result, "warnings", warnings);
	if (pending)
		out_note(
			c, "The description is published, but takes effect on older members only after their upgrade.");
	return out_result(c, take_result, pending ? CLI_TEMPFAIL : CLI_OK, print_published_warned);
}

int change_run(struct cli *c, struct change *take_change)
{
	json_t *result, **plan = take_change->ret_plan;
	int code = change_apply(c, take_change, &result);

	change_deinit(take_change);
	if (code)
		return code;
	take_change->is_published = !cli_given(c, "dry-run");
	if (cli_given(c, "dry-run")) {
		const bool may_refuse = !cli_given(c, "force") && view_read_change(result) != VIEW_UNCHANGED;
		const char *blocker = may_refuse ? consequences_read_blocker(result, false) : NULL;

		if (blocker)
			out_note(c, "the change would be refused: %s", blocker);
		return out_result(c, result, blocker ? CLI_FAILED : CLI_OK, print_plan);
	}
	if (json_is_true(json_object_get(result, "changed")))
		bundle_update_file(c);
	if (plan && (change_find_warning(*plan, "description_pending") ||
			    change_find_warning(*plan, "description_ignored")))
		return print_with_older_members(c, *plan, result);
	return out_result(c, result, CLI_OK, c->yes || !cli_given(c, "admin-key") ? print_published_warned : print_published);
}

int change_members(struct cli *c, json_t *take_params)
{
	return change_run(c, &(struct change){.params = take_params});
}

static json_t *words(int n, char **v)
{
	json_t *a = json_array();

	for (int i = 0; i < n; i++)
		json_array_append_new(a, json_string(v[i]));
	return a;
}

/* False for a relayed or loopback address, which is useless to another machine. */
static bool parse_direct(const char *text, struct maddr_ip *ret)
{
	struct maddr addr;

	return !strstr(text, "/p2p") && maddr_parse(bytes_str(text), &addr) == 0 && maddr_to_ip(&addr, ret) == 0 &&
	       maddr_ip_reach(ret) != MADDR_REACH_LOOPBACK;
}

/* The multiaddr at which the sender of a join request can be dialled, or NULL. QUIC sends from the port on which it
 * listens. TCP does not, so the peer is asked for its listening address on the same IP. */
static json_t *find_address(struct cli *c, const json_t *request)
{
	const char *from = out_text(request, "address"), *id = out_text(request, "peer_id");
	json_t *r = NULL, *found = NULL, *addr;
	struct maddr_ip ip, other;
	char reason[32];
	size_t i;

	if (!parse_direct(from, &ip))
		return NULL;
	if (strstr(from, "/quic-v1"))
		return json_sprintf("%s/p2p/%s", from, id);
	if (rpc_try(c, "peer.identify", json_pack("{s:s,s:i}", "peer", id, "timeout_ms", 2000), 2000, &r, reason))
		return NULL;
	json_array_foreach(json_object_get(r, "listen_addresses"), i, addr)
		if (!found && json_is_string(addr) && parse_direct(json_string_value(addr), &other) &&
			other.family == ip.family && memcmp(other.ip, ip.ip, sizeof(ip.ip)) == 0)
			found = json_sprintf("%s/p2p/%s", json_string_value(addr), id);
	json_decref(r);
	return found;
}

/* The addresses of the first CONFIG_BOOTSTRAP_WANTED peers in `ids` that have asked to join. */
static json_t *find_addresses(struct cli *c, const json_t *ids)
{
	json_t *r = NULL, *found = json_array(), *request;
	char reason[32];
	size_t i;

	if (rpc_try(c, "member.pending", NULL, 0, &r, reason))
		return found;
	for (size_t k = 0; k < json_array_size(ids) && k < CONFIG_BOOTSTRAP_WANTED; k++)
		json_array_foreach(json_object_get(r, "pending"), i, request)
			if (json_equal(json_array_get(ids, k), json_object_get(request, "peer_id")))
				(void)json_array_append_new(found, find_address(c, request)); /* NULL is not appended */
	json_decref(r);
	return found;
}

static int approve(struct cli *c, const json_t *ids, struct change *take_change)
{
	json_t *addrs = find_addresses(c, ids);
	int code = change_run(c, take_change);

	if (!code && !cli_given(c, "dry-run"))
		config_add_bootstrap(c, addrs);
	json_decref(addrs);
	return code;
}

const char *change_name_add_param(bool is_non_voting)
{
	return is_non_voting ? "add_non_voting" : "add";
}

static int approve_peers(struct cli *c, json_t *take_ids, bool is_non_voting, json_t *take_params)
{
	json_object_set_new(take_params, change_name_add_param(is_non_voting), take_ids);
	return approve(c, take_ids, &(struct change){.params = take_params, .typed = words(c->argc, c->argv)});
}

static int approve_invited(struct cli *c)
{
	struct view_invite invite;
	int code = invite_fetch(c, &invite);

	if (!code && !invite.is_non_voting)
		code = peer_select_refuse_rebuilt(c, invite.pending);
	if (!code)
		code = approve(c, invite.pending, &(struct change){.choose_params = invite_choose_requests});
	invite_view_deinit(&invite);
	return code;
}

int cmd_member_add(struct cli *c)
{
	json_t *typed = words(c->argc, c->argv);
	json_t *params = json_pack("{s:O}", change_name_add_param(cli_given(c, "non-voting")), typed);

	return change_run(c, &(struct change){.params = params, .typed = typed});
}

int cmd_member_approve(struct cli *c)
{
	const char *invite = cli_value(c, "invite");
	json_t *ids;
	int code;

	if (!invite == !c->argc)
		return out_fail(c, CLI_USAGE, "list the join requests: p2posctl member pending",
			invite ? "give either peer IDs or --invite, not both"
			: "member approve needs an ID, or --invite ID");
	if (cli_given(c, "watch") && !invite)
		return out_fail(c, CLI_USAGE, NULL, "--watch requires --invite");
	if (cli_given(c, "count") && !cli_given(c, "watch"))
		return out_fail(c, CLI_USAGE, NULL, "--count requires --watch");
	if (cli_given(c, "retire"))
		return invite_retire_approver(c);
	if (invite)
		return cli_given(c, "watch") ? invite_watch(c) : approve_invited(c);
	code = peer_select_requests(c, &ids);
	return code ? code : approve_peers(c, ids, cli_given(c, "non-voting"), json_object());
}

/* One snapshot makes both changes, so the quorum does not grow while the old member is offline. */
int cmd_member_replace(struct cli *c)
{
	json_t *done = replacement_find_done(c), *removed, *added, *promoted = NULL, *description, *params;
	bool is_non_voting;
	int code;

	if (done)
		return change_members(c, done);
	code = peer_select_replacement(c, &removed, &added, &is_non_voting);
	if (code)
		return code;
	code = is_non_voting ? 0 : replacement_keep_vote(c, added, &promoted);
	if (code) {
		json_decref(removed);
		json_decref(added);
		return code;
	}
	params = json_pack("{s:o, s:O*}", "remove", removed, "promote", promoted);
	description = reply_try(c, "cluster.export", NULL); /* a daemon without this method refuses the parameter */
	if (description)
		json_object_set_new(params, "hand_over", json_true());
	json_decref(description);
	return approve_peers(c, added, is_non_voting, params);
}

int cmd_member_remove(struct cli *c)
{
	const char *offline = cli_value(c, "offline-for");
	json_t *ids, *params;
	int64_t offline_ms = 0;
	int code;

	if (offline && cli_duration_ms(offline, &offline_ms))
		return out_fail(c, CLI_USAGE, NULL, "--offline-for: '%s' is not a duration such as 1h", offline);
	code = peer_select_members(c, &ids);
	if (code)
		return code;
	params = json_pack("{s:o}", "remove", ids);
	if (offline)
		json_object_set_new(params, "offline_for_ms", json_integer(offline_ms));
	if (cli_given(c, "non-voting"))
		json_object_set_new(params, "only_non_voting", json_true());
	return change_members(c, params);
}

int cmd_member_role(struct cli *c)
{
	bool is_voting = strcmp(c->argv[0], "voting") == 0;

	if (!is_voting && strcmp(c->argv[0], "non-voting") != 0)
		return out_fail(c, CLI_USAGE, NULL, "the first argument must be voting or non-voting, not '%s'",
			c->argv[0]);
	return change_members(c, json_pack("{s:o}", is_voting ? "promote" : "demote", words(c->argc - 1, c->argv + 1)));
}

int cmd_member_set(struct cli *c)
{
	json_t *ids;
	int code = member_file_read(c, c->argv[0], &ids);

	return code ? code : change_run(c, &(struct change){.params = json_pack("{s:O}", "set", ids), .typed = ids});
}

static int rollback_to(struct cli *c, const char *which, json_t **ret_params)
{
	char *hash;
	int code = history_hash(c, which, &hash);

	if (code)
		return code;
	*ret_params = json_pack("{s:s}", "rollback", hash);
	free(hash);
	return 0;
}

/* Each change shifts the numbers, so a repeated `rollback 1` would undo itself. At a prompt, the plan shows that. */
static int refuse_unseen_number(struct cli *c)
{
	const char *which = c->argv[0];
	char *hash;
	int code;

	if (!c->yes || cli_given(c, "dry-run") || cli_given(c, "expect-hash") || !history_is_relative(which))
		return 0;
	code = history_hash(c, which, &hash);
	if (code)
		return code;
	code = out_fail(c, CLI_USAGE, NULL,
		"nothing was changed: with --yes, give the hash of the snapshot, because its number changes; "
		"number %s is now %.12s",
		which, hash);
	free(hash);
	return code;
}

int cmd_member_rollback(struct cli *c)
{
	json_t *params = NULL, *plan = NULL;
	int code = refuse_unseen_number(c);

	if (!code)
		code = rollback_to(c, c->argv[0], &params);
	if (!code)
		code = change_run(c, &(struct change){.params = params, .ret_plan = &plan});
	json_decref(plan);
	return code;
}

int cmd_member_re_sign(struct cli *c)
{
	return change_run(c, &(struct change){.params = json_object(), .is_renewal = true});
}

/* A script may sign the draft unread. Returns 0 with the plan, or the exit code. */
static int request_draft(struct cli *c, json_t *take_params, json_t **ret_plan)
{
	json_t *typed = json_array();
	int code;

	(void)json_array_extend(typed, json_object_get(take_params, "add")); /* either may be missing */
	(void)json_array_extend(typed, json_object_get(take_params, "set"));
	code = rpc_call(c, "member.plan", take_params, 0, ret_plan);
	if (!code && json_array_size(typed) > 0 && (code = unverified_refuse(c, typed, *ret_plan)))
		json_decref(*ret_plan);
	json_decref(typed);
	return code;
}

int cmd_member_plan(struct cli *c)
{
	static const char *const lists[] = {"add", "remove", "promote", "demote"};
	json_t *params = json_object(), *ids, *plan;
	const char *v;
	struct draft d;
	struct buf text = BUF_INIT;
	int code = 0;

	for (size_t k = 0; k < sizeof(lists) / sizeof(lists[0]); k++) {
		ids = json_array();
		for (int i = 0; (v = cli_value_at(c, lists[k], i)); i++)
			json_array_append_new(ids, json_string(v));
		if (json_array_size(ids))
			json_object_set(params, lists[k], ids);
		json_decref(ids);
	}
	if (cli_given(c, "set")) {
		code = member_file_read(c, cli_value(c, "set"), &ids);
		if (!code)
			json_object_set_new(params, "set", ids);
	}
	if (!code && cli_given(c, "rollback")) {
		json_decref(params);
		code = rollback_to(c, cli_value(c, "rollback"), &params);
	}
	if (!code)
		code = request_draft(c, params, &plan);
	if (code)
		return code;
	if (c->json || c->field)
		return out_result(c, plan, CLI_OK, NULL);
	/* The draft on standard output, ready for a file; the effect beside it for the eye. */
	show_plan(stderr, plan);
	code = draft_from_plan(c, plan, &d);
	if (!code) {
		(void)draft_print(&text, &d);
		fwrite(text.data, 1, text.len, stdout);
		draft_deinit(&d);
	}
	buf_deinit(&text);
	json_decref(plan);
	return code;
}
